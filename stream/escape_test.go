package stream_test

import (
	"errors"
	"slices"
	"strconv"
	"testing"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

// keeping is a codec that keeps its arguments, as a cache does.
type keeping struct {
	codec.Codec[string]
	kept *[]string
}

func (k keeping) Append(dst []byte, s string) ([]byte, error) {
	*k.kept = append(*k.kept, s)
	return k.Codec.Append(dst, s)
}

var textTag = stream.NewTag[string]("text")

// shortStrings passes strings that the compiler puts on the stack unless it knows that they escape.
type shortStrings struct {
	value state.Value[string]
	list  state.List[string]
	pairs state.Map[string, string]
}

func (p *shortStrings) Process(c *stream.Ctx[int, int], v int) error {
	n := strconv.Itoa(v)
	stream.EmitTo(c, textTag, "side"+n)
	_, _, err := p.pairs.Get("get" + n)
	return errors.Join(err, p.pairs.Put("key"+n, "put"+n), p.value.Set("set"+n), p.list.Add("add"+n))
}

func TestValuesOutliveTheCallThatPassesThem(t *testing.T) {
	var kept []string
	keep := keeping{codec.String(), &kept}
	h := streamtest.Process(t, func(int) int { return 0 }, func(r *state.Registry) *shortStrings {
		values := state.Codec[string](keep)
		return &shortStrings{
			state.ValueIn[string](r, "value", values), state.ListIn[string](r, "list", values),
			state.MapIn[string, string](r, "pairs", values, state.KeyCodec[string](keep)),
		}
	})
	side := streamtest.Side(h, textTag)
	h.Push(1, 2, 3)
	side.Expect("side1", "side2", "side3")
	for _, want := range []string{"get2", "key1", "key2", "put1", "put2", "set1", "set2", "add1", "add2"} {
		if !slices.Contains(kept, want) {
			t.Errorf("the codec has kept %q, which lacks %q", kept, want)
		}
	}
}
