// Package patterns holds the operator of stream.Match. It stores the records and the partial matches on which
// package matcher works.
//
// # Tests
//
// The first command runs the tests beside the operator, and also the slow ones if you add -tags long. The second
// compares the operator with a model, and restores it after a crash.
//
//	go test ./internal/operator/patterns
//	go test ./internal/tests/operators -run Pattern
package patterns
