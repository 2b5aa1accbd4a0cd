// Package funcsource makes a source from one function. It is the twin of package funcsink, and has two forms.
//
// With [New], the service that embeds the job sends the records itself. [Source.Send] returns when a completed
// checkpoint holds the record's effect:
//
//	events := funcsource.New[Event]()
//	stream.From(job, "events", events)
//	...
//	err := events.Send(ctx, event)
//
// With [Receive], a function receives records from a queue, such as SQS, Pub/Sub, RabbitMQ or Redis Streams. It
// passes them on together with their acknowledgment, which the job calls after such a checkpoint.
//
// Both forms deliver at least once: after a failure, a sender or a queue repeats records that may already count.
// stream.Dedupe by an id in the record makes the results exact, in the default checkpoint mode.
//
// # Checkpoints
//
// The source requests a checkpoint as soon as a record waits for one, and all waiting records share it. Under
// steady input the job therefore takes one checkpoint after another, unless checkpoint.Options.MinPause spaces
// them. A job without a checkpoint interval is refused, and so is a dry run.
//
// The source cannot read an acknowledged record again. The job therefore refuses to restore a snapshot other
// than its newest, unless --accept-loss names that snapshot.
//
// # Event time
//
// The source has one split, which its first subtask reads. Records have no source timestamp, so a watermark
// strategy must take the time from the record. The idle timeout runs while no record waits for a checkpoint or
// for its acknowledgment. [RedeliveryDelay] keeps the messages that a queue repeats from being late.
//
// The gauge unacknowledgedRecords has the number of the waiting records, and pendingRecords the number that the job
// has not read yet. The job warns if it reads none of them for more than 10 s. The source has no initial load.
package funcsource
