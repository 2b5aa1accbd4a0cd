// Package join holds the operators of the interval joins, the temporal joins and the latest joins of package
// stream. They store their records in package timeline. An inner interval join stores most of them in package
// recordlog instead.
//
// # Tests
//
// The first command runs the tests beside the operator, and also the slow ones if you add -tags long. The second
// compares the operator with a model, and restores it after a crash.
//
//	go test ./internal/operator/join
//	go test ./internal/tests/operators -run Join
package join
