//go:build long

package remote_test

import (
	"context"
	"fmt"
	"testing"

	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// orderCheck fails on a record that is older than the previous one of its key.
type orderCheck struct{ newest state.Value[int64] }

func newOrderCheck(r *state.Registry) *orderCheck {
	return &orderCheck{state.ValueIn[int64](r, "newest")}
}

func (c *orderCheck) Process(ctx *stream.Ctx[int64, record], r record) error {
	newest, err := c.newest.Get()
	if err != nil {
		return err
	}
	if r.Index < newest {
		return fmt.Errorf("the record of %d follows that of %d", r.Index, newest)
	}
	ctx.Emit(r)
	return c.newest.Set(r.Index)
}

func TestScalingAVertexKeepsTheOrderOfAKey(t *testing.T) {
	for _, c := range []struct {
		union    bool
		byVertex []int
	}{{false, []int{1, 3, 2}}, {true, []int{1, 2, 3, 2}}, {true, []int{1, 3, 2, 2}}} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			f, in := newFixture(t), newFeed(3000).release(3000)
			in.splits, f.byStage, f.job.ShareVertices = 1, c.byVertex, new(false)
			f.build(func(j *stream.Job) stream.Stream[record] {
				s := read(j, "in", in)
				if c.union {
					s = stream.Union(s, read(j, "other", newFeed(0)))
				}
				called := stream.AsyncMap(s, "call", func(_ context.Context, r record) (record, error) { return r, nil })
				return count(stream.Process(stream.KeyBy(called, record.key), "check", newOrderCheck))
			})
			f.start().finish()
			f.wantRows(counts, countsOf(in.end))
		})
	}
}
