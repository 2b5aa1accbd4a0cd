// Package server implements the REST API of one running job, with the routes and documents
// of Flink's API. It reports the job's status and checkpoints, triggers snapshots, stops
// or cancels the job, and deletes savepoints.
//
// The caller uses a [Server] in this order:
//
//  1. Call [New] and [Server.Register], and pass the mux to [Serve].
//  2. After the job has ended, call [Server.Linger], so that clients can fetch their results.
//  3. Call [Endpoint.Close], and then [Server.Close].
//
// Snapshots, stops and disposals run asynchronously, each under a trigger id. A request
// that repeats a known id never starts a second operation. Results are kept for at least
// five minutes. Secrets in URLs are masked in all JSON responses, except in users' data: state,
// samples and failed records.
//
// # Other packages of this layer
//
//   - dashboard: the source and the static files of the dashboard.
//   - sampling: samples of records, and CPU profiles by operator.
package server
