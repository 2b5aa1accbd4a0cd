package clicks

import (
	"fmt"
	"testing"
	"time"

	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/watermark"
)

func at(seconds int64) time.Time { return time.Unix(seconds, 0) }

func TestARepeatedClickIsDropped(t *testing.T) {
	a, b := Click{ID: "a"}, Click{ID: "b"}
	h := streamtest.Process(t, Click.RequestID, newDedupe)
	h.Push(a, b, a)
	h.Expect(a, b)

	h.AdvanceClock(24 * time.Hour) // the time to live
	h.Push(a)
	h.Expect(a)
}

func TestARestartRemembersClicks(t *testing.T) {
	h := streamtest.Process(t, Click.RequestID, newDedupe)
	h.Push(Click{ID: "a"})
	if seen, _ := streamtest.Value[bool](h, "seen", "a"); !seen {
		t.Error("a is not remembered")
	}
	h.Take()
	h.Rescale(3)
	h.Push(Click{ID: "a"})
	h.Expect() // nothing
}

func TestClicksAreCountedPerMinute(t *testing.T) {
	h := streamtest.New(t, perMinute, streamtest.Timestamps(Click.Time))
	late := streamtest.Side(h, lateClicks)
	h.Push(Click{"1", "home", at(0)}, Click{"2", "home", at(59)}, Click{"2", "home", at(59)}, Click{"3", "home", at(60)})
	h.Watermark(at(59))
	h.Expect() // The watermark has not reached the window's last millisecond.
	h.Watermark(at(60))
	h.Expect("00:00:00 home 2")

	tooLate := Click{"4", "home", at(30)}
	h.Push(tooLate)
	late.Expect(tooLate)
	h.End()
	h.Expect("00:01:00 home 1")
}

func TestCountsSurviveCrashes(t *testing.T) {
	clicks := make([]Click, 1000)
	for i := range clicks {
		clicks[i] = Click{ID: fmt.Sprint(i % 600), Page: fmt.Sprint("page-", i%3), At: at(int64(i))}
	}
	streamtest.Survives(t, func(job *stream.Job) stream.Stream[string] {
		return perMinute(stream.FromSlice(job, "clicks", clicks, watermark.Monotonous(Click.Time)))
	}, streamtest.AtRecord(321), streamtest.AfterCheckpoint(2).Then(3), streamtest.AtRandom(7))
}

func TestARunningJobResumesFromItsCheckpoint(t *testing.T) {
	in := streamtest.NewSource[Click](t)
	job := streamtest.Start(t, func(job *stream.Job) stream.Stream[string] {
		return perMinute(in.Stream(job, "clicks"))
	})
	in.PushAt(at(1), Click{ID: "1", Page: "home"})
	job.Checkpoint()
	in.PushAt(at(2), Click{ID: "2", Page: "home"})
	job.Crash()
	job.Restore(streamtest.Parallelism(2), streamtest.Backend(stream.LSM))
	in.Watermark(at(60))
	job.Expect("00:00:00 home 2")
}
