//go:build long

package stored

import (
	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

// resultChanges has the changes to the way in which windows emit their results.
func resultChanges() map[string][]jobChange {
	early, late := stream.Trigger(window.EarlyEventTime(10*ms)), stream.AllowedLateness(100*ms)
	skipping := counts(tumbling, early, stream.SkipUnchanged())
	empties := counts(tumbling, stream.EmitEmptyWindows(100*ms))
	latest := counts(tumbling, stream.LatestBy(event.value))
	retracting := counts(tumbling, late, stream.Retract(func(result string) string { return "-" + result }))
	return map[string][]jobChange{
		"`Aggregate`, `Apply` or `ApplySeq` becomes `ProcessWindow`": {
			{counts(tumbling), countsWithContext, "a1 | a2 w99", "2@99", ""},
		},
		"`SkipUnchanged` or `EmitEmptyWindows` is added, changed or removed": {
			{counts(tumbling, early), skipping, "a1 w5 | w10 w20 w30 w99", "1@99 1@99", ""},
			{skipping, counts(tumbling, early), "a1 w5 | w10 w20", "1@99 1@99", ""},
			{counts(tumbling), empties, "a1 | w500", "0@199 1@99", ""},
			{empties, counts(tumbling), "a1 w99 | a301 w500", "1@399", ""},
		},
		"`LatestBy` or `Retract` is added": {
			{counts(tumbling), latest, "a1 | a2 a2 w99", "2@99", ""},
			{counts(tumbling, late), retracting, "a1 | w99 a2", "-1@99 1@99 2@99", ""},
		},
		"`LatestBy` or `Retract` is removed": {
			refused(latest, counts(tumbling), "latest records"),
			refused(retracting, counts(tumbling, late), "emitted results"),
		},
	}
}

type showCount struct{}

func (showCount) ProcessWindow(c *stream.Ctx[int, string], _ window.Firing, n int64) error {
	c.Emit(show(n))
	return nil
}

func countsWithContext(in events) results {
	newFunction := func(*state.Registry) showCount { return showCount{} }
	return stream.ProcessWindow(byKey(in), "op", tumbling, agg.Count[event](), newFunction)
}
