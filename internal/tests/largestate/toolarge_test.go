//go:build long && linux && !race

package largestate

import (
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/untouched"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

// becomes is an aggregator whose accumulator becomes these bytes with its first record.
type becomes []byte

func (becomes) Init(*[]byte)                     {}
func (b becomes) Add(acc *[]byte, _ int64) error { *acc = b; return nil }
func (becomes) Merge(acc, other *[]byte) error   { *acc = append(*acc, *other...); return nil }
func (becomes) Result(acc *[]byte) (int, bool)   { return len(*acc), true }
func (becomes) Kind() string                     { return "becomes" }

type process func() error

func (p process) Process(*stream.Ctx[int64, int], int64) error { return p() }

// Each limit is checked before the bytes are copied, so the test needs little memory.
func TestStateBeyondItsLimitFailsTheJob(t *testing.T) {
	huge := untouched.Bytes(t, 32<<30)
	over32Bits := becomes(huge[:len(huge)/8])
	type input = stream.Keyed[int64, int64]
	inWindows := func(w window.Assigner) func(input) stream.Stream[int] {
		return func(in input) stream.Stream[int] {
			return stream.Aggregate(in, "op", w, over32Bits, func(_ int64, _ window.Span, n int) int { return n })
		}
	}
	const accumulator = "the accumulator of one key and window takes 4294967296 bytes, and the limit is 4294967295"
	for name, c := range map[string]struct {
		operator func(input) stream.Stream[int]
		want     string
	}{
		"slices":  {inWindows(window.Sliding(2*time.Hour, time.Hour, window.ProcessingTime())), accumulator},
		"general": {inWindows(window.Count(2)), accumulator},
		"value": {func(in input) stream.Stream[int] {
			return stream.Process(in, "op", func(r *state.Registry) process {
				v := state.ValueIn[[]byte](r, "blob")
				return func() error { return v.Set(huge) }
			})
		}, `a value of state "blob" takes 34359738368 bytes, and the limit is 34359738360; split the state`},
		"part of an accumulator": {func(in input) stream.Stream[int] {
			return stream.Process(in, "op", func(r *state.Registry) process {
				a := state.AggregatingIn(r, "pair", agg.Pair(over32Bits, over32Bits))
				return func() error { return a.Add(1) }
			})
		}, "a part of an accumulator takes 4294967296 bytes"},
	} {
		t.Run(name, func(t *testing.T) {
			err := runner.Run(t.Context(), "job", func(j *stream.Job) {
				in := stream.KeyBy(stream.FromSlice(j, "in", []int64{1}), func(n int64) int64 { return n })
				stream.To(c.operator(in), "out", collect.New[int]())
			}, runner.WithParallelism(1))
			expect.Error(t, err, c.want)
			if text := err.Error(); strings.Count(text, `operator "op"`) != 1 || strings.Contains(text, "goroutine") {
				t.Errorf("the error must name the operator once, and have no stack trace: %v", err)
			}
		})
	}
}
