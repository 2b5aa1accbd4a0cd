package stream

import (
	"time"

	"github.com/weirstream/weir/internal/operator/windows"
)

// SkipUnchanged makes a window emit an early result only if it has received a record since its previous result. The
// result at the end of the window is emitted regardless. With window.EarlyProcessingTime and window.EarlyEventTime, a
// window has no timer for early results until its next record.
//
// The operator needs the option Trigger. A restore may add or remove SkipUnchanged.
func SkipUnchanged() Option { return option{Name: "SkipUnchanged", Owners: "window operators"} }

// EmitEmptyWindows makes the windows of a key fire without records too, for d after the end of the key's last window
// that had a record. d is rounded up to whole windows, or slides. After that, the key takes no state. For example, with
// windows of a minute and a d of three minutes, a record at 12:00:30 is followed by the empty windows that begin at
// 12:01, 12:02 and 12:03.
//
// An empty window fires once, at its end, whatever the trigger is. Aggregate emits the result of an empty accumulator,
// such as the count 0. An aggregator without such a result, such as agg.Max, needs ProcessWindow. The functions of
// Apply and CoGroup receive no records.
//
// In event time, nothing fires while the watermark stands still, as when all input is idle. The end of the input
// and a drain fire all remaining empty windows. After a record within the allowed lateness, only those empty windows
// fire that the watermark has not completed yet.
//
// With window.By, the operator stores the latest record of each window, and takes RecordCodec and MigrateRecords for
// it. The empty windows are those that the function returns for that record at the end of the window before them.
//
// The option does not apply to sessions, count windows and the global window. d must be a positive whole number of
// milliseconds, and span at most 100,000 windows. A restore may add or remove the option, and change d.
func EmitEmptyWindows(d time.Duration) Option {
	return option{Name: "EmitEmptyWindows", Owners: "window operators", Value: d}
}

// LatestBy lets an aggregate of event-time windows read the results of windows that fire more than once. A record
// replaces the earlier record with the same key, event time and id. All results of a window have the same event time,
// so id only has to return the key of the window that has emitted the record, and also its start if windows of
// window.By can share an end. ID can be any type that KeyBy accepts.
// With DeleteWhen, a record can remove the earlier one instead; see Retract, which sessions need.
//
// The operator stores the latest records until their windows are removed, and takes RecordCodec and MigrateRecords for
// them. Each firing aggregates them again, in the order of their times and ids. It needs at least the AllowedLateness
// of the windows before it, and its trigger must not purge. The records of an id must arrive in order, so do not
// call Rebalance between the two operators.
//
// A restore may add the option. What the open windows have aggregated until then stays in their results.
func LatestBy[In any, ID comparable](id func(In) ID) Option {
	return option{Name: "LatestBy", Owners: "windows with an aggregator", Value: windows.LatestBy(id)}
}

// Retract makes event-time windows take back the results that they replace. Before a window fires again, the operator
// emits retraction(r) for each record r that the previous firing has emitted to the main output, with the event time
// of r. A session retracts the results of all sessions that it contains. If it has grown and does not fire in time,
// the retraction comes alone, in time for a window with the same AllowedLateness, unless EmitAt has dated r back.
//
// retraction can negate a value that is summed later, or set a flag for LatestBy with DeleteWhen, or for a sink. It
// must be safe for concurrent use.
//
// The operator stores the results until their window is removed, and takes RecordCodec and MigrateRecords for them.
// Its trigger must not purge, and that of sessions must fire at their end. A restore may add the option, but the
// results that were emitted until then are not retracted.
func Retract[Out any](retraction func(Out) Out) Option {
	return option{Name: "Retract", Owners: "window operators", Value: windows.Retract(retraction)}
}
