package heap

import (
	"errors"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/state/cell"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/state"
)

func TestPeekChangesNothing(t *testing.T) {
	var cur entry.Cursor
	var now int64
	r, pool := (*state.Registry)(cell.NewRegistry("op").Bind(&cur)), memory.NewPool(0)
	defer pool.Close()
	text := state.ValueIn[string](r, "text", state.TTL(10*time.Millisecond, state.OnReadAndWrite))
	empty := state.ValueIn[string](r, "empty")
	s, err := New[int64](Options{
		Operator: "op", Fields: (*cell.Registry)(r).Fields(), Cursor: &cur, MaxParallelism: 1, Range: whole(1), Pool: pool, Incremental: true,
		Clock: func() int64 { return now },
	})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	s.Bind([]int64{1}, []uint32{1})
	s.Seek(0)
	meta := s.core.seqOf(cur.P)
	if err := errors.Join(text.Set("a"), empty.Set("")); err != nil {
		t.Fatal(err)
	}
	s.Release()
	s.Freeze().Release()
	before := *meta
	refusal := errors.New("refused")
	if pieces, err := s.Peek(1, 1, 0, func(int) error { return refusal }); pieces != nil || !errors.Is(err, refusal) {
		t.Errorf("a value that is not admitted gives %q, %v", pieces, err)
	}
	for _, c := range []struct {
		now, key int64
		field    int
		want     any
	}{{9, 1, 0, "a"}, {9, 2, 0, nil}, {11, 1, 0, nil}, {11, 1, 1, ""}} {
		now = c.now
		var got any
		pieces, err := s.Peek(c.key, uint32(c.key), c.field, func(int) error { return nil })
		if len(pieces) > 0 {
			got, err = (*cell.Registry)(r).Fields()[c.field].Decode(pieces)
		}
		if got != c.want || err != nil || s.Len() != 1 || *meta != before {
			t.Errorf("%+v: got %v, %v; the store has %d keys, and the metadata went from %v to %v", c, got, err, s.Len(), before, *meta)
		}
	}
}
