//go:build long

package stream_test

import (
	"fmt"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/codec/protobuf"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/window"
)

func wantTiesByText[T any](t *testing.T, c codec.Codec[T], build func(string) T, text func(T) string) {
	t.Helper()
	h := streamtest.New(t, func(in stream.Stream[string]) stream.Stream[string] {
		keyed := stream.KeyBy(stream.Map(in, build), func(T) int { return 0 })
		return stream.RunningTop(keyed, "top", 1, func(T) int { return 1 }, func(_ int, top []T) string { return text(top[0]) }, stream.RecordCodec(c))
	})
	h.Push("b", "c", "a", "d")
	h.Expect("b", "a")
}

func TestTiesOfProtobufMessagesDoNotDependOnArrival(t *testing.T) {
	wantTiesByText(t, protobuf.For(&wrapperspb.StringValue{}), wrapperspb.String, (*wrapperspb.StringValue).GetValue)
}

func TestTiesIgnoreAFieldThatTheCodecOmits(t *testing.T) {
	type word struct {
		Length int `json:"-"`
		Text   string
	}
	wantTiesByText(t, codec.JSON[word](), func(s string) word { return word{len(s), s} }, func(w word) string { return w.Text })
}

func TestOrderOfTheRecordsOfSlidingWindows(t *testing.T) {
	type ownTrigger struct{ window.Trigger }
	for want, trigger := range map[string]window.Trigger{
		"[second third first]": window.EventTimeTrigger(),
		"[first second third]": ownTrigger{window.EventTimeTrigger()},
	} {
		h := streamtest.New(t, func(in stream.Stream[string]) stream.Stream[string] {
			keyed := stream.KeyBy(in, func(string) int { return 0 })
			return stream.Apply(keyed, "window", window.Sliding(2*time.Second, time.Second), func(_ int, _ window.Span, all []string, emit func(string)) error {
				emit(fmt.Sprint(all))
				return nil
			}, stream.Trigger(trigger))
		})
		h.PushAt(time.UnixMilli(2000), "first")
		h.PushAt(time.UnixMilli(1900), "second")
		h.PushAt(time.UnixMilli(1100), "third")
		h.End()
		h.Expect("[second third]", want, "[first]")
	}
}
