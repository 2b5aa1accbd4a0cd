//go:build long

package reports

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// withFailures adds the negatives of the records that the producer of s has diverted with cause.
func withFailures(s numbers, cause error) numbers {
	return stream.Union(s, stream.TryMap(stream.SideOutput(s, failedNumbers), func(f stream.Failure[int64]) (int64, error) {
		if !errors.Is(f.Err, cause) {
			return 0, f.Err
		}
		return -f.Record, nil
	}))
}

// requireSeventhsDiverted runs a job on 2,500 records with a crash. Each record must be either in the
// output or diverted, once.
func requireSeventhsDiverted(t *testing.T, cause error, build func(*stream.Job) numbers) {
	t.Helper()
	got := streamtest.Run(t, func(j *stream.Job) numbers { return withFailures(build(j), cause) },
		streamtest.Parallelism(2), streamtest.CheckpointEvery(600), streamtest.AtRecord(1500))
	want := upTo(2500)
	for n := 3; n < len(want); n += 7 {
		want[n] = -want[n]
	}
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		t.Errorf("got %d records, want %d; they begin with %v", len(got), len(want), got[:min(len(got), 10)])
	}
}

func TestFailuresTo(t *testing.T) {
	for name, operator := range failingOperators {
		t.Run(name, func(t *testing.T) {
			requireSeventhsDiverted(t, errBad, func(j *stream.Job) numbers {
				return operator(readNumbers(j, 2500), rejectSevenths, stream.FailuresTo(failedNumbers))
			})
		})
	}
}

func TestFailuresOfTimestamps(t *testing.T) {
	panics := watermark.Monotonous(func(n int64) time.Time { return timeOfNumber(numberCheck(rejectSevenths).must(n)) })
	for cause, strategy := range map[error]watermark.Strategy[int64]{errBad: panics, window.ErrNoTimestamp: withoutTime(rejectSevenths)} {
		requireSeventhsDiverted(t, cause, func(j *stream.Job) numbers {
			return stream.FromWith(j, "in", datagen.FromSlice(upTo(2500)), []stream.Option{stream.FailuresTo(failedNumbers)}, strategy)
		})
	}
	for _, name := range []string{"Aggregate", "SessionBy", "Match"} {
		requireSeventhsDiverted(t, window.ErrNoTimestamp, func(j *stream.Job) numbers {
			return failingOperators[name](stream.FromSlice(j, "in", upTo(2500), withoutTime(rejectSevenths)), rejectPoison, stream.FailuresTo(failedNumbers))
		})
	}
}

func requireOutput(t *testing.T, want []int64, build func(*stream.Job) numbers) {
	t.Helper()
	got := streamtest.Run(t, func(j *stream.Job) numbers { return withFailures(build(j), errBad) }, streamtest.Parallelism(1))
	slices.Sort(got)
	if !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestDivertedRecordIsInNoPartOfAnAggregate(t *testing.T) {
	requireOutput(t, []int64{-3, 4}, func(j *stream.Job) numbers {
		return stream.AggregateAll(readNumbers(j, 5), "op", window.Tumbling(time.Hour), agg.Pair(agg.Count[int64](), agg.Sum(numberCheck(rejectSevenths).must)),
			func(_ window.Span, r agg.Both[int64, int64]) int64 { return r.First }, stream.FailuresTo(failedNumbers))
	})
}

func TestEmitsAndStateBeforeAFailureStay(t *testing.T) {
	requireOutput(t, []int64{-3, 1, 2, 3, 4, 5}, func(j *stream.Job) numbers {
		return stream.Process(stream.KeyBy(readNumbers(j, 5), func(int64) int64 { return 0 }), "op", func(r *state.Registry) numberFunction[int64] {
			calls := state.ValueIn[int64](r, "calls")
			return func(c *numberCtx, n int64) error {
				before, err := calls.Get()
				c.Emit(before + 1)
				return errors.Join(err, calls.Set(before+1), rejectSevenths(n))
			}
		}, stream.FailuresTo(failedNumbers))
	})
}

func TestFunctionCanEmitToTheFailureTag(t *testing.T) {
	requireOutput(t, []int64{-1, 0}, func(j *stream.Job) numbers {
		return stream.Process(byNumber(readNumbers(j, 2)), "op", numberFunction[int64](func(c *numberCtx, n int64) error {
			stream.EmitTo(c, failedNumbers, stream.Failure[int64]{Record: n, Err: errBad})
			return nil
		}).construct, stream.FailuresTo(failedNumbers))
	})
}

// visitor emits its keys for each good broadcast record, and panics inside EachKey for a bad one.
type visitor struct{ seen state.Value[bool] }

func (v *visitor) Process(*numberCtx, int64) error { return v.seen.Set(true) }

func (v *visitor) ProcessBroadcast(c *numberCtx, n int64) error {
	if _, err := v.seen.Get(); !errors.Is(err, state.ErrNoKey) {
		return errors.New("a key is still current")
	}
	return c.EachKey(func(key int64) error { c.Emit(key + numberCheck(rejectSevenths).must(n)); return nil })
}

func TestPanicInsideEachKey(t *testing.T) {
	h := streamtest.NewConnected(t, func(a, b numbers) numbers {
		return withFailures(stream.KeyedBroadcastProcess(stream.Connect(byNumber(a), stream.Broadcast(b)), "op",
			func(r *state.Registry) *visitor { return &visitor{state.ValueIn[bool](r, "seen")} }, stream.FailuresTo(failedNumbers)), errBad)
	})
	h.Push(100)
	h.PushSecond(3, 4)
	if got := slices.Sorted(slices.Values(h.Take())); !slices.Equal(got, []int64{-3, 104}) {
		t.Errorf("got %v", got)
	}
}

func TestOnlyOwnFailuresAreDiverted(t *testing.T) {
	divert := stream.FailuresTo(failedNumbers)
	for want, build := range map[string]func(numbers) numbers{
		`operator "later"`: func(s numbers) numbers {
			s = failingOperators["FlatMap"](s, func(int64) error { return nil }, divert)
			discard(stream.Map(s, numberCheck(rejectPoison).must, stream.ID("later")), "out")
			return s
		},
		"the database is gone": func(s numbers) numbers {
			return failingOperators["TryMap"](s, func(int64) error { return connector.Fatal(errors.New("the database is gone")) }, divert)
		},
		"make it deterministic": func(s numbers) numbers {
			calls := 0
			return failingOperators["KeyBy"](s, func(n int64) error {
				if n == poison {
					calls++
					if calls == 1 {
						return errBad
					}
				}
				return nil
			}, divert)
		},
	} {
		diverted := collect.New[stream.Failure[int64]]()
		requireHeadline(t, runQuietly(t, func(j *stream.Job) {
			stream.To(stream.SideOutput(build(readNumbers(j, 5000)), failedNumbers), "diverted", diverted)
		}), want)
		if diverted.Len() > 0 {
			t.Errorf("%s: %v is diverted", want, diverted.Values()[0])
		}
	}
}

func TestFailureWithoutAConsumerFailsTheJob(t *testing.T) {
	for _, name := range []string{"Map", "KeyBy"} {
		requireHeadline(t, runQuietly(t, func(j *stream.Job) {
			s := failingOperators[name](readNumbers(j, 5000), rejectPoison, stream.FailuresTo(failedNumbers))
			stream.SideOutput(s, failedNumbers)
			discard(s, "out")
		}), "bad number")
	}
}

func TestLimit(t *testing.T) {
	divertAll := func(n int64, opts ...stream.Option) error {
		return runQuietly(t, func(j *stream.Job) {
			opts = append(opts, stream.ID("op"), stream.Parallelism(2), stream.FailuresTo(failedNumbers))
			discard(withFailures(failingOperators["TryMap"](readNumbers(j, n), func(int64) error { return errBad }, opts...), errBad), "out")
		})
	}
	if err := errors.Join(divertAll(1000), divertAll(5000, stream.MaxBadRecordsPerHour(-1))); err != nil {
		t.Error(err)
	}
	requireHeadline(t, divertAll(5000, stream.MaxBadRecordsPerHour(4999)), "more than 4999")
	err := divertAll(1001)
	requireHeadline(t, err, "more than 1000 bad records", "bad-records.op.max-per-hour", "bad number")
	if !errors.Is(err, connector.ErrFatal) {
		t.Errorf("the job would restart after %v", err)
	}
}

func TestBuildErrors(t *testing.T) {
	divert := stream.FailuresTo(failedNumbers)
	for want, build := range map[string]func(numbers){
		"does not receive":         func(s numbers) { stream.Map(s, same, stream.FailuresTo(stream.NewTag[stream.Failure[string]]("f"))) },
		"given twice":              func(s numbers) { stream.Map(s, same, divert, divert) },
		"does not apply to a sink": func(s numbers) { stream.Print(s, "", divert) },
		"must be positive":         func(s numbers) { stream.Map(s, same, stream.MaxBadRecordsPerHour(0)) },
		"used with two types":      func(s numbers) { stream.SideOutput(stream.Map(s, same, divert), stream.NewTag[int64]("failures")) },
	} {
		j := stream.NewJob("test")
		build(readNumbers(j, 1))
		_, err := j.Build()
		requireHeadline(t, err, want, "badrecords_divert_test.go")
	}
}
