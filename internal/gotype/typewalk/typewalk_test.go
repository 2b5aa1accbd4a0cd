package typewalk_test

import (
	"math/big"
	"reflect"
	"testing"
	"time"
	"unsafe"

	"github.com/weirstream/weir/internal/gotype/typewalk"
)

type tree struct {
	time.Time
	sums     [2]big.Int
	Children map[int8][]*tree `avro:"c"`
}

func TestGraphOfARecursiveType(t *testing.T) {
	root := typewalk.Of(reflect.TypeFor[tree]())
	embedded := root.Fields[0]
	sums := root.Fields[1]
	children := root.Fields[2]
	if !embedded.Anonymous || sums.Offset != unsafe.Offsetof(tree{}.sums) || children.Tag.Get("avro") != "c" {
		t.Errorf("fields: %+v", root.Fields)
	}
	if m := children.Node; m.Elem.Elem.Elem != root || m.Key.Kind != reflect.Int8 || m.Key.HasPointers || !m.HasPointers {
		t.Errorf("map: %+v", m)
	}
	if !root.Methods.Marshal || root.Whole.Text || !embedded.Node.Whole.Text {
		t.Error("a promoted marshaler must be in the method set without describing the whole value")
	}
	if n := sums.Node.Elem; !n.Methods.Marshal || n.ValueMethods.Marshal {
		t.Error("big.Int must have a marshaler with a pointer receiver")
	}
	for n, want := range map[*typewalk.Node]bool{sums.Node.Elem: true, children.Node.Key: false} {
		if got := root.Contains(func(part *typewalk.Node) bool { return part == n }); got != want {
			t.Errorf("Contains(%v) = %t", n.Type, got)
		}
	}
}
