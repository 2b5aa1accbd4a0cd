package connector

// LoadReporter is a Reader that knows when it has emitted its share of the source's initial load: the
// records that existed when the job first started. Latest joins, broadcast functions and tables wait until all
// readers of a source have reported that. Any other reader is loaded at its end if the source is
// bounded, and otherwise at once. A table or stream.LoadFirst then warns.
//
// A checkpoint stores that a source is loaded. After a restore from an earlier checkpoint all readers
// are asked again, and may choose a later end of the load.
//
// A reader that wraps another reader should forward the method with [InitialBacklog].
type LoadReporter interface {
	// InitialBacklog returns 0 once the reader has emitted its share. Until then it returns an estimate
	// of the records that remain, or -1 if it has no estimate. ok is false if the reader cannot answer.
	//
	// A reader that may still be assigned a part of the load must not return 0. While it reports a
	// backlog, an EnumeratorContext.Assign without splits reaches it as an AddSplits without splits.
	//
	// InitialBacklog is called between polls until it returns 0, and must not block. Call
	// ReaderContext.Wake if the answer changes without a poll.
	InitialBacklog() (records int64, ok bool)
}

// InitialBacklog calls the method of a reader that is a [LoadReporter]. For any other reader ok is false.
func InitialBacklog(reader any) (records int64, ok bool) {
	if r, is := reader.(LoadReporter); is {
		return r.InitialBacklog()
	}
	return 0, false
}

// Reloader is an optional interface of a [Source] that may repeat its initial load after a restore. If
// MayReload returns true, checkpoints do not store that the source is loaded, and each attempt asks the
// [LoadReporter] again. A source that wraps another source forwards the method.
type Reloader interface{ MayReload() bool }

// BacklogReporter is an optional interface of a [Source] that knows the backlog of each start: the records that
// have arrived until that start. Lookups wait for that backlog (see stream.LoadFirst), and a scheduled run
// (--until-caught-up) ends with it. A scheduled run refuses any other unbounded source.
//
// If ReportsBacklog returns true, the [LoadReporter] of each reader may also be asked after a finished load is
// restored. Its answer must refer to the end of the input when the reader started, not to a stored end. A bounded source
// returns true only if it ends at the backlog of the job's first start; the job then warns if it is started again after
// it has finished. A source that wraps another source forwards the method.
type BacklogReporter interface{ ReportsBacklog() bool }
