package operator

import (
	"fmt"
	"reflect"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/health"
	"github.com/weirstream/weir/internal/base/humanize"
	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// Late handles the late records of one input.
type Late struct {
	// Drops is nil if the records go to a side output with a consumer.
	Drops *health.Drops
	op    *Keyed
	side  *stage.Emitter
	cause string
}

// NewLate returns a handler that sends late records to a tag, which may be empty. cause explains in the
// log why a record is dropped, and has a %s for the time that it has missed.
func (k *Keyed) NewLate(tag, cause string) Late {
	if side := k.Sides[tag]; side.Connected() {
		return Late{op: k, side: side}
	}
	return Late{op: k, cause: cause, Drops: health.DropsOf(k.Context.Context, health.Late)}
}

// Add counts a record of the current key that has arrived after the time closed, and passes it on or logs it.
func (l *Late) Add(record erased.Ref, ts, closed int64) {
	l.op.Context.Metrics.Late.Add(1)
	if l.side != nil {
		l.side.Emit(record, ts)
	}
	if l.Drops.NeedsExample() {
		l.Drops.SetExample(DescribeRecord(l.op.CurrentKey(), ts), l.explain(closed))
	}
	l.Drops.Add(1)
}

// explain returns why a record that has missed the time closed is dropped.
func (l *Late) explain(closed int64) string {
	cause := fmt.Sprintf(l.cause, humanize.EventTime(closed))
	if r := l.op.Context.Restore; r != nil && r.Watermark != nil && *r.Watermark == l.op.Watermark {
		cause += "; the watermark is still that of the snapshot, and " + snapshot.DiscardRemedy
	}
	return cause
}

// DescribeRecord identifies a record by its key and its event time.
func DescribeRecord(key any, ts int64) string {
	at := "without event time"
	if ts != connector.NoTimestamp {
		at = "at " + humanize.EventTime(ts)
	}
	if IsNoKey(key) {
		return "a record " + at
	}
	return fmt.Sprintf("key %s %s", printable.Value(key), at)
}

// IsNoKey reports whether a key is nil or the only value of its type, as stream.NoKey is.
func IsNoKey(key any) bool { return key == nil || reflect.TypeOf(key).Size() == 0 }
