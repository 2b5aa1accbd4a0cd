// Package eventttl tests the time to live in event time: against a model that never removes a value, in the corner cases
// of watermarks and restores, and in running jobs on each backend.
//
//	go test -tags long ./internal/tests/eventttl
//	go test -tags long -run '^$' -bench . ./internal/tests/eventttl
package eventttl
