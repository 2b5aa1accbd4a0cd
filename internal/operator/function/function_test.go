package function_test

import (
	"errors"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

type numbers = stream.Stream[int64]

func TestFunctionsWithoutStateKeepTheTimeOfTheirRecord(t *testing.T) {
	h := streamtest.New(t, func(in numbers) numbers {
		odd := stream.Filter(in, func(n int64) bool { return n%2 == 1 })
		tens := stream.Map(odd, func(n int64) int64 { return 10 * n })
		return stream.FlatMap(tens, func(n int64, emit func(int64)) {
			emit(n)
			emit(n + 1)
		})
	}, streamtest.Timestamps(time.UnixMilli))
	h.Push(1, 2, 3)
	got, want := h.TakeRecords(), []int64{10, 11, 30, 31}
	if len(got) != len(want) {
		t.Fatalf("got %v, want %v", got, want)
	}
	for i, n := range want {
		if got[i].Value != n || got[i].Time.UnixMilli() != n/10 {
			t.Errorf("got %v, want %d at %d ms", got[i], n, n/10)
		}
	}
}

var errNegative = errors.New("the number is negative")

// reminder emits the latest number of a key when event time reaches any of the key's numbers.
type reminder struct {
	latest state.Value[int64]
	timers state.Timers
}

func (r *reminder) Process(_ *stream.Ctx[int64, int64], n int64) error {
	if n < 0 {
		return errNegative
	}
	return errors.Join(r.latest.Set(n), r.timers.SetMillis(n))
}

func (r *reminder) OnTimer(ctx *stream.Ctx[int64, int64], _ time.Time) error {
	n, err := r.latest.Get()
	ctx.Emit(n)
	return err
}

func remind(in numbers) numbers {
	byLastDigit := stream.KeyBy(in, func(n int64) int64 { return n % 10 })
	return stream.Process(byLastDigit, "remind", func(r *state.Registry) *reminder {
		return &reminder{state.ValueIn[int64](r, "latest"), state.EventTimers(r)}
	})
}

func TestTimerSeesTheStateOfItsKeyAfterARescale(t *testing.T) {
	h := streamtest.New(t, remind, streamtest.Timestamps(time.UnixMilli))
	h.Push(11, 31, 22)
	h.Rescale(3)
	h.Watermark(time.UnixMilli(21))
	h.Expect(31)
	h.Watermark(time.UnixMilli(22))
	h.Expect(22)
}

func TestErrorOfAFunctionNamesOperatorAndKey(t *testing.T) {
	h := streamtest.New(t, remind, streamtest.Timestamps(time.UnixMilli))
	err := h.Try(func() { h.Push(-17) })
	expect.ErrorIs(t, err, errNegative)
	expect.Error(t, err, `"remind"`, "key -7")
}
