//go:build long

package windows_test

import (
	"testing"

	"github.com/weirstream/weir/internal/testutil/windowtest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

// pointing has an accumulator with a string, and a result that points at the accumulator.
type pointing struct{}

func (pointing) Init(*rec)                    {}
func (pointing) Add(acc *rec, r rec) error    { *acc = r; return nil }
func (pointing) Merge(acc, other *rec) error  { *acc = *other; return nil }
func (pointing) Result(acc *rec) (*rec, bool) { return acc, true }
func (pointing) Kind() string                 { return "pointing" }

func TestResultMayPointAtADecodedAccumulator(t *testing.T) {
	var kept []*rec
	keep := func(_ string, _ window.Span, r *rec) string {
		kept = append(kept, r)
		return r.Key
	}
	h := newRig(t, func(in stream.Stream[rec], id string, w window.Assigner, _ ...stream.Option) stream.Stream[string] {
		return stream.Aggregate(stream.KeyBy(in, windowtest.KeyOf), id, w, pointing{}, keep)
	}, window.Tumbling(10*ms))
	h.push(1, 0)
	h.push(2, 10)
	h.End()
	h.Expect("k", "k")
	if kept[0].ID != 1 || kept[1].ID != 2 {
		t.Errorf("the results have become %v and %v", kept[0], kept[1])
	}
}
