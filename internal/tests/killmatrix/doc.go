// Package killmatrix holds the crash-recovery tests, which kill a job repeatedly.
//
// The job has keyed state, event-time windows and two exactly-once sinks. It runs as a child
// process while its input is being written. The tests kill it at random moments and at every kill
// point, stop and resume it, and pause it until a newer attempt has fenced it. Each restart uses
// another parallelism. In the end, the output must equal the result of a sequential computation: no
// record is lost, duplicated or changed.
//
//	go test -tags killpoints ./internal/tests/killmatrix -seeds 5
//	go test -tags killpoints ./internal/tests/killmatrix -run Random -kills 50 -seeds 20 -timeout 0
//
// With -servers HOST:PORT, the tests use a real Kafka cluster instead of an in-process fake.
// With -sink, the job writes to PostgreSQL, to files, or to Kafka through a write-ahead log.
// With the tag long alone, they kill only at random moments. With WEIR_FLINK=1, the tests
// named TestFlink run the job on a real Flink cluster. See docs/internals/kill-matrix.md.
package killmatrix
