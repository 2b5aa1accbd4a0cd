// Package function holds the operators that run a function of the user: those without state, such as
// stream.Map, and those of stream.Process and its variants with two inputs.
//
// # Tests
//
// The first command runs the tests beside the operator. The second compares it with a model, and the third has the
// slow tests.
//
//	go test ./internal/operator/function
//	go test ./internal/tests/operators -run 'Process|Broadcast|WithoutState'
//	go test -tags long ./stream ./internal/tests/reports
package function
