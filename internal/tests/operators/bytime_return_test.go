//go:build long

package operators

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/pattern"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

// surveyNow counts so many records that a store on the disk checks whether its state fits in memory.
func (s *subtask) surveyNow() {
	s.op.(interface{ Count(*stage.Rows, []int64) }).Count(&stage.Rows{Keys: erased.Slice{Len: math.MaxInt32}}, nil)
}

// answerRecall makes the subtask return the memory that exceeds its part of the budget.
func (s *subtask) answerRecall() {
	s.posted = nil
	s.budget.Recall()
	for _, call := range s.posted {
		expect.NoError(s.t, call())
	}
}

// usesDisk takes a checkpoint, and reports whether it consists of the files of a tier.
func (s *subtask) usesDisk() bool { return s.checkpoint().sub.Native != nil }

// recordCollector keeps a key's records in a list and in a map until its timer.
type recordCollector struct {
	list   state.List[rec]
	byN    state.Map[int64, string]
	timers state.Timers
}

func (c *recordCollector) Process(_ *stream.Ctx[string, string], r rec) error {
	return errors.Join(c.list.Add(r), c.byN.Put(r.N%200, r.Text), c.timers.SetMillis(r.At/200*200+400))
}

func (c *recordCollector) OnTimer(ctx *stream.Ctx[string, string], _ time.Time) error {
	var ordered, sum int64
	for r := range c.list.All() {
		ordered = ordered*31 + r.N
	}
	for n, text := range c.byN.All() {
		sum += n * int64(len(text))
	}
	ctx.Emit(fmt.Sprint(ctx.Key(), " ", ordered, sum))
	return errors.Join(c.list.Err(), c.byN.Err(), c.list.Clear(), c.byN.Clear())
}

// The state moves between the disk and memory several times, with every shape of spilled collection. The checkpoints
// after a return are a base and deltas, and each restores to the state of an operator that has always been in memory.
func TestStateThatReturnsFromTheDiskIsUnchanged(t *testing.T) {
	t.Parallel()
	for name, add := range map[string]operatorOf{
		"join": intervalJoinOp(0, 100*ms), "window": tumblingOp(300 * ms),
		"pattern": patternOp(pattern.Begin("a", hasRemainder(0)).Next("b", hasRemainder(1)).Within(100 * ms)),
		"buffer": func(a, _ stream.Keyed[string, rec]) stream.Stream[string] {
			return stream.Apply(a, "op", window.Sliding(200*ms, 100*ms), func(key string, _ window.Span, all []rec, emit func(string)) error {
				var digest int64
				for _, r := range all {
					digest = digest*31 + r.N
				}
				emit(fmt.Sprint(key, " ", digest))
				return nil
			})
		},
		"function": func(a, _ stream.Keyed[string, rec]) stream.Stream[string] {
			return stream.Process(a, "op", func(r *state.Registry) *recordCollector {
				return &recordCollector{state.ListIn[rec](r, "list"), state.MapIn[int64, string](r, "map"), state.EventTimers(r)}
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			got, want, reader := newSubtask(t, add, onLSM), newSubtask(t, add, storeOnly), newSubtask(t, add, fullCheckpoints)
			w := &workload{Rand: rand.New(rand.NewPCG(81, 2)), keys: 20_000}
			steps := func(n int) {
				for step := range n {
					w.now += w.Int64N(4)
					records := w.batch()
					for i := range records {
						records[i].Text = strings.Repeat("x", min(len(records[i].Text), 9000)+100)
					}
					for _, s := range []*subtask{got, want} {
						s.push(step%2 == 0 && name == "join", records)
						s.advance(w.now - 15)
					}
				}
			}
			for round := range 3 {
				got.toggleMemory()
				steps(80)
				got.answerRecall()
				got.surveyNow()
				if !got.usesDisk() {
					t.Fatal("the state is in memory although that is short")
				}
				if round == 1 {
					got.restart(false)
				}
				got.toggleMemory()
				steps(5)
				got.surveyNow()
				for range 3 {
					c := got.checkpoint()
					if c.sub.Native != nil {
						t.Fatalf("round %d: the state is still on the disk", round)
					}
					reader.restore(c)
					// A pattern skips different records in its queue, and the entries of a large map have no fixed order.
					if name != "pattern" && name != "function" {
						requireSameSnapshots(t, reader.encode(reader.freeze()), want.encode(want.freeze()))
					}
					steps(3)
				}
			}
			got.restore(got.checkpoint())
			got.advance(math.MaxInt64)
			want.advance(math.MaxInt64)
			requireSameResults(t, got, want)
		})
	}
}

// After a catch-up, and after a restore from the files of a tier, ordinary input brings the state back by time.
func TestSpeedComesBack(t *testing.T) {
	forOperatorsByTime(t, 10*ms, []storeSetting{onLSM}, func(t *testing.T, add operatorOf, on storeSetting) {
		for _, restored := range []bool{false, true} {
			s := newSubtask(t, add, on)
			s.toggleMemory()
			for step := range int64(10) {
				s.push(false, uniqueKeys(step))
			}
			if !s.usesDisk() || s.isByTime() {
				t.Fatal("the state has not gone to the disk")
			}
			if restored {
				s.restart(false)
			}
			s.toggleMemory()
			for step := int64(10); step < 200; step++ {
				s.push(false, uniqueKeys(step))
				s.advance(step - 5)
			}
			if entries := s.entries(); !s.isByTime() || entries > 0 || s.usesDisk() {
				t.Errorf("restored %t: IsByTime is %t, and the store has %d keys", restored, s.isByTime(), entries)
			}
		}
	})
}
