package avroplan_test

import (
	"reflect"
	"testing"

	"github.com/weirstream/weir/codec"
)

type lists struct {
	Names  []string
	Counts map[string]int64
}

// atDepth calls fn with n more frames on the stack.
//
//go:noinline
func atDepth(n int, fn func()) {
	if n == 0 {
		fn()
		return
	}
	atDepth(n-1, fn)
}

// The value is on the stack, which moves when it grows. The depths make it grow inside every call
// that the plan makes.
func TestStackMovesDuringACall(t *testing.T) {
	c, err := codec.Avro[lists]()
	if err != nil {
		t.Fatal(err)
	}
	moveStack(t, c)
	moveStack(t, codec.JSON[lists]())
}

func moveStack(t *testing.T, c codec.Codec[lists]) {
	want := lists{[]string{"a", "b"}, map[string]int64{"c": 1}}
	data, err := c.Append(nil, want)
	if err != nil {
		t.Fatal(err)
	}
	for depth := range 2000 {
		done := make(chan error)
		var got lists
		var encoded []byte
		go atDepth(depth, func() {
			var err error
			got, err = c.Decode(data)
			done <- err
		})
		go atDepth(depth, func() {
			var err error
			encoded, err = c.Append(nil, want)
			done <- err
		})
		if err1, err2 := <-done, <-done; err1 != nil || err2 != nil || !reflect.DeepEqual(got, want) || string(encoded) != string(data) {
			t.Fatalf("at depth %d: decoded %v and encoded %q: %v, %v", depth, got, encoded, err1, err2)
		}
	}
}
