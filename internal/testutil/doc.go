// Package testutil is the layer of the packages that only tests import.
//
//   - backendtest: the acceptance suite of state backends.
//   - batchtest: batches for an operator or an edge outside a job.
//   - expect: assertions on errors.
//   - foldertest: the folders of the file sink on a storage that escapes names.
//   - golden: checked-in snapshots.
//   - goldenjob: jobs that resume from checked-in savepoints.
//   - goldenlist: the golden lists of flags, keys, metrics and routes.
//   - jobtest: whole jobs in tests.
//   - jointest: models of the joins in event time.
//   - natstest: real NATS servers.
//   - patterntest: random patterns, their model, and a harness for a pattern.
//   - prototest: Protobuf messages without generated code.
//   - script: data-driven tests.
//   - sections: the sections of a store as the values of a restore, and the reverse.
//   - storagetest: the acceptance suite of storages, and a storage that fails on demand.
//   - tabletest: queries of tables, their model, and random changes.
//   - tcpproxy: connections that lag or go silent.
//   - testhost: a cluster host without Java.
//   - testjob: the job of the browser tests, which needs the tag long.
//   - testparallel: more parallel tests in packages whose tests mostly wait.
//   - untouched: slices of many gigabytes that take no memory.
//   - windowtest: window operators whose results list their records, random windows, and their model.
package testutil
