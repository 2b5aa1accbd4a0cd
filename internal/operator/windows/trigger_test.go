package windows_test

import (
	"errors"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/testutil/windowtest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

// deadline is a trigger that sets the event timer to the Gap of each record, or deletes it if Gap is
// negative. The timer fires the window, and sets itself again after repeat unless that is nil.
type deadline struct{ repeat *int64 }

func (deadline) OnRecord(c *window.TriggerContext) (window.Action, error) {
	r, ok := window.RecordOf[rec](c)
	if !ok {
		return window.Continue, errors.New("no record")
	}
	c.EventTimer = r.Gap
	if r.Gap < 0 {
		c.EventTimer = window.NoTimer
	}
	return window.Continue, nil
}

func (d deadline) OnEventTime(c *window.TriggerContext) (window.Action, error) {
	if _, ok := window.RecordOf[rec](c); ok {
		return window.Continue, errors.New("a timer has a record")
	}
	if d.repeat != nil {
		c.EventTimer = c.Time + *d.repeat
	}
	return window.Fire, nil
}

func (deadline) OnProcessingTime(*window.TriggerContext) (window.Action, error) {
	return window.Continue, nil
}

func (deadline) Merge(a, _ window.TriggerState) window.TriggerState { return a }
func (deadline) Kind() string                                       { return "deadline" }

func (r rig) pushDeadline(key string, id, deadline int64) {
	r.t.Helper()
	r.PushAt(time.UnixMilli(0), rec{Key: key, ID: id, Gap: deadline})
}

func TestT01T03T06T10T11TimersOfATrigger(t *testing.T) {
	h := newRig(t, windowtest.Apply, window.Tumbling(time.Second), stream.Trigger(deadline{}))
	h.pushDeadline("a", 1, 100)
	h.pushDeadline("a", 2, 100)
	h.pushDeadline("b", 3, 100)
	h.pushDeadline("b", 4, -1)
	h.pushDeadline("c", 5, 100)
	h.pushDeadline("c", 6, 200)
	h.Rescale(3)
	h.watermark(99)
	h.Expect()
	h.watermark(100)
	h.Expect("a[0,1000)[1 2]")
	h.Rescale(2)
	h.watermark(200)
	h.Expect("c[0,1000)[5 6]")
	h.pushDeadline("d", 7, 50) // A timer before the watermark waits for the next watermark.
	h.Expect()
	h.watermark(201)
	h.Expect("d[0,1000)[7]")
	h.End()
	h.Expect()
	if n := h.Counter("recordsNeverFired"); n != 2 {
		t.Errorf("recordsNeverFired is %d, want the 2 records of b", n)
	}
}

func TestT05GlobalWindowFiresAtTheEnd(t *testing.T) {
	h := newRig(t, windowtest.AggregateFixed, window.Global(), stream.Trigger(window.EventTimeTrigger()))
	h.pushIDs(1, 2)
	h.watermark(9e18)
	h.Rescale(2)
	h.Expect()
	h.End()
	h.expectTimed("k[1 2]")
}

func TestT09ProcessingTimeWindowsAtTheEnd(t *testing.T) {
	h := newRig(t, windowtest.AggregateFixed, window.Session(time.Hour, window.ProcessingTime()))
	h.pushIDs(1, 2)
	h.End()
	h.Expect("k[0,3600000)[1 2]")
	if n := h.Counter("processingTimersDropped"); n != 0 {
		t.Errorf("processingTimersDropped is %d, want 0", n)
	}
}

func TestEndlessTimersOfATrigger(t *testing.T) {
	h := newRig(t, windowtest.AggregateFixed, window.Global(), stream.Trigger(deadline{new(int64(0))}))
	h.pushDeadline("k", 1, 5)
	expectError(t, h.Try(h.End), "trigger deadline", "set it to a later time")

	h = newRig(t, windowtest.AggregateFixed, window.Global(), stream.Trigger(deadline{new(int64(1))}))
	h.pushDeadline("k", 1, 5)
	h.End()
	h.Expect("k[1]", "k[1]")
}

func TestCountTriggerOfMergedSessions(t *testing.T) {
	h := newRig(t, windowtest.Apply, window.Session(5*ms), stream.Trigger(window.Purging(window.CountTrigger(3))))
	h.push(1, 0)
	h.push(2, 8)
	h.push(3, 4)
	h.Expect("k[0,13)[1 2 3]")
	for id := range int64(4) {
		h.push(4+id, 13)
	}
	h.End()
	h.Expect("k[0,18)[4 5 6]")
}

func TestEarlyResultsByTheWallClock(t *testing.T) {
	h := newRig(t, windowtest.AggregateFixed, window.Tumbling(time.Hour), stream.Trigger(window.EarlyProcessingTime(time.Second)), stream.AllowedLateness(time.Hour))
	h.push(1, 0)
	h.AdvanceClock(999 * ms)
	h.Expect()
	h.AdvanceClock(ms)
	h.push(2, 0)
	h.watermark(3_599_999)
	h.expectTimers(stream.ProcessingTime, 0)
	h.push(3, 0)
	h.End()
	h.Expect("k[0,3600000)[1]", "k[0,3600000)[1 2]", "k[0,3600000)[1 2 3]")
}

// untilLogout is the trigger of docs/jobs/windows.md. The id 0 is a logout.
type untilLogout struct{ window.Trigger }

func (t untilLogout) OnRecord(c *window.TriggerContext) (window.Action, error) {
	if r, ok := window.RecordOf[rec](c); ok && r.ID == 0 {
		return window.FireAndPurge, nil
	}
	return t.Trigger.OnRecord(c)
}

func (untilLogout) Kind() string { return "until-logout" }

func TestTriggerThatEmbedsAnother(t *testing.T) {
	h := newRig(t, windowtest.Apply, window.Session(5*ms), stream.Trigger(untilLogout{window.EventTimeTrigger()}))
	h.push(1, 0)
	h.push(0, 2)
	h.Expect("k[0,7)[0 1]")
	h.push(2, 4)
	h.End()
	h.Expect("k[0,9)[2]")
}
