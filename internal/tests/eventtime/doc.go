// Package eventtime tests time in whole jobs:
//
//   - Event time: idle inputs, the watermarks that survive a restart, the switch of a hybrid source, and the event time
//     that is assigned after a source.
//   - The time to live in event time (ttl_*): against a model that never removes a value, in the corner cases of
//     watermarks and restores, and in running jobs on each backend.
//   - Downtime and backlogs (downtime_*): they expire no state too early, and state expires nevertheless. The jobs run
//     in virtual time.
//   - Lookups, the backlog of a start, and scheduled runs (load_* and scheduled_*).
//   - Overload (overload_*): jobs of which one part is slow, on a simulated clock.
//
// To run the tests and the benchmarks:
//
//	go test -tags long ./internal/tests/eventtime
//	go test -tags long -run '^$' -bench . ./internal/tests/eventtime
package eventtime
