// Package function holds the operators that run a function of the user: those without state, such as
// stream.Map, and those of stream.Process and its variants with two inputs.
package function
