// Package control is the layer of a job's options and status, and of the clients that control a
// job.
//
//   - config: the options of a job and their effective values.
//   - discovery: the running jobs of one machine, and whether they need a savepoint.
//   - dryrun: the local sinks and the copied snapshot of --dry-run.
//   - observe: rates, history and the health sentence.
//   - rest: the documents of the REST API, and its client.
//   - setaside: the sink that the key bad-records.ID.dir adds to a job.
package control
