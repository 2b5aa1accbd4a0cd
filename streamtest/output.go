package streamtest

import (
	"context"
	"testing"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
)

// Record is an emitted value with its metadata.
type Record[T any] struct {
	Value T
	// Time is the event time, or the zero Time if the record has none.
	Time time.Time
	// Subtask is the index of the subtask that emitted the record.
	Subtask int
}

// Output holds the records that were emitted and not yet taken, in emission order. If several
// subtasks emit during one step, the records are ordered by subtask. Restoring a harness does not
// change its outputs.
type Output[T any] struct {
	t    testing.TB
	name string
	// balance returns the end of the message of a failed Expect.
	balance func() string
	records []Record[T]
}

// Take removes and returns the values emitted since the last call of Take, TakeRecords or Expect.
// It returns nil if there are none.
func (o *Output[T]) Take() []T {
	var vals []T
	for _, r := range o.TakeRecords() {
		vals = append(vals, r.Value)
	}
	return vals
}

// TakeRecords is like Take, but also returns each value's event time and subtask.
func (o *Output[T]) TakeRecords() []Record[T] {
	r := o.records
	o.records = nil
	return r
}

// Expect takes the emitted values, as Take does, and fails the test with t.Error unless they equal want, in the same
// order. Values are compared as by reflect.DeepEqual, except that times are compared as instants, regardless of their
// zones, Protobuf messages as by proto.Equal, and NaN equals NaN. Unexported fields count, and a nil slice differs from
// an empty one. Without arguments, Expect checks that nothing was emitted. A failure also lists the records that each
// operator has received, emitted and dropped, and its watermark.
func (o *Output[T]) Expect(want ...T) {
	o.t.Helper()
	got := o.Take()
	for i := range max(len(got), len(want)) {
		form, where := plain, ""
		if i < len(got) && i < len(want) {
			part, differ := difference(got[i], want[i])
			if !differ {
				continue
			}
			form = verb(got[i:i+1], want[i:i+1])
			if part != "" {
				where = ", in " + part
			}
		}
		o.t.Errorf("%s first differs at record %d%s:\n got %s\nwant %s%s",
			o.name, i, where, list(form, got), list(form, want), o.balance())
		return
	}
}

// sink is the sink that fills an output.
type sink[T any] struct{ out *Output[T] }

func (s sink[T]) Delivery() connector.Delivery { return connector.AtLeastOnce }
func (s sink[T]) CommittableCodec() codec.Codec[connector.NoCommit] {
	return connector.NoCommitCodec{}
}
func (s sink[T]) NewWriter(c connector.SinkContext) (connector.Writer[T, connector.NoCommit], error) {
	return &writer[T]{out: s.out, subtask: c.Subtask()}, nil
}
func (s sink[T]) NewCommitter(connector.CommitterContext) (connector.Committer[connector.NoCommit], error) {
	return nil, nil
}

type writer[T any] struct {
	out     *Output[T]
	subtask int
}

func (w *writer[T]) Write(vals []T, times []int64) error {
	for i, v := range vals {
		r := Record[T]{Value: v, Subtask: w.subtask}
		if times[i] != connector.NoTimestamp {
			r.Time = time.UnixMilli(times[i]).UTC()
		}
		w.out.records = append(w.out.records, r)
	}
	return nil
}

func (w *writer[T]) Flush(context.Context) error                   { return nil }
func (w *writer[T]) PreCommit(int64) ([]connector.NoCommit, error) { return nil, nil }
func (w *writer[T]) Committed(int64) error                         { return nil }
func (w *writer[T]) Close() error                                  { return nil }
