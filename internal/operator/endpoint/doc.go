// Package endpoint holds the operators that run the sources and the sinks of a job, and the assigner, which applies
// the watermark strategy of a source in the middle of a job.
//
// NewSource and NewSink take a connector apart. Only the calls that pass records depend on their type,
// and only the codecs depend on the types of splits and committables.
//
// # Tests
//
// The first command runs the tests beside the operators, and the second runs them in whole jobs.
//
//	go test ./internal/operator/endpoint
//	go test -tags long ./internal/host/local ./internal/tests/eventtime
package endpoint
