package async

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/state/cell"
	"github.com/weirstream/weir/state"
)

// asyncOp is the operator of stream.AsyncMap and stream.KeyedAsyncMap, unless they have the option AsyncRetryLater.
type asyncOp struct {
	operator.Unkeyed
	caller
}

var _ stage.Asynchronous = (*asyncOp)(nil)

func (o *asyncOp) DeclareStates(r *state.Registry) (operator.States, error) {
	o.declare(&o.Unkeyed, r)
	o.In[0].Receive = o.receive
	return operator.RegistryStates(r), nil
}

func (o *asyncOp) Open(c *stage.Context) error {
	if err := o.Unkeyed.Open(c); err != nil {
		return err
	}
	o.open(c)
	if c.CheckpointInterval == 0 {
		c.Failures.Checks[0] = graph.Check{} // Without checkpoints, a record passes even if it cannot be stored.
	}
	return o.restore(c.Restore, o.add)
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

// add queues the record i.
func (o *asyncOp) add(rows *stage.Rows, i int) {
	var key Key
	if o.spec.config.Keyed {
		key.Hash = rows.Hashes[i]
	}
	o.Add(o.spec.newItem(rows.Val(i), times{event: rows.Times[i]}, o.Context.Diverts()), key)
}

func (o *asyncOp) Snapshot(*stage.Barrier) (stage.Part, error) { return o.snapshot() }

func (o *asyncOp) Close() error { return o.close() }

// caller connects a Queue to the outputs and the snapshots of an operator.
type caller struct {
	// Queue is nil until the operator has been opened.
	*Queue
	kit   *operator.Unkeyed
	spec  *spec
	lists lists
	// check encodes a record. It is nil if every record can be stored.
	check func(erased.Ref) error
	// failures is the side output of stream.AsyncFailuresTo, or nil.
	failures *stage.Emitter
	// failed counts the records of that side output. It is nil before the first.
	failed *stage.Tally
	// undelivered is the error for the first failure that could not be set aside.
	undelivered error
}

func (o *caller) declare(kit *operator.Unkeyed, r *state.Registry) {
	o.kit, o.lists, o.failures = kit, o.spec.declareLists(r), kit.Sides[o.spec.failures.Tag]
}

func (o *caller) open(c *stage.Context) {
	o.check = c.Failures.Checks[0].Run
	o.Queue = NewQueue(c, o.spec.config, o)
}

// restore calls add for each stored record. r may be nil.
func (o *caller) restore(r *stage.Restore, add func(rows *stage.Rows, i int)) error {
	if r == nil {
		return nil
	}
	o.kit.EnterUserCode() // codecs, migrations and the key function
	if err := (*cell.Registry)(o.kit.Registry).RestoreLists(r.Lists); err != nil {
		return err
	}
	rows := &stage.Rows{Layout: &stage.Layout{Records: o.spec.in.Type}, Vals: o.lists.records.get(), Times: o.lists.eventTimes.Get()}
	if rows.Len() != len(rows.Times) {
		return o.kit.Fail(fmt.Errorf("%w: the snapshot holds %d records but %d event times; it was not written by AsyncMap", state.ErrIncompatible, rows.Len(), len(rows.Times)))
	}
	if o.spec.config.Keyed {
		rows.Keys, rows.Hashes = o.spec.keys.KeysAndHashes(rows.Vals)
	}
	o.kit.LeaveUserCode()
	for i := range rows.Len() {
		add(rows, i)
	}
	o.lists.clear()
	// The snapshot has held back a watermark. The sources may be quiet, so that no other would follow.
	if r.Interrupted && r.Watermark != nil && !o.kit.Context.Batch {
		o.Fence(*r.Watermark)
	}
	return nil
}

// storable returns an error if a snapshot cannot hold the record.
func (o *caller) storable(v erased.Ref) error {
	if o.check != nil {
		return stage.CallUser(func() error { return o.check(v) }, false)
	}
	return nil
}

// Emit implements stage.Asynchronous.
func (o *caller) Emit(limit int) (int, error) {
	n, err := o.Queue.Emit(limit)
	if err := cmp.Or(err, o.undelivered); err != nil {
		return n, o.kit.Fail(err)
	}
	return n, o.kit.Main.Err()
}

// Deliver implements Output.
func (o *caller) Deliver(r Record, outcome Outcome) {
	switch in, out, at := r.(item).parts(); {
	case o.undelivered != nil:
	case outcome.Err == nil:
		o.kit.Main.Emit(out, at.event)
	case o.failures.Connected():
		o.failures.Emit(o.spec.failures.Wrap(in, outcome), at.event)
		if o.failed == nil {
			o.failed = o.kit.Context.Tally(health.FailedToSideOutput)
		}
		o.failed.Add(1, nil)
	default:
		if err := o.kit.Context.Divert(o.badRecord(r, outcome.Err)); err != nil {
			o.undelivered = o.Describe(r, err)
		}
	}
}

// CheckFailure implements Output.
func (o *caller) CheckFailure(r Record, outcome Outcome) error {
	switch {
	case o.failures.Connected():
		if err := o.kit.Context.Limit.Add(1); err != nil {
			return o.Describe(r, fmt.Errorf("%w; the last cause: %w", err, outcome.Err))
		}
	case !o.kit.Context.Diverts() || !o.kit.Context.CausedByRecord(outcome.Err):
		return o.Describe(r, o.failureError(outcome))
	}
	return nil
}

// failureError returns the error for a failure that no side output takes.
func (o *caller) failureError(failure Outcome) error {
	remedy := "to keep the job running, send failures to a side output with stream.AsyncFailuresTo"
	if o.spec.failures.Wrap != nil {
		remedy = fmt.Sprintf("nothing consumes the side output %q; read it with stream.SideOutput", o.spec.failures.Tag)
	}
	if o.spec.config.Later != nil {
		return fmt.Errorf("the asynchronous function failed in attempt %d, after which stream.AsyncRetryLater and "+
			"stream.AsyncRetry allow no other: %w; %s", failure.Attempts, failure.Err, remedy)
	}
	if errors.Is(failure.Err, ErrTimeout) {
		remedy = "stream.AsyncTimeout sets the timeout; " + remedy
	}
	return fmt.Errorf("the asynchronous function failed in attempt %d of %d: %w; %s",
		failure.Attempts, o.spec.config.Attempts, failure.Err, remedy)
}

// Describe implements Output.
func (o *caller) Describe(r Record, err error) error {
	return o.kit.Context.Describe(o.badRecord(r, err), true)
}

func (o *caller) badRecord(r Record, err error) stage.BadRecord {
	in, _, at := r.(item).parts()
	return stage.BadRecord{Value: o.spec.in.Pointer(in), EventTime: at.event, Err: err}
}

// snapshot returns a part with the records of the queue.
func (o *caller) snapshot() (part stage.Part, err error) {
	defer o.lists.clear()
	for _, r := range o.Records() {
		o.lists.add(r.(item))
	}
	o.kit.EnterUserCode() // the codec
	part.Lists, err = (*cell.Registry)(o.kit.Registry).SnapshotLists()
	o.kit.LeaveUserCode()
	part.Watermark, part.Interrupted = o.StoredWatermark()
	if err == nil {
		return part, nil
	}
	for _, r := range o.Records() {
		if in, _, _ := r.(item).parts(); o.storable(in) != nil {
			return part, o.kit.Context.Describe(o.badRecord(r, err), o.kit.Context.CheckpointInterval > 0)
		}
	}
	return part, err
}

func (o *caller) close() error {
	if o.Queue != nil {
		o.Queue.Close()
	}
	return nil
}
