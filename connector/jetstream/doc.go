// Package jetstream reads and writes the streams of NATS JetStream, both exactly once. It needs
// servers of version 2.12 or later, and streams with limits retention.
//
// [Source] and [SourceFunc] read a stream. Checkpoints store the position, so the job needs no durable
// consumer. Each filter of [Subjects] is a split.
//
// [Sink] and [SinkFunc] keep their messages in the job's checkpoint storage until a checkpoint is
// complete, and then publish them in atomic batches.
//
// [URL], [Credentials], [TLS], [ClientCertificate] and [Client] say how to reach the servers. While
// they cannot be reached, a source or sink keeps trying, and the job reports that in its log and status.
// The client library is nats.go.
package jetstream
