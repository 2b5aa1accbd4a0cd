// Package rest defines the JSON documents of a running job's REST API, and a [Client] for
// that API. The documents have the same shape as Flink's. Package server implements the API,
// and [OpenAPI] describes it. The documents also decode the responses of a Flink cluster.
//
// Ids of jobs, vertices and triggers are 32 hexadecimal digits. Timestamps are
// milliseconds since the Unix epoch, or [None] if the event has not happened. Durations
// are milliseconds, and sizes are bytes.
//
// Checkpoints, savepoints and stops are asynchronous. [Client.Checkpoint],
// [Client.Savepoint] and [Client.Stop] return a trigger id, which the caller passes to
// [Client.Status] or [Client.Wait] to get the result.
package rest
