// Package fetch bounds the memory of a client that consumes, and shares that memory fairly.
//
// [Open] returns a client with a [Limiter], which sizes the fetch requests by the reader's share of the
// budget, and by the time that responses take. The client orders the partitions of each request so that
// all of them advance. If there is no room for a batch from each broker, the reader lets the brokers
// take [Turns]. [Pools] reuses the memory of records. An [AbortCheck] finds the committed records that
// the client may have dropped.
//
// While nothing goes wrong, a [Direct] fetches in the client's place, within the same budget and in the
// same order. Its [Batches] are read in chunks, without a kgo.Record for each record. Without a
// backlog it uses fetch sessions, in which quiet partitions cause no traffic.
package fetch
