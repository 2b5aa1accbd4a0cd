// Package sampling takes samples of the records on an edge, and CPU profiles by operator, from a
// running job. It costs nothing between requests, and starts no goroutine of its own.
//
// WriteStateJSON renders the values of live reads.
package sampling
