//go:build long

package stored

import (
	"testing"

	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

// firstOnly passes the first record of each key. It marks a key with the zero value.
type firstOnly[T any] struct{ seen state.Value[T] }

func (f *firstOnly[T]) Process(ctx *stream.Ctx[string, string], id string) error {
	mark, seen, err := f.seen.Lookup()
	if seen || err != nil {
		return err
	}
	ctx.Emit(id)
	return f.seen.Set(mark)
}

func TestValuesWithoutBytesAreRestored(t *testing.T) {
	t.Run("struct", testZeroValueIsRestored[struct{}])
	t.Run("string", testZeroValueIsRestored[string])
	t.Run("bytes", testZeroValueIsRestored[[]byte])
}

func testZeroValueIsRestored[T any](t *testing.T) {
	for _, backend := range []stream.StateBackend{stream.Heap, stream.LSM} {
		t.Run(string(backend), func(t *testing.T) {
			h := streamtest.Process(t, func(id string) string { return id }, func(r *state.Registry) *firstOnly[T] {
				return &firstOnly[T]{state.ValueIn[T](r, "seen")}
			}, streamtest.Backend(backend))
			h.Push("a", "", "a")
			h.Expect("a", "")
			h.Rescale(2)
			h.Rescale(1)
			h.Push("a", "", "b")
			h.Expect("b")
		})
	}
}
