//go:build long

package reports

import (
	"context"
	"errors"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// requireSetAside runs a job on 6 records with the key of "op". One record must be set aside, in a line
// that contains want, or no record if want is empty.
func requireSetAside(t *testing.T, want string, build func(*stream.Job) numbers) {
	t.Helper()
	dir, out := t.TempDir(), collect.New[int64]()
	err := runQuietly(t, func(j *stream.Job) { stream.To(build(j), "out", out) }, runner.WithOption("bad-records.op.dir", dir))
	var text []byte
	if files, _ := filepath.Glob(filepath.Join(dir, "*.jsonl")); err == nil && len(files) == 1 {
		text, err = os.ReadFile(files[0])
	}
	lines := strings.Count(string(text), "\n")
	if err != nil || lines != min(len(want), 1) || out.Len() != 6-lines || !strings.Contains(string(text), want) {
		t.Errorf("got %v, the lines %s and %v", out.Values(), text, err)
	}
}

// delayed emits each key from a timer.
type delayed struct{ timers state.Timers }

func (d *delayed) Process(_ *numberCtx, n int64) error { return d.timers.Set(timeOfNumber(n)) }

func (*delayed) OnTimer(c *numberCtx, _ time.Time) error {
	c.Emit(numberCheck(rejectSevenths).must(c.Key()))
	return nil
}

func TestAdvisedKeyGetsPastTheFailure(t *testing.T) {
	for want, build := range map[string]func(*stream.Job) numbers{
		`"key":"3","position":"the timer for`: func(j *stream.Job) numbers {
			return stream.Process(byNumber(readNumbers(j, 6)), "op", func(r *state.Registry) *delayed { return &delayed{state.EventTimers(r)} })
		},
		"PartitionBy: panic: bad number": func(j *stream.Job) numbers {
			return stream.PartitionBy(stream.Map(readNumbers(j, 6), same, stream.ID("op")), func(n int64, _ int) int { numberCheck(rejectSevenths).must(n); return 0 })
		},
		"PartitionBy: it returned 1": func(j *stream.Job) numbers {
			return stream.PartitionBy(stream.FromSlice(j, "op", upTo(6)), func(n int64, _ int) int { return int(n / 5) })
		},
		"no timestamp": func(j *stream.Job) numbers {
			s := stream.Rebalance(stream.FromSlice(j, "in", upTo(6), withoutTime(rejectSevenths)))
			return failingOperators["Aggregate"](stream.Map(s, same), rejectPoison)
		},
		"has no timestamp": func(j *stream.Job) numbers {
			// The record 3 has the value of a field that the input lacks.
			epochs := []codec.UnixMillis{1, 2, 3, 0, 4, 5}
			s := stream.FromSlice(j, "in", upTo(6), watermark.Monotonous(func(n int64) time.Time { return epochs[n].Time() }))
			return failingOperators["Aggregate"](stream.Map(stream.Rebalance(s), same), rejectPoison)
		},
		`"record":3`: func(j *stream.Job) numbers {
			return failingOperators["Match"](readNumbers(j, 6), rejectPoison, stream.RecordCodec[int64](faultyCodec{rejectSevenths, rejectPoison}))
		},
		`"key":"1"`: func(j *stream.Job) numbers { return reducing(readNumbers(j, 6), failOnAdded) },
	} {
		requireHeadline(t, runQuietly(t, func(j *stream.Job) { discard(build(j), "out") }), "bad-records.op.dir")
		requireSetAside(t, want, build)
	}
}

func failOnAdded(_, b int64) int64  { return numberCheck(rejectSevenths).must(b) }
func failOnStored(a, b int64) int64 { return max(numberCheck(rejectSevenths).must(a), b) }

// adding emits each record after it has added the record to a state.
func adding(s numbers, declare func(*state.Registry) numberCheck) numbers {
	return stream.Process(oneKey(s), "op", func(r *state.Registry) numberFunction[int64] { return forward[int64](declare(r)) })
}

func reducing(s numbers, f func(a, b int64) int64) numbers {
	return adding(s, func(r *state.Registry) numberCheck { return new(state.ReducingIn(r, "v", f)).Add })
}

func TestKeyIsNotAdvisedInVain(t *testing.T) {
	hour, encoded := window.Tumbling(time.Hour), codec.Int64()
	for remedy, builds := range map[string][]func(numbers) numbers{
		"correct the job": {
			func(s numbers) numbers {
				return stream.Aggregate(oneKey(s), "op", hour, agg.Reduce(failOnAdded), windowResult)
			},
			func(s numbers) numbers {
				return stream.Aggregate(oneKey(s), "op", window.Session(time.Hour), agg.ReduceEncoded(failOnAdded, encoded), windowResult)
			},
			func(s numbers) numbers {
				return stream.Aggregate(oneKey(s), "op", hour, agg.Sum(func(int64) int64 { return math.MaxInt64 }), windowResult)
			},
			func(s numbers) numbers {
				return stream.Aggregate(byNumber(s), "op", hour, agg.Sum(same), func(k int64, _ window.Span, n int64) int64 { return failOnAdded(k, n) })
			},
			func(s numbers) numbers { return stream.RunningAggregate(byNumber(s), "op", agg.Sum(same), failOnAdded) },
		},
		"also fails on the stored value": {
			func(s numbers) numbers { return stream.Reduce(oneKey(s), "op", failOnStored) },
			func(s numbers) numbers { return reducing(s, failOnStored) },
			func(s numbers) numbers {
				return adding(s, func(r *state.Registry) numberCheck {
					return new(state.AggregatingIn(r, "v", agg.Reduce(failOnStored))).Add
				})
			},
			func(s numbers) numbers {
				return adding(s, func(r *state.Registry) numberCheck {
					return new(state.AggregatingIn(r, "v", agg.ReduceEncoded(failOnStored, encoded))).Add
				})
			},
		},
		"bad number": {
			func(s numbers) numbers { return failingOperators["Map"](s, fatal, stream.ID("op")) },
			func(s numbers) numbers { return failingOperators["KeyBy"](s, fatal) },
		},
	} {
		for i, build := range builds {
			for _, opts := range [][]runner.Option{nil, {runner.WithOption("bad-records.op.dir", t.TempDir())}} {
				if opts == nil && i > 0 && strings.Contains(remedy, "stored value") {
					continue // See TestFunctionRecoversThePanicOfItsReduction.
				}
				err := runQuietly(t, func(j *stream.Job) { discard(build(readNumbers(j, 6)), "out") }, opts...)
				requireHeadline(t, err, remedy)
				if strings.Contains(err.Error(), "bad-records.op.dir") {
					t.Errorf("%s, job %d: %v", remedy, i, err)
				}
			}
		}
	}
}

func fatal(int64) error { return connector.Fatal(errBad) }

func TestAsynchronousCallsSetRecordsAside(t *testing.T) {
	for _, c := range []struct {
		call, encode numberCheck
		checkpoints  bool
		want         string
	}{
		{rejectSevenths, rejectPoison, false, `"record":3`},
		{rejectPoison, rejectSevenths, true, `"record":3`},
		{rejectPoison, rejectSevenths, false, ""},
	} {
		call := func(_ context.Context, n int64) (int64, error) { return c.call.must(n), nil }
		stored := stream.RecordCodec[int64](faultyCodec{c.encode, rejectPoison})
		in := func(j *stream.Job) numbers {
			if c.checkpoints {
				j.Checkpoints(checkpoint.Options{Dir: t.TempDir(), Interval: time.Minute})
			}
			return readNumbers(j, 6)
		}
		requireSetAside(t, c.want, func(j *stream.Job) numbers { return stream.AsyncMap(in(j), "op", call, stored) })
		requireSetAside(t, c.want, func(j *stream.Job) numbers { return stream.KeyedAsyncMap(byNumber(in(j)), "op", call, stored) })
	}
}

// Without an output for bad records, a state handle passes on the value of a panic unchanged.
func TestFunctionRecoversThePanicOfItsReduction(t *testing.T) {
	type limit struct{}
	var recovered any
	err := runQuietly(t, func(j *stream.Job) {
		discard(adding(readNumbers(j, 2), func(r *state.Registry) numberCheck {
			v := state.ReducingIn(r, "v", func(_, _ int64) int64 { panic(limit{}) })
			return func(n int64) error {
				defer func() { recovered = recover() }()
				return v.Add(n)
			}
		}), "out")

	})
	if err != nil || recovered != (limit{}) {
		t.Errorf("recovered %#v; error %v", recovered, err)
	}
}

func TestFailedAddLeavesAFlatAccumulatorIntact(t *testing.T) {
	sum := agg.ReduceEncoded(func(a, b int64) int64 { return a + b }, codec.JSON[int64]())
	var got, want int64
	requireSetAside(t, `"record":3`, func(j *stream.Job) numbers {
		return adding(readNumbers(j, 6), func(r *state.Registry) numberCheck {
			v := state.AggregatingIn(r, "v", agg.Pair(sum, agg.Sum(numberCheck(rejectSevenths).must)))
			return func(n int64) error {
				added := v.Add(n)
				both, _, err := v.Get()
				got, want = both.First, want+n
				return errors.Join(added, err)
			}
		})
	})
	if got != want {
		t.Errorf("the sum is %d, want %d", got, want)
	}
}

func TestFailedAddChangesNoAggregatingState(t *testing.T) {
	var counted, want int64
	created := false
	requireSetAside(t, `"record":3`, func(j *stream.Job) numbers {
		return adding(readNumbers(j, 6), func(r *state.Registry) numberCheck {
			v := state.AggregatingIn(r, "v", agg.Pair(agg.Count[int64](), agg.Sum(numberCheck(rejectSevenths).must)))
			return func(n int64) error {
				added := v.Add(n)
				both, _, err := v.Get()
				counted, want = both.First, want+1
				return errors.Join(added, err)
			}
		})
	})
	requireSetAside(t, `"record":3`, func(j *stream.Job) numbers {
		return adding(readNumbers(j, 6), func(r *state.Registry) numberCheck {
			v := state.AggregatingIn(r, "v", agg.Sum(numberCheck(rejectSevenths).must))
			return func(n int64) error {
				_, held, err := v.Get()
				created = created || held
				return errors.Join(err, v.Add(n), v.Clear())
			}
		})
	})
	if counted != want || created {
		t.Errorf("counted %d records, want %d; a failed first Add created the state: %t", counted, want, created)
	}
}

func TestFailedAddRenewsNoTTL(t *testing.T) {
	var held bool
	failures := stream.NewTag[stream.Failure[int64]]("failures")
	h := streamtest.New(t, func(in numbers) numbers {
		return stream.Process(oneKey(in), "op", func(r *state.Registry) numberFunction[int64] {
			v := state.AggregatingIn(r, "v", agg.Sum(numberCheck(rejectSevenths).must), state.TTL(time.Minute))
			return forward[int64](func(n int64) (err error) {
				_, held, err = v.Get()
				return errors.Join(err, v.Add(n))
			})
		}, stream.FailuresTo(failures))
	})
	failed := streamtest.Side(h, failures)
	for _, n := range []int64{1, 3, 2} {
		h.Push(n)
		h.AdvanceClock(40 * time.Second)
	}
	if n := len(failed.Take()); n != 1 || held {
		t.Errorf("%d records failed, want 1; the state has outlived its TTL: %t", n, held)
	}
}
