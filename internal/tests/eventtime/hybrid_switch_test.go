//go:build long

package eventtime

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/connector/hybrid"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/connector/ratelimit"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
)

func TestJoinAcrossTheSwitchOfAHybridSource(t *testing.T) {
	t.Parallel()
	strategies := []watermark.Strategy[int64]{inOrder, inOrder.Align("all", time.Minute)}
	for _, strategy := range strategies {
		for _, parallelism := range []int{1, 3} {
			t.Run(fmt.Sprint(strategy, "/", parallelism), func(t *testing.T) {
				f := newFixture(t, 1)
				archive := ratelimit.Limit(files(f.export(f.TempDir(), span(0, 20)...)), ratelimit.PerSecond(30))
				f.put("a", 0, span(20, 40)...)
				f.put("b", 0, span(0, 40)...)
				h := f.start(parallelism, func(j *stream.Job) stream.Stream[int64] {
					orders := stream.From(j, "orders", hybrid.Then(hybrid.New(archive), f.topic("a")), strategy)
					stream.To(orders, "read", f.read)
					return pairs(orders, f.from(j, "payments", f.topic("b"), inOrder), "paid", time.Second)
				})
				f.settle(h, 80)
				f.wantCount(40, h.Status().RecordsLate)
			})
		}
	}
}

func TestHybridSourceAwaitsAllPartitionsAfterItsSwitch(t *testing.T) {
	t.Parallel()
	for _, assigns := range []bool{false, true} {
		t.Run(fmt.Sprint("assigns=", assigns), func(t *testing.T) {
			f := newFixture(t, 4)
			chain := hybrid.Then(hybrid.New(files(f.export(f.TempDir(), 1, 2))), f.topic("a"))
			h := f.start(4, func(j *stream.Job) stream.Stream[int64] {
				s := stream.From(j, "orders", chain, inOrder)
				stream.To(s, "read", f.read)
				if assigns {
					s = stream.AssignEventTime(s, "time", inOrder)
				}
				return seconds(s)
			})
			f.settle(h, 2)
			for partition := range int32(4) {
				f.put("a", partition, 10+int64(partition), 100)
				f.settle(h, 4+2*int(partition))
			}
			f.want(1, 2, 10, 11, 12, 13)
		})
	}
}

func TestEventTimeReachesTheEndOfTheArchive(t *testing.T) {
	t.Parallel()
	for _, strategy := range []watermark.Strategy[int64]{inOrder, inOrder.Idle(time.Hour)} {
		t.Run(strategy.String(), func(t *testing.T) {
			f := newFixture(t, 1)
			archive := f.export(f.export(f.TempDir(), 1, 2), 3, 4)
			f.scheduledRun(2, func(j *stream.Job) stream.Stream[int64] {
				return seconds(stream.From(j, "orders", hybrid.Then(hybrid.New(files(archive)), f.topic("a")), strategy))
			})
			if got := f.out.Values(); !slices.Equal(got, []int64{1, 2, 3}) {
				t.Fatalf("got the windows %v, want 1 to 3", got)
			}
		})
	}
}

func TestAssignedTimeReachesTheEndOfTheArchive(t *testing.T) {
	inVirtualTime(t, func(f *fixture) {
		// The file of the second source is not ready, so that its readers never get an assignment.
		live := watched(f.export(f.TempDir(), 9), file.QuietFor(time.Hour))
		chain := hybrid.Then(hybrid.New(files(f.export(f.TempDir(), 1, 2, 3))), live)
		f.start(4, func(j *stream.Job) stream.Stream[int64] {
			return seconds(stream.AssignEventTime(stream.From(j, "orders", chain), "time", inOrder))
		}, runner.WithOption("execution.until-caught-up", "true"))
		pass(time.Minute)
		f.wantCount(2, 0)
	})
}

// terse sends no empty assignments.
type terse struct{ *kafka.TopicSource[int64] }

type terseContext struct {
	connector.EnumeratorContext[kafka.Split]
}

func (s terse) NewEnumerator(
	ctx connector.EnumeratorContext[kafka.Split], restored *kafka.Enumeration,
) (connector.Enumerator[kafka.Split, kafka.Enumeration], error) {
	return s.TopicSource.NewEnumerator(terseContext{ctx}, restored)
}

func (c terseContext) Assign(subtask int, splits ...kafka.Split) error {
	if len(splits) == 0 {
		return nil
	}
	return c.EnumeratorContext.Assign(subtask, splits...)
}

func TestReadersThatTheNextSourceLeavesOutDoNotStall(t *testing.T) {
	f := newFixture(t, 1)
	f.put("a", 0, 2, 3)
	chain := hybrid.Then(hybrid.New(files(f.export(f.TempDir(), 1))), source(terse{f.topic("a")}))
	f.start(3, func(j *stream.Job) stream.Stream[int64] { return seconds(stream.From(j, "orders", chain, inOrder)) })
	f.want(1, 2)
}
