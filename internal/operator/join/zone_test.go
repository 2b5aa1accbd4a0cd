//go:build long

package join_test

import (
	"testing"
	"time"
	_ "time/tzdata"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

// storing returns a harness that buffers records of type T, and describes each when the input ends.
func storing[T any](t *testing.T, describe func(T) string, opts ...streamtest.Option) *streamtest.ConnectedHarness[T, T, string] {
	key := func(T) int64 { return 1 }
	return streamtest.NewConnected(t, func(a, b stream.Stream[T]) stream.Stream[string] {
		return stream.LeftIntervalJoin(stream.Connect(stream.KeyBy(a, key), stream.KeyBy(b, key)), "join", 0, ms, func(v T, _ *T) string { return describe(v) })
	}, opts...)
}

func TestAddedZonedTimeKeepsItsZoneInState(t *testing.T) {
	type before struct{ ID string }
	type after struct {
		ID  string
		Due codec.ZonedTime
	}
	berlin, err := time.LoadLocation("Europe/Berlin")
	check(t, err)
	noon := time.Date(2026, 3, 28, 12, 0, 0, 0, berlin)
	old := storing(t, func(before) string { return "" })
	old.PushAt(at(1), before{"old"})
	h := storing(t, func(v after) string { return v.Due.Time.AddDate(0, 0, 1).Format(time.RFC3339) }, streamtest.From(old.Snapshot()))
	h.PushAt(at(2), after{Due: codec.ZonedTime{Time: noon}})
	h.Rescale(2)
	h.End()
	h.Expect("0001-01-02T00:00:00Z", "2026-03-29T12:00:00+02:00")
}
