//go:build long

package stored

import (
	"testing"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

// unsized declares a varying size as -1 instead of 0.
type unsized struct{ codec.Codec[string] }

func (unsized) Format() codec.Format { return codec.Format{ID: "unsized", Version: 1, Size: -1} }

// wordRepeater emits each word as often as it has occurred, followed by the previous word.
type wordRepeater struct {
	words state.Map[string, string]
	last  state.Value[string]
}

func (f *wordRepeater) Process(ctx *stream.Ctx[int, string], word string) error {
	last, err := f.last.Get()
	if err != nil {
		return err
	}
	return f.words.Update(word, func(all *string, _ bool) error {
		*all += word
		ctx.Emit(*all + " " + last)
		return f.last.Set(word)
	})
}

func TestCodecsWithNegativeSizeAreRestored(t *testing.T) {
	var c codec.Codec[string] = unsized{codec.JSON[string]()}
	for _, backend := range []stream.StateBackend{stream.Heap, stream.LSM} {
		h := streamtest.Process(t, func(string) int { return 0 }, func(r *state.Registry) *wordRepeater {
			return &wordRepeater{state.MapIn[string, string](r, "words", state.KeyCodec(c), state.Codec(c)), state.ValueIn[string](r, "last", state.Codec(c))}
		}, streamtest.Backend(backend))
		h.Push("a", "b")
		h.Rescale(2)
		h.Push("a")
		h.Expect("a ", "b a", "aa b")
	}
}
