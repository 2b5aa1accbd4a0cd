package operator

import (
	"fmt"
	"reflect"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/humanize"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/eventtime/inputtime"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// DeferredTally returns a handle on which the operator calls Defer. The kit publishes it when it flushes.
func (k *Keyed) DeferredTally(reason health.Reason) *stage.Tally {
	t := k.Context.Tally(reason)
	k.tallies = append(k.tallies, t)
	return t
}

// Flush implements stage.Operator.
func (k *Keyed) Flush() error {
	k.publishCounts()
	return k.Unkeyed.Flush()
}

func (k *Keyed) publishCounts() {
	for _, t := range k.tallies {
		t.Publish()
	}
	if k.pairs != nil {
		k.pairs.publish()
	}
}

// Late handles the late records of one input.
type Late struct {
	op    *Keyed
	tally *stage.Tally
	// side is nil unless the records go to a side output with a consumer.
	side           *stage.Emitter
	missed, remedy string
}

// NewLate returns a handler that sends late records to a tag, which may be empty. The other arguments are for the
// log: missed has a %s for the time that a record has missed, and keep names the options that keep such records.
func (k *Keyed) NewLate(tag, missed, keep string) Late {
	return k.NewLateAs(health.Late, tag, missed, "to keep late records, use "+keep+" and stream.SideOutput")
}

// NewLateAs is NewLate with another reason and remedy for the records that no side output takes.
func (k *Keyed) NewLateAs(reason health.Reason, tag, missed, remedy string) Late {
	if side := k.Sides[tag]; side.Connected() {
		return Late{op: k, side: side, tally: k.DeferredTally(health.LateToSideOutput)}
	}
	return Late{op: k, missed: missed, remedy: remedy, tally: k.Context.Tally(reason)}
}

// Add counts a record of the current key that has arrived after the time closed, and passes it on or logs it.
func (l *Late) Add(record erased.Ref, ts, closed int64) {
	l.op.Context.Metrics.Late.Add(1)
	if l.side != nil {
		l.side.Emit(record, ts)
		l.tally.Defer(1, nil)
		return
	}
	l.tally.Add(1, func() (string, string) {
		return DescribeRecord(l.op.Context, l.op.CurrentKey(), ts), l.explain(ts, closed)
	})
}

// explain returns why a record with the time ts, which has missed the time closed, is late.
func (l *Late) explain(ts, closed int64) string {
	cause := fmt.Sprintf(l.missed, humanize.EventTime(closed))
	cause += "; " + describeCause(l.op.Context.ExplainLate(ts))
	cause += "; " + l.remedy
	if r := l.op.Context.Restore; r != nil && r.Watermark != nil && *r.Watermark == l.op.Watermark {
		cause += "; the watermark is still that of the snapshot, and " + snapshot.DiscardRemedy
	}
	return cause
}

// describeCause names a cause of late records and its remedy.
func describeCause(cause inputtime.Cause, origin string) string {
	switch cause {
	case inputtime.Disorder:
		return "the records within a split of " + origin + " are further out of order than its watermark strategy allows: " +
			"raise the bound of the watermark strategy, or, if an upstream job writes them while it catches up, " +
			"add Align to the sources of that job"
	case inputtime.Idleness:
		return "event time moved on while " + origin + ", or one of its splits, was idle: " +
			"raise or remove the timeout of Idle"
	case inputtime.Mixing:
		return "several partitions or files were mixed before " + origin + " assigned event time: " +
			"assign it before the KeyBy or other shuffle, or pass the watermark strategy to stream.From"
	}
	return "no split is out of order or was idle in this run: " +
		"if the strategy has FollowWallClock, raise its lag; " +
		"if a new file or partition begins with old records, or an operator emits records with earlier times, " +
		"raise the bound of the watermark strategy"
}

// DescribeRecord identifies a record by its key and its event time.
func DescribeRecord(c *stage.Context, key any, ts int64) string {
	at := "without event time"
	if ts != connector.NoTimestamp {
		at = "at " + humanize.EventTime(ts)
	}
	if IsNoKey(key) {
		return "a record " + at
	}
	return fmt.Sprintf("key %s %s", c.ShowKey(key), at)
}

// IsNoKey reports whether a key is nil or the only value of its type, as stream.NoKey is.
func IsNoKey(key any) bool { return key == nil || reflect.TypeOf(key).Size() == 0 }
