//go:build long

package stored

import (
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/window"
)

func hourly[T any](t *testing.T, f func(a, b T) T, c codec.Codec[T], opts ...streamtest.Option) *streamtest.Harness[T, T] {
	return streamtest.New(t, func(in stream.Stream[T]) stream.Stream[T] {
		return stream.Aggregate(stream.KeyBy(in, func(T) int { return 0 }), "hourly", window.Tumbling(time.Hour), agg.ReduceEncoded(f, c),
			func(_ int, _ window.Span, v T) T { return v })
	}, opts...)
}

func openWindow(t *testing.T, opts ...streamtest.Option) *streamtest.Snapshot {
	h := hourly(t, keepFirst[original], codecOf[original](), opts...)
	h.PushAt(time.UnixMilli(1), original{Cents: 5000, Refunds: 1})
	return h.Snapshot()
}

func TestReducedRecordKeepsItsValuesWhenFieldsAreReordered(t *testing.T) {
	add := func(a, b reordered) reordered {
		return reordered{Cents: a.Cents + b.Cents, Refunds: a.Refunds + b.Refunds}
	}
	for _, backend := range []stream.StateBackend{stream.Heap, stream.LSM} {
		on := streamtest.Backend(backend)
		h := hourly(t, add, codecOf[reordered](), on).Restore(openWindow(t, on))
		h.PushAt(time.UnixMilli(2), reordered{Cents: 100})
		h.End()
		h.Expect(reordered{Cents: 5100, Refunds: 1})
	}
}

func TestReducedRecordGetsANewField(t *testing.T) {
	h := hourly(t, keepFirst[added], codecOf[added]()).Restore(openWindow(t))
	h.End()
	h.Expect(added{Cents: 5000, Refunds: 1})
}

func TestReducedRecordOfAnotherTypeNeedsAMigration(t *testing.T) {
	type price struct{ Euros int64 }
	stored, h := openWindow(t), hourly(t, keepFirst[price], codecOf[price]())
	if err := h.Try(func() { h.Restore(stored) }); err == nil || !strings.Contains(err.Error(), "codec.Migrate") {
		t.Errorf("got %v, want a refusal that names codec.Migrate", err)
	}
	c, err := codec.Migrate(nil, nil, func(v original) (price, error) { return price{v.Cents / 100}, nil })
	if err != nil {
		t.Fatal(err)
	}
	h = hourly(t, keepFirst[price], c).Restore(stored)
	h.End()
	h.Expect(price{50})
}
