package async

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/state"
)

// asyncOp is the operator of stream.AsyncMap and stream.KeyedAsyncMap.
type asyncOp struct {
	operator.Unkeyed
	// Queue is nil until the operator has been opened.
	*Queue
	spec    *spec
	records recordList
	times   state.OperatorList[int64]
	// check encodes a record. It is nil if every record can be stored.
	check func(erased.Ref) error
	// failures is the side output of stream.AsyncFailuresTo, or nil.
	failures *stage.Emitter
	// undelivered is the error for the first failure that could not be set aside.
	undelivered error
}

var _ stage.Asynchronous = (*asyncOp)(nil)

func (o *asyncOp) DeclareStates(r *state.Registry) (operator.States, error) {
	o.records, o.times = o.spec.declareState(r)
	o.In[0].Receive, o.failures = o.receive, o.Sides[o.spec.failures.Tag]
	return operator.RegistryStates(r), nil
}

func (o *asyncOp) Open(c *stage.Context) error {
	if err := o.Unkeyed.Open(c); err != nil {
		return err
	}
	o.check = c.Failures.Checks[0].Run
	if c.CheckpointInterval == 0 {
		c.Failures.Checks[0] = graph.Check{} // Without checkpoints, a record passes even if it cannot be stored.
	}
	o.Queue = NewQueue(c, o.spec.config, o)
	if c.Restore == nil {
		return nil
	}
	return o.restore(c.Restore)
}

// restore queues the stored records.
func (o *asyncOp) restore(r *stage.Restore) error {
	o.EnterUserCode() // codecs, migrations and the key function
	if err := o.Registry.RestoreLists(r.Lists); err != nil {
		return err
	}
	rows := &stage.Rows{Layout: &stage.Layout{Records: o.spec.in.Type}, Vals: o.records.get(), Times: o.times.Get()}
	if rows.Len() != len(rows.Times) {
		return o.Fail(fmt.Errorf("%w: the snapshot holds %d records but %d event times; it was not written by AsyncMap", state.ErrIncompatible, rows.Len(), len(rows.Times)))
	}
	if o.spec.config.Keyed {
		rows.Hashes = o.spec.keys.Hashes(rows.Vals)
	}
	o.LeaveUserCode()
	for i := range rows.Len() {
		o.add(rows, i)
	}
	o.clearLists()
	// The snapshot has held back a watermark. The sources may be quiet, so that no other would follow.
	if r.Interrupted && r.Watermark != nil && !o.Context.Batch {
		o.Fence(*r.Watermark)
	}
	return nil
}

func (o *asyncOp) receive(rows *stage.Rows) error {
	c := o.Context
	o.CountIn(rows.Len())
	screens := c.Diverts() && c.CheckpointInterval > 0 && !o.spec.config.Keyed // A keyed edge has its own screen.
	for i := range rows.Len() {
		if screens {
			if err := o.storable(rows.Val(i)); err != nil && c.CausedByRecord(err) {
				if err := c.Divert(stage.BadRecord{Value: o.spec.in.Pointer(rows.Val(i)), EventTime: rows.Times[i], Err: err}); err != nil {
					return o.Fail(err)
				}
				continue
			}
		}
		o.add(rows, i)
	}
	return nil
}

// storable returns an error if a snapshot cannot hold the record.
func (o *asyncOp) storable(v erased.Ref) error {
	if o.check != nil {
		return stage.CallUser(func() error { return o.check(v) }, false)
	}
	return nil
}

// add queues the record i.
func (o *asyncOp) add(rows *stage.Rows, i int) {
	var key uint32
	if o.spec.config.Keyed {
		key = rows.Hashes[i]
	}
	o.Add(o.spec.newItem(rows.Val(i), rows.Times[i], o.Context.Diverts()), key)
}

// Emit implements stage.Asynchronous.
func (o *asyncOp) Emit(limit int) (int, error) {
	n, err := o.Queue.Emit(limit)
	if err := cmp.Or(err, o.undelivered); err != nil {
		return n, o.Fail(err)
	}
	return n, o.Main.Err()
}

// Deliver implements Output.
func (o *asyncOp) Deliver(r Record, outcome Outcome) {
	switch in, out, millis := r.(item).parts(); {
	case o.undelivered != nil:
	case outcome.Err == nil:
		o.Main.Emit(out, millis)
	case o.failures.Connected():
		o.failures.Emit(o.spec.failures.Wrap(in, outcome), millis)
	default:
		if err := o.Context.Divert(o.badRecord(r, outcome.Err)); err != nil {
			o.undelivered = o.Describe(r, err)
		}
	}
}

// CheckFailure implements Output.
func (o *asyncOp) CheckFailure(r Record, outcome Outcome) error {
	switch {
	case o.failures.Connected():
		if err := o.Context.Limit.Add(1); err != nil {
			return o.Describe(r, fmt.Errorf("%w; the last cause: %w", err, outcome.Err))
		}
	case !o.Context.Diverts() || !o.Context.CausedByRecord(outcome.Err):
		return o.Describe(r, o.failureError(outcome))
	}
	return nil
}

// failureError returns the error for a failure that no side output takes.
func (o *asyncOp) failureError(failure Outcome) error {
	remedy := "to keep the job running, send failures to a side output with stream.AsyncFailuresTo"
	if o.spec.failures.Wrap != nil {
		remedy = fmt.Sprintf("nothing consumes the side output %q; read it with stream.SideOutput", o.spec.failures.Tag)
	}
	if errors.Is(failure.Err, ErrTimeout) {
		remedy = "stream.AsyncTimeout sets the timeout; " + remedy
	}
	return fmt.Errorf("the asynchronous function failed in attempt %d of %d: %w; %s",
		failure.Attempts, o.spec.config.Attempts, failure.Err, remedy)
}

// Describe implements Output.
func (o *asyncOp) Describe(r Record, err error) error {
	return o.Context.Describe(o.badRecord(r, err), true)
}

func (o *asyncOp) badRecord(r Record, err error) stage.BadRecord {
	in, _, millis := r.(item).parts()
	return stage.BadRecord{Value: o.spec.in.Pointer(in), EventTime: millis, Err: err}
}

func (o *asyncOp) Snapshot(*stage.Barrier) (part stage.Part, err error) {
	defer o.clearLists()
	for _, r := range o.Records() {
		in, _, millis := r.(item).parts()
		o.records.add(in)
		o.times.Add(millis)
	}
	o.EnterUserCode() // the codec
	part.Lists, err = o.Registry.SnapshotLists()
	o.LeaveUserCode()
	part.Watermark, part.Interrupted = o.StoredWatermark()
	if err == nil {
		return part, nil
	}
	for _, r := range o.Records() {
		if in, _, _ := r.(item).parts(); o.storable(in) != nil {
			return part, o.Context.Describe(o.badRecord(r, err), o.Context.CheckpointInterval > 0)
		}
	}
	return part, err
}

func (o *asyncOp) clearLists() {
	o.records.clear()
	o.times.Clear()
}

func (o *asyncOp) Close() error {
	if o.Queue != nil {
		o.Queue.Close()
	}
	return nil
}
