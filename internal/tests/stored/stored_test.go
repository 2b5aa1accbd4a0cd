//go:build long

package stored

import (
	"testing"
	"time"

	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/table"
	"github.com/weirstream/weir/window"
)

// throughWindow returns what the function of a window receives for a record.
func throughWindow[T any](t *testing.T, record T) T {
	h := streamtest.New(t, func(in stream.Stream[T]) stream.Stream[T] {
		return stream.Apply(oneKey(in), "window", window.Tumbling(time.Minute), func(_ int, _ window.Span, all []T, emit func(T)) error {
			emit(all[0])
			return nil
		})
	})
	h.PushAt(time.Unix(1, 0), record)
	h.End()
	return h.Take()[0]
}

// The anonymous struct makes JSON the default codec of an order.
type order struct {
	Total    cents
	Tenant   string `json:"-"` // The job sets it from a header.
	Digest   string
	Shipping struct{ City string }
}

func TestAWindowKeepsAnAmountWithUnmarshalJSON(t *testing.T) {
	if got := throughWindow(t, order{Total: 1999}).Total; got != 1999 {
		t.Errorf("the total is %d, want 1999", got)
	}
}

func TestATableKeepsAnAmountWithUnmarshalJSON(t *testing.T) {
	h := streamtest.New(t, func(in stream.Stream[order]) stream.Stream[table.Change[int, order]] {
		return table.Changes(table.Latest(oneKey(in), "orders"), "changes")
	})
	h.Push(order{Total: 1999}, order{Total: 500})
	if got := h.Take()[1].Old.Total; got != 1999 {
		t.Errorf("the old total is %d, want 1999", got)
	}
}

func TestAJoinKeepsAFieldThatJSONOmits(t *testing.T) {
	h := streamtest.NewConnected(t, func(a, b stream.Stream[order]) stream.Stream[string] {
		return stream.IntervalJoin(stream.Connect(oneKey(a), oneKey(b)), "join", 0, time.Minute,
			func(a, b order) string { return a.Tenant + "/" + b.Tenant })
	})
	h.PushAt(time.Unix(1, 0), order{Tenant: "north"})
	h.PushSecondAt(time.Unix(2, 0), order{Tenant: "south"})
	h.Expect("north/south")
}

func TestAWindowKeepsTheBytesOfAString(t *testing.T) {
	if got := throughWindow(t, order{Digest: "\x9f\x86"}).Digest; got != "\x9f\x86" {
		t.Errorf("the digest is %x, want 9f86", got)
	}
}

func TestAWindowCanReadWhatItHasStored(t *testing.T) {
	type click struct {
		At   epoch
		Page struct{ Path string }
	}
	if got := throughWindow(t, click{At: epoch{time.Unix(5, 0)}}).At.Unix(); got != 5 {
		t.Errorf("the time is %d, want 5", got)
	}
}

func TestAWindowKeepsAStringWithOnlyMarshalText(t *testing.T) {
	type payment struct{ Card maskedCard }
	if got := throughWindow(t, payment{"card-1"}).Card; got != "card-1" {
		t.Errorf("the card is %q, want card-1", got)
	}
}
