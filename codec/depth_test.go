package codec_test

import (
	"bytes"
	"reflect"
	"testing"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/encoding/avrotype"
	"github.com/weirstream/weir/internal/testutil/expect"
)

type revision struct{ Previous *revision }

type folder struct{ Folders []folder }

type section struct{ Sections map[string]section }

func TestAvroNamesItsLimitOfDepth(t *testing.T) {
	checkDepth(t, 1, revision{}, func(r revision) revision { return revision{&r} })
	checkDepth(t, 2, folder{[]folder{}}, func(f folder) folder { return folder{[]folder{f}} })
	checkDepth(t, 2, section{map[string]section{}}, func(s section) section { return section{map[string]section{"": s}} })

	c, err := codec.For[revision]()
	expect.NoError(t, err)
	const null, link = 0, 2 // the branches of the union
	_, err = c.Decode(append(bytes.Repeat([]byte{link}, avrotype.MaxDepth), null))
	expect.Error(t, err, "more than 1000 levels")
}

// checkDepth requires that the deepest value that is encoded can be decoded, and that one more link is refused. Each
// link has the given number of levels.
func checkDepth[T any](t *testing.T, levels int, v T, link func(T) T) {
	t.Helper()
	c, err := codec.For[T]()
	expect.NoError(t, err)
	for range avrotype.MaxDepth/levels - 1 {
		v = link(v)
	}
	encoded, err := c.Append(nil, v)
	expect.NoError(t, err)
	decoded, err := c.Decode(encoded)
	expect.NoError(t, err)
	if !reflect.DeepEqual(decoded, v) {
		t.Errorf("the deepest %T has changed", v)
	}
	_, err = c.Append(nil, link(v))
	expect.Error(t, err, "more than 1000 levels", "in one slice")
}
