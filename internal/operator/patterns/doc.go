// Package patterns holds the operator of stream.Match. It stores the records and the partial matches on which
// package matcher works.
package patterns
