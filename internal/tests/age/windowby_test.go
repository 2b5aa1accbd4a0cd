//go:build long && cgo && !race

package age

import (
	"time"

	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

// nestedWindows gives a third of the records windows of a length, and the others the halves of those windows.
func nestedWindows(whole time.Duration) window.Assigner {
	return window.By(func(r record, at time.Time) (start, end time.Time) {
		length := whole
		if r.N%3 > 0 {
			length = whole / 2
		}
		start = at.Truncate(length)
		return start, start.Add(length)
	})
}

func customWindowFeatures() []feature {
	nested := nestedWindows(life)
	late, purging := stream.AllowedLateness(life/2), stream.Trigger(window.Purging(window.EventTimeTrigger()))
	return append([]feature{
		operator("custom windows", count(byPair, nested, late, stream.EmitEmptyWindows(life/2))),
	}, variations([]feature{
		operator("custom windows of the latest records", count(byPair, nested, stream.LatestBy(record.key))),
		operator("records of custom windows with a trigger", apply(byPair, nested, late, purging)),
		spilling("records of spilled custom windows", apply(byShard, nestedWindows(life), stream.AllowedLateness(life))),
	})...)
}
