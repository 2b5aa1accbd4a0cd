package stream_test

import (
	"strings"
	"testing"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

type halfPointer struct{}

func (halfPointer) Process(*stream.Ctx[stream.NoKey, int], int) error { return nil }
func (*halfPointer) Close() error                                     { return nil }

// A hook with a pointer receiver is not in the method set of the value, so it would never be
// called.
func TestHookOfPointerToValue(t *testing.T) {
	build := func(process func(stream.Stream[int]) stream.Stream[int]) error {
		j := stream.NewJob("hooks")
		stream.To(process(stream.FromSlice(j, "numbers", []int{1})), "out", connector.Discard[int]())
		_, err := j.Build()
		return err
	}
	err := build(func(s stream.Stream[int]) stream.Stream[int] {
		return stream.ProcessUnkeyed(s, "half", func(*state.Registry) halfPointer { return halfPointer{} })
	})
	if err == nil || !strings.Contains(err.Error(), "method Close has the name of a hook and the receiver *stream_test.halfPointer") {
		t.Errorf("a value: %v", err)
	}
	err = build(func(s stream.Stream[int]) stream.Stream[int] {
		return stream.ProcessUnkeyed(s, "half", func(*state.Registry) *halfPointer { return &halfPointer{} })
	})
	if err != nil {
		t.Errorf("a pointer: %v", err)
	}
}
