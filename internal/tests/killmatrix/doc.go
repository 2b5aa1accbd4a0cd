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
// With -sink, the job writes to PostgreSQL, to files, or to Kafka with another delivery.
// With the tag long alone, they kill only at random moments. With WEIR_FLINK=1, the tests
// named TestFlink run the job on a real Flink cluster. See docs/internals/kill-matrix.md.
//
// # Further scenarios
//
//   - Standby. With -sink files-s3, a leader and a standby keep their checkpoints on S3. The leader is paused, killed
//     -takeovers times and stopped, and the roles swap each time. The test logs how soon the standby commits new
//     output.
//   - Event time. A job with an idle timeout receives records on all partitions. The job is paused for longer than
//     the timeout, its broker restarts, or a partition is added. Every window must match an
//     undisturbed run.
//   - A shared pool. With -pooled, the job connects through PgBouncer, and two other clients must see no error and no
//     changed setting.
//   - Bad records. A second job has records that lack a time or fail a map, a key function or a process function. It
//     is killed, and resumes with a random parallelism and bad-records.ID.dir. Each record must be once in either the
//     output or the records set aside.
//   - Senders. A third job gets its records from Send and takes only the checkpoints that they request. It fails, is
//     killed, and is paused and fenced at each step of a checkpoint. Every confirmed record must be in the state and
//     once in the output.
//   - Local files. With -lsm, the local directory or that of one database is removed, and single tables, manifests,
//     markers and journals are removed, halved and overwritten. The databases are open in one run, and parked behind
//     the shared database in another. The process must complete further checkpoints after at most one restart.
//   - The local copy. Its files are removed, halved, overwritten or changed by one bit: between two processes, during
//     a restore and during a checkpoint. They are also replaced by those of another lineage. No attempt may fail.
//     Further processes are killed while they restore from the copy or from the storage, and while they write the
//     copy.
package killmatrix
