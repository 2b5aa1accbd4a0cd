//go:build long

package reports

import (
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/pattern"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

func oneKey(s numbers) stream.Keyed[int64, int64] {
	return stream.KeyBy(s, func(int64) int64 { return 1 })
}

// faultyCodec runs a check when it encodes or decodes a number.
type faultyCodec struct{ encode, decode numberCheck }

func (faultyCodec) Format() codec.Format { return codec.Format{ID: "faulty", Version: 1} }

func (c faultyCodec) Append(dst []byte, n int64) ([]byte, error) {
	return append(dst, byte(n)), c.encode(n)
}
func (c faultyCodec) Decode(src []byte) (int64, error) { return c.decode.must(int64(src[0])), nil }

func TestBadRecordLeavesNoTraceInState(t *testing.T) {
	bad := numberCheck(rejectSevenths)
	divert := stream.FailuresTo(failedNumbers)
	hour := window.Tumbling(time.Hour)
	requireOutput(t, []int64{-3, 4}, func(j *stream.Job) numbers {
		return stream.Aggregate(oneKey(readNumbers(j, 5)), "op", hour, agg.TopFunc(1, func(a, b int64) int { return int(bad.must(a) - bad.must(b)) }),
			func(_ int64, _ window.Span, top []int64) int64 { return top[0] }, divert)
	})
	requireOutput(t, []int64{-3, 1, 2, 4}, func(j *stream.Job) numbers {
		return stream.Match(oneKey(readNumbers(j, 5)), "op", pattern.Begin("a", bad.holds).FollowedBy("b", pattern.Any),
			func(_ int64, m pattern.Match[int64]) int64 { return m.First("b") }, divert)
	})
	requireOutput(t, []int64{-3, 1, 2, 4}, func(j *stream.Job) numbers {
		p := pattern.Begin("a", pattern.Any[int64]).Next("b", pattern.Any).
			BreakTies(func(a, b int64) int { return int(bad.must(a) - bad.must(b)) })
		second := func(_ int64, m pattern.Match[int64]) int64 { return m.First("b") }
		return stream.Match(oneKey(readNumbers(j, 5)), "op", p, second, divert)
	})
	for _, name := range []string{"Match", "IntervalJoin", "TemporalJoin", "LatestJoin", "WindowJoin"} {
		want := []int64{-3, -3, 0, 1, 2, 4} // A join receives the record on both inputs.
		if name == "Match" {
			want = want[1:]
		}
		requireOutput(t, want, func(j *stream.Job) numbers {
			return failingOperators[name](readNumbers(j, 5), rejectPoison, divert, stream.RecordCodec[int64](faultyCodec{bad, rejectPoison}))
		})
	}
}

func TestFailedWindowIsDivertedUnchanged(t *testing.T) {
	divert, hour := stream.FailuresTo(failedNumbers), window.Tumbling(time.Hour)
	requireOutput(t, []int64{-2, -1, 0}, func(j *stream.Job) numbers {
		return stream.Apply(oneKey(readNumbers(j, 3)), "op", hour, func(_ int64, _ window.Span, all []int64, _ func(int64)) error {
			clear(all)
			return errBad
		}, divert)
	})
	requireOutput(t, []int64{-1, -1, 0, 0}, func(j *stream.Job) numbers {
		return stream.CoGroup(twice(readNumbers(j, 2)), "op", hour, func(_ int64, _ window.Span, a, _ []int64, _ func(int64)) error {
			clear(a)
			panic(errBad)
		}, divert)
	})
}

func TestUnreadableStateIsNeitherRecoveredNorDiverted(t *testing.T) {
	for want, c := range map[string]faultyCodec{
		"bad number":                 {rejectPoison, rejectSevenths},
		codec.ErrUnavailable.Error(): {func(int64) error { return codec.ErrUnavailable }, rejectPoison},
	} {
		requireHeadline(t, runQuietly(t, func(j *stream.Job) {
			discard(stream.SideOutput(stream.Process(oneKey(readNumbers(j, 9)), "op", func(r *state.Registry) numberFunction[int64] {
				last := state.ValueIn[int64](r, "last", state.Codec[int64](c))
				return recovering(func(_ *numberCtx, n int64) error {
					_, _ = last.Get()
					return last.Set(n)
				})
			}, stream.FailuresTo(failedNumbers)), failedNumbers), "out")

		}), want)
	}
}

func TestPositionSurvivesFiltersAndFlatMaps(t *testing.T) {
	requireHeadline(t, runQuietly(t, func(j *stream.Job) {
		s := stream.FlatMap(stream.Filter(readNumbers(j, 5000), func(n int64) bool { return n%3 != 0 }), func(n int64, emit func(int64)) {
			for range n % 11 {
				emit(n)
			}
		})
		discard(failingOperators["KeyBy"](s, rejectPoison), "out")
	}), "index 3217")
}

func TestReduceDivertsNoGoodRecord(t *testing.T) {
	divert := stream.FailuresTo(failedNumbers)
	requireOutput(t, upTo(3), func(j *stream.Job) numbers {
		return stream.Reduce(oneKey(readNumbers(j, 3)), "op", func(a, b int64) int64 { return b / (b - a) }, divert)
	})
	requireHeadline(t, runQuietly(t, func(j *stream.Job) {
		discard(withFailures(stream.Reduce(oneKey(readNumbers(j, 9)), "op", func(a, b int64) int64 { return max(numberCheck(rejectSevenths).must(a), b) }, divert), errBad), "out")
	}), "also fails on the stored value")
}

func TestLatestJoinDivertsNoRecordThatItDoesNotStore(t *testing.T) {
	requireOutput(t, upTo(5), func(j *stream.Job) numbers {
		return stream.LeftLatestJoin(twice(readNumbers(j, 5)), "op", time.Hour, func(a int64, _ *int64) int64 { return a }, stream.FailuresTo(failedNumbers),
			stream.DeleteWhen(func(n int64) bool { return n == 3 }), stream.RecordCodec[int64](faultyCodec{rejectSevenths, rejectPoison}))
	})
}

func TestUnreadableAccumulatorIsNeitherRecoveredNorDiverted(t *testing.T) {
	for _, reads := range []bool{false, true} {
		requireHeadline(t, runQuietly(t, func(j *stream.Job) {
			discard(stream.SideOutput(stream.Process(oneKey(readNumbers(j, 9)), "op", func(r *state.Registry) numberFunction[int64] {
				last := state.AggregatingIn(r, "last", agg.ReduceEncoded(func(_, b int64) int64 { return b }, faultyCodec{rejectPoison, rejectSevenths}))
				return recovering(func(_ *numberCtx, n int64) error {
					if reads {
						_, _, _ = last.Get()
					}
					return last.Add(n)
				})
			}, stream.FailuresTo(failedNumbers)), failedNumbers), "out")

		}), "bad number")
	}
}
