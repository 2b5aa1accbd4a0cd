//go:build long

package eventtime

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/connector/ratelimit"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/watermark"
)

// clockStory is the life of a job in virtual time, which sums the records of each second.
type clockStory struct {
	*testing.T
	in       *streamtest.Source[int64]
	out      *collect.Sink[int64]
	dir      string
	strategy watermark.Strategy[int64]
	assigns  bool
	// audit adds a source that has nothing to do with the windows.
	audit bool
	log   logText
}

// eachClockStory runs a story with the strategy in the source, and in AssignEventTime.
func eachClockStory(t *testing.T, story func(*clockStory)) {
	for name, assigns := range map[string]bool{"source": false, "assigner": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				story(&clockStory{
					T: t, in: streamtest.NewSource[int64](t), out: collect.NewExactlyOnce[int64](), dir: t.TempDir(),
					strategy: inOrder, assigns: assigns,
				})
			})
		})
	}
}

func (s *clockStory) build(j *stream.Job) stream.Stream[int64] {
	if s.audit {
		stream.To(streamtest.NewSource[int64](s).Stream(j, "audit"), "audit-out", collect.New[int64]())
	}
	if s.assigns {
		return assigned(s.strategy)(s.in.Stream(j, "in", watermark.Strategy[int64]{}))
	}
	return seconds(s.in.Stream(j, "in", s.strategy))
}

func (s *clockStory) start(opts ...runner.Option) *runner.Handle {
	s.Helper()
	h, err := runner.Start(s.Context(), "clocks", func(j *stream.Job) {
		j.Parallelism(2)
		j.Checkpoints(checkpoint.Options{Dir: s.dir, Interval: time.Hour})
		stream.To(s.build(j), "out", s.out)
	}, append(opts, s.log.option())...)
	expect.NoError(s, err)
	s.Cleanup(func() { h.Cancel(); _ = h.Wait() })
	return h
}

// run runs the job for a while, and stops it.
func (s *clockStory) run(d time.Duration) {
	s.Helper()
	h := s.start()
	<-time.After(d)
	expect.NoError(s, h.Stop(s.Context()))
}

func (s *clockStory) drain(h *runner.Handle) (savepoint string) {
	s.Helper()
	<-time.After(time.Second)
	savepoint, err := h.DrainWithSavepoint(s.Context(), s.TempDir())
	expect.NoError(s, err)
	expect.NoError(s, h.Wait())
	return savepoint
}

func (s *clockStory) want(results ...int64) {
	s.Helper()
	if got := s.out.Values(); !slices.Equal(got, results) {
		s.Fatalf("got the results %v, want %v", got, results)
	}
}

func TestATimestampInTheFutureMakesNoOtherRecordLate(t *testing.T) {
	for _, ahead := range []int64{30, 1800, 365 * 24 * 3600} {
		eachClockStory(t, func(s *clockStory) {
			h, wrong := s.start(), time.Now().Unix()+ahead
			var all []int64
			for i := range 5 {
				all = append(all, time.Now().Unix())
				s.in.Push(all[i])
				if i == 0 {
					s.in.Push(wrong)
				}
				<-time.After(2 * time.Second)
			}
			s.drain(h)
			s.want(append(all, wrong)...)
			s.log.want(s, "level=WARN", false)
		})
	}
}

func TestInputThatIsAlwaysAheadWaitsForTheClockAcrossARestore(t *testing.T) {
	eachClockStory(t, func(s *clockStory) {
		now := time.Now().Unix()
		s.in.Push(now+30, now+40, now+50, now+60)
		s.run(35 * time.Second)
		s.want()
		s.run(16 * time.Second)
		s.want(now+30, now+40)
		<-time.After(time.Hour)
		s.run(15 * time.Second)
		s.want(now+30, now+40, now+50)
	})
}

func TestInputThatIsAlwaysAheadCountsAfterItHasBecomeIdle(t *testing.T) {
	eachClockStory(t, func(s *clockStory) {
		s.strategy = inOrder.Idle(time.Second)
		now := time.Now().Unix()
		s.in.Push(now+10, now+15)
		s.run(16 * time.Second)
		s.want(now + 10)
	})
}

func TestTheSourcesTimestampRevealsAWrongClockInABacklog(t *testing.T) {
	eachClockStory(t, func(s *clockStory) {
		h, then := s.start(), time.Now().Add(-24*time.Hour).Unix()
		for _, at := range []int64{then, then + 5*3600, then + 1, then + 2} {
			s.in.PushAt(timeOf(min(at, then+2)), at)
			<-time.After(time.Minute)
		}
		s.drain(h)
		s.want(then, then+1, then+2, then+5*3600)
	})
}

func TestMaxAheadLetsASimulationRunAndRestore(t *testing.T) {
	eachClockStory(t, func(s *clockStory) {
		s.strategy = inOrder.MaxAhead(century)
		future := time.Now().AddDate(10, 0, 0).Unix()
		s.in.Push(future, future+10)
		s.run(time.Second)
		s.want(future)
		s.in.Push(future, future+20)
		s.run(time.Second)
		s.want(future, future+10)
	})
}

func TestAddingIdleOrMaxAheadKeepsTheStoredWatermarks(t *testing.T) {
	eachClockStory(t, func(s *clockStory) {
		s.in.Push(100)
		s.run(time.Second)
		for _, s.strategy = range []watermark.Strategy[int64]{inOrder.Idle(time.Hour), inOrder.MaxAhead(time.Hour), inOrder} {
			s.run(30 * time.Second)
			s.log.want(s, "event time stands still", false)
		}
	})
}

func TestAnAddedSourceReopensNoWindow(t *testing.T) {
	eachClockStory(t, func(s *clockStory) {
		s.in.Push(10, 100)
		s.run(time.Second)
		s.audit = true
		s.in.Push(10)
		s.drain(s.start())
		s.want(10, 100)
	})
}

func TestTheRestOfADrainedWindowCounts(t *testing.T) {
	eachClockStory(t, func(s *clockStory) {
		s.in.Push(10)
		savepoint := s.drain(s.start())
		s.in.Push(10)
		s.drain(s.start(runner.WithRestore(savepoint)))
		s.want(10, 10)
	})
}

// fatalText ends a call of Fatalf with a panic that has the message.
type fatalText struct{ testing.TB }

func (fatalText) Fatalf(format string, args ...any) { panic(fmt.Sprintf(format, args...)) }

func TestATestThatTimesOutOnAFutureRecordNamesMaxAhead(t *testing.T) {
	eachClockStory(t, func(s *clockStory) {
		job := streamtest.Start(fatalText{s}, s.build)
		s.in.Push(time.Now().Unix(), time.Now().Unix()+3600)
		defer func() {
			if message := fmt.Sprint(recover()); !strings.Contains(message, "1 ahead of the clock by more than MaxAhead") {
				s.Errorf("the message is %s", message)
			}
		}()
		job.Next(1)
	})
}

// putWritten writes a record whose Kafka timestamp is the given second.
func (f *fixture) putWritten(at, written int64) {
	f.Helper()
	f.must(f.client.ProduceSync(f.ctx, &kgo.Record{Topic: "a", Value: fmt.Append(nil, at), Timestamp: timeOf(written)}).FirstErr())
}

func TestWrongClockInAKafkaBacklogMakesNoOtherRecordLate(t *testing.T) {
	f := newFixture(t, 1)
	then := time.Now().Add(-24 * time.Hour).Unix()
	f.putWritten(then+5*3600, then)
	var want []int64
	for at := then; at < then+10; at++ {
		f.putWritten(at, at)
		want = append(want, at)
	}
	f.start(1, func(j *stream.Job) stream.Stream[int64] {
		// The limit spreads the backlog over several watermark intervals.
		return seconds(stream.From(j, "a", ratelimit.Limit(f.topic("a"), ratelimit.PerSecond(10)), inOrder))
	})
	f.want(want[:len(want)-1]...)
}

func TestUnrelatedKafkaTimestampsCloseWindows(t *testing.T) {
	f := newFixture(t, 1)
	then := time.Now().Add(-time.Hour).Unix()
	for at := range int64(3) {
		f.putWritten(then+at, then-24*3600)
	}
	f.start(1, func(j *stream.Job) stream.Stream[int64] { return seconds(f.from(j, "a", f.topic("a"), inOrder)) })
	f.want(then, then+1)
}
