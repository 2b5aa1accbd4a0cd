// Package running holds the operator of stream.Reduce, stream.RunningAggregate and stream.RunningTop.
//
// In streaming mode it emits a key's result after each record. In batch mode it only marks the key
// as pending, and a processing-time timer at time 0 emits the result. Batch mode fires that timer
// at the end of the input. If the job is restored in streaming mode, the timer is due immediately.
//
// # Tests
//
// The first command runs the tests beside the operator. The second compares it with a model, and has
// stored snapshots and build errors.
//
//	go test ./internal/operator/running
//	go test -tags long ./internal/tests/operators
package running
