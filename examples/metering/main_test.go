package main

import (
	"testing"
	"time"

	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

func at(hour, minute int) time.Time { return time.Date(2026, 1, 5, hour, minute, 0, 0, time.UTC) }

func TestHourlyTotals(t *testing.T) {
	h := streamtest.New(t, func(events stream.Stream[usage]) stream.Stream[total] {
		totals, late := hourlyTotals(events)
		// A late event appears as a total with its id.
		return stream.Union(totals, stream.Map(late, func(u usage) total { return total{Customer: "late " + u.ID} }))
	}, streamtest.Timestamps(usage.time))
	first := usage{"e1", "ann", 3, at(10, 15)}
	h.Push(first, usage{"e2", "ann", 4, at(10, 59)}, first, usage{"e3", "ben", 5, at(11, 0)})
	h.Watermark(at(11, 0))
	h.Expect(total{"ann", at(10, 0), 7})

	h.Push(first) // The id is forgotten, and the window is closed.
	h.Expect(total{Customer: "late e1"})
	h.Watermark(at(12, 0))
	h.Expect(total{"ben", at(11, 0), 5})
	if ids := streamtest.Keys[string](h, "seen"); len(ids) > 0 {
		t.Errorf("the ids of %q are still in state", ids)
	}
}

// A window stays open while another subtask is behind, so dedupe must stop the copy by itself.
func TestDedupeStopsCopyOfForgottenID(t *testing.T) {
	h := streamtest.Process(t, usage.customer, newDedupe, streamtest.Timestamps(usage.time))
	late, event := streamtest.Side(h, lateTag), usage{"e1", "ann", 3, at(10, 15)}
	h.Push(event)
	h.Watermark(at(11, 0))
	h.Push(event)
	h.Expect(event)
	late.Expect(event)

	h.Rescale(2) // A restore resets the watermark.
	h.Push(event)
	late.Expect(event)
}
