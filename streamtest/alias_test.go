//go:build long

package streamtest_test

import (
	"testing"
	"time"

	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/window"
)

// concatenation is an aggregator whose result is its accumulator.
type concatenation struct{}

func (concatenation) Init(*[]byte)                      {}
func (concatenation) Add(acc *[]byte, in string) error  { *acc = append(*acc, in...); return nil }
func (concatenation) Merge(acc, other *[]byte) error    { *acc = append(*acc, *other...); return nil }
func (concatenation) Result(acc *[]byte) ([]byte, bool) { return *acc, true }
func (concatenation) Kind() string                      { return "concatenation" }

func TestWindowResultOutlivesItsAccumulator(t *testing.T) {
	t.Parallel()
	h := streamtest.New(t, func(in stream.Stream[string]) stream.Stream[[]byte] {
		return stream.Aggregate(stream.KeyBy(in, func(string) int { return 0 }), "concat", window.Sliding(2*time.Second, time.Second),
			concatenation{}, func(_ int, _ window.Span, b []byte) []byte { return b })
	})
	for i, s := range []string{"a", "b", "c"} {
		h.PushAt(time.Unix(int64(i), 0), s)
		h.Watermark(time.Unix(int64(i), 0))
	}
	h.End()
	h.Expect([]byte("a"), []byte("ab"), []byte("bc"), []byte("c"))
}
