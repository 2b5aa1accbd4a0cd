// Package tests is the layer of the test suites that span several packages. Most need the
// build tag long. Without it, only operators, layout and thirdparty run. The special cases of
// one operator are tested beside it, in internal/operator.
//
//   - age: the cost of an old job against that of a young job, for every operator and connector.
//   - aggregates: running aggregates, deduplication and partitioning.
//   - badrecords: failures of user functions, and panics that user code recovers.
//   - bytime: state that joins, windows and patterns keep outside the store.
//   - changes: restores into a job with other operators, parameters or types.
//   - debezium: the events of Debezium's embedded engine.
//   - destinations: starts whose destination has output that their directory does not know.
//   - downtime: times to live and Dedupe after downtime and in backlogs.
//   - erasure: the time within which removed data leaves the files of a job.
//   - eventtime: idleness, assigned event time, and the watermarks that survive a restart.
//   - eventttl: the time to live in event time.
//   - evolution: changed types in every place that stores a type of the user.
//   - growth: the cost of every operator and state method as one key grows.
//   - killmatrix: jobs that are killed and recovered.
//   - largestate: the resident memory of jobs whose state exceeds their budget.
//   - layout: the layers and the dependencies.
//   - leaks: logs, errors, open routes and jars, which hold no record and no secret.
//   - load: inputs that are loaded first, the backlog of a start, and scheduled runs.
//   - nolsm: the refusals of a build with the tag weir_nolsm, which these tests need.
//   - operators: each family of operators against a model and through a crash, on both backends.
//   - overload: slow functions, sinks and commits, on a simulated clock.
//   - randomjobs: random graphs of operators against their models, through random lives.
//   - reasons: the balance of each operator, and the warnings of a job without results.
//   - replace: the handover to a rebuilt job, and dry runs.
//   - scale: the cost of a job with many partitions, files, operators or callers against that of a job with few.
//   - shortruns: the files of jobs that are restarted often, also with added states.
//   - stored: the savepoints of each release, and values that come out of state as they went in.
//   - tables: tables.
//   - thirdparty: a separate module for the tests that need libraries which Weir does not use.
//   - upgrade: jobs that a release begins and the checkout finishes.
//   - views: views and live reads.
//   - warnings: the warnings of a build and of a restore, and their remedies.
package tests
