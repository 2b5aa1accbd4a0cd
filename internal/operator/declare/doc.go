// Package declare builds the graph of a job. Each function of the packages stream and table that adds an
// operator takes the same steps, none of which has a type parameter:
//
//  1. Begin returns a Call for the operator's inputs and options.
//  2. The function checks its arguments, and takes the options that it accepts.
//  3. Call.Keyed or Call.Unkeyed gives the node its factory, and declares the operator's states.
//  4. Call.Add appends the node to the job, and returns its output.
//
// A mistake does not end these steps. It is recorded with its call site, and Job.Build returns all of them,
// including the options that no operator has taken. Nothing here is safe for concurrent use.
//
// # Tests
//
// The tests of the API cover this package, as do the tests of each operator's invalid declarations:
//
//	go test -tags long ./stream
package declare
