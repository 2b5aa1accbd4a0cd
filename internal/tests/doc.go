// Package tests is the layer of the test suites that span several packages. Most need the
// build tag long. Without it, only operators, layout and thirdparty run. The special cases of
// one operator are tested beside it, in internal/operator.
//
// Each suite links the engine and compiles its generic code again, so add a test to an existing
// suite, with the record types that it has. A suite of its own is for tests that need the whole
// process, such as those that measure it or kill it.
//
//   - age: the cost of an old job against that of a young job, for every operator and connector.
//   - eventtime: watermarks, times to live, downtime, backlogs, scheduled runs and overload.
//   - growth: the cost of every operator and state method as one key grows.
//   - killmatrix: jobs that are killed and recovered.
//   - largestate: the resident memory of jobs whose state exceeds their budget.
//   - layout: the layers and the dependencies.
//   - nolsm: the refusals of a build with the tag weir_nolsm, which these tests need.
//   - operators: each family of operators against a model and through a crash, on both backends, and state by time.
//   - randomjobs: random graphs of operators against their models, through random lives.
//   - reports: bad records, balances and warnings, and that logs, errors and open routes hold no record and no secret.
//   - scale: the cost of a job with many partitions, files, operators or callers against that of a job with few.
//   - starts: replaced jobs, dry runs, destinations with unknown output, many short runs, and erasure.
//   - stored: the savepoints of each release, and restores into jobs with other types, operators or parameters.
//   - tables: tables, views and the events of Debezium.
//   - thirdparty: a separate module for the tests that need libraries which Weir does not use.
//   - upgrade: jobs that a release begins and the checkout finishes.
package tests
