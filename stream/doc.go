// Package stream is the API in which a job is written: sources, transformations, keyed
// state, windows, joins and sinks.
//
// A job begins with [From] and ends with [To]. Every transformation between them is a
// function that takes the stream first. Most operators with state need [KeyBy] before them,
// and those with two inputs need [Connect].
//
// # Functions and their options, by task
//
// Every operator takes [Parallelism], [Named] and [MaxBadRecordsPerHour], and an operator without an id
// argument takes [ID]. All except sinks and asynchronous calls take [FailuresTo]. Those that store
// records take [RecordCodec] and [MigrateRecords]. An option that does not apply is a build error.
//
// Read and write:
//
//   - [From], [FromSlice], and [FromWith] for a source with options.
//   - [To], [KeyedTo], [Print].
//
// Change records, without state:
//
//   - [Map], [Filter], [FlatMap]; with a function that can fail, [TryMap], [TryFilter], [TryFlatMap].
//
// Give records their event time, if the source cannot:
//
//   - [AssignEventTime].
//
// Route records (these take no options):
//
//   - Between subtasks: [KeyBy], [Rebalance], [Broadcast], [PartitionBy], [ToOne].
//   - Between streams: [Union], [Connect], and [SideOutput] with [NewTag] and [EmitTo].
//
// Call a service:
//
//   - [AsyncMap], [KeyedAsyncMap]: [AsyncLimit], [AsyncTimeout], [AsyncRetry], [AsyncUnordered],
//     [AsyncFailuresTo], [AsyncRetryLater], [AsyncFailExpired].
//
// Keep a running result for each key:
//
//   - [Reduce], [RunningTop], [RunningTopFunc]: [TimeToLive].
//   - [RunningAggregate]: [TimeToLive], [MigrateAccumulator].
//   - [Dedupe]: [DedupeInEventTime], and with it [AllowedLateness] and [LateTo].
//
// Compute a result for each window. All take [Trigger], [SkipUnchanged], [AllowedLateness],
// [KeepWindowsClosed] and [Retract], and all except WindowJoin take [EmitEmptyWindows]:
//
//   - [Aggregate], [AggregateAll]: [LateTo], [MigrateAccumulator], and [LatestBy] with [DeleteWhen].
//   - [Apply], [ApplySeq], [ApplyAll], which store all records: [LateTo].
//   - [ProcessWindow], whose function has a context: the options of Aggregate or, with [AllRecords], of Apply.
//   - [WindowJoin], [CoGroup], [CoGroupSeq]: [LateFirstTo], [LateSecondTo].
//
// Join two streams:
//
//   - [IntervalJoin], [LeftIntervalJoin], [RightIntervalJoin], [FullIntervalJoin]: [ExclusiveLower],
//     [ExclusiveUpper], [KeepFirstTime], [LateFirstTo], [LateSecondTo].
//   - [TemporalJoin], [LeftTemporalJoin]: [DeleteWhen], [LateFirstTo], [LateSecondTo].
//   - [LatestJoin], [LeftLatestJoin]: [DeleteWhen], [WaitForValue], [LoadFirst].
//
// Detect a sequence of records:
//
//   - [Match]: [TimedOutTo], [LateTo], [MaxPartialMatches], [ShedTo].
//
// Run a function with its own state:
//
//   - With keys and timers, [Process], [CoProcess], [KeyedBroadcastProcess]: [TimerLimit].
//   - Without keys: [ProcessUnkeyed], [BroadcastProcess].
//   - Those with two inputs also take [LoadFirst].
//
// # Building and running
//
// These functions only record a graph; package runner runs it. Mistakes are collected with
// their file and line, and [Job.Build] returns them together before anything runs.
//
// Sources, sinks and operators with state have an id, which matches them with their part of
// a snapshot. An id must be unique in the job and stay the same from one run to the next.
//
// On Flink, records travel between processes. Most types need nothing for that; a type that holds
// an interface, a function, a channel or a lock needs a [WireCodec].
//
// # Rules for user functions
//
//   - All subtasks share the function of a stateless transformation. It must be safe for
//     concurrent use, and anything that it remembers is lost at a restart.
//   - A function with state is created by its constructor once per subtask, and is never
//     called concurrently. It keeps its state in the handles of package state.
//   - A record must not be changed after it has been emitted. A function may change a record that
//     it receives: where a stream branches, each consumer that can do so gets a deep copy.
//   - An error or a panic fails the attempt, unless [FailuresTo] diverts the record. The job
//     then restarts from its last checkpoint or ends, as its restart strategy decides.
//   - A recover handles only the function's own panics. A failure of the state backend or of a
//     later operator fails the attempt regardless.
package stream
