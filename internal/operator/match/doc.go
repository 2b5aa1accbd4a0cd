// Package match holds the operator of stream.Match. It stores the records and the partial matches on which
// package cep works.
package match
