package stream

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/operator/async"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/state"
)

// declareAsyncState declares the records of an AsyncMap and their event times. The lists have the
// same length, and hold elements only during a snapshot or a restore.
func declareAsyncState[A any](r *state.Registry, opts []state.Option) (state.OperatorList[A], state.OperatorList[int64]) {
	return state.OperatorListIn[A](r, "records", opts...), state.OperatorListIn[int64](r, "event-times")
}

// asyncBase is the part of an asyncMapper without type parameters.
type asyncBase struct {
	operator.Base
	// Queue is nil until the operator has been opened.
	*async.Queue
	spec     *asyncSpec
	registry *state.Registry
	times    state.OperatorList[int64]
}

// restoreLists fills the lists from the snapshot, if there is one.
func (o *asyncBase) restoreLists() error {
	r := o.Context.Restore
	if r == nil {
		return nil
	}
	o.EnterUserCode() // codecs and migrations
	err := o.registry.RestoreLists(r.Lists)
	o.LeaveUserCode()
	return err
}

// restoreFence queues the watermark that the snapshot has held back. The sources may be quiet, so
// that no other watermark would follow.
func (o *asyncBase) restoreFence() {
	if r := o.Context.Restore; r != nil && r.Interrupted && r.Watermark != nil && !o.Context.Batch {
		o.Fence(*r.Watermark)
	}
}

func (o *asyncBase) lengthError(records int) error {
	return o.Fail(fmt.Errorf("%w: the snapshot holds %d records but %d event times; it was not written by AsyncMap", state.ErrIncompatible, records, o.times.Len()))
}

// snapshotLists encodes the lists and adds the watermark.
func (o *asyncBase) snapshotLists() (part stage.Part, err error) {
	o.EnterUserCode() // the codec
	part.Lists, err = o.registry.SnapshotLists()
	o.LeaveUserCode()
	part.Watermark, part.Interrupted = o.StoredWatermark()
	return part, err
}

// failureError returns the error for a failure that no side output takes.
func (o *asyncBase) failureError(failure async.Outcome) error {
	remedy := "to keep the job running, send failures to a side output with stream.AsyncFailuresTo"
	if o.spec.failures.newSide != nil {
		remedy = fmt.Sprintf("nothing consumes the side output %q; read it with stream.SideOutput", o.spec.failures.name)
	}
	if errors.Is(failure.Err, ErrAsyncTimeout) {
		remedy = "stream.AsyncTimeout sets the timeout; " + remedy
	}
	return fmt.Errorf("the asynchronous function failed in attempt %d of %d: %w; %s",
		failure.Attempts, o.spec.config.Attempts, failure.Err, remedy)
}

// Close implements stage.Operator.
func (o *asyncBase) Close() error {
	if o.Queue != nil {
		o.Queue.Close()
	}
	return nil
}

// asyncMapper is the operator of AsyncMap and KeyedAsyncMap.
type asyncMapper[A, B any] struct {
	asyncBase
	operator.Outputs[B]
	f       func(context.Context, A) (B, error)
	records state.OperatorList[A]
	// hash returns the hash of a restored record's key. Only KeyedAsyncMap calls it.
	hash  func(A) uint32
	input any
	// check encodes a record. It is nil if every record can be stored.
	check func(*A) error
	// failures is nil unless the side output has a consumer.
	failures *stage.Emitter[AsyncFailure[A]]
	// undelivered is the error for the first failure that could not be set aside.
	undelivered error
}

// asyncRecord implements async.Record.
type asyncRecord[A, B any] struct {
	f      func(context.Context, A) (B, error)
	in     A
	out    B
	millis int64
}

func (r *asyncRecord[A, B]) Invoke(ctx context.Context) (err error) {
	r.out, err = r.f(ctx, r.in)
	return err
}

func (o *asyncMapper[A, B]) Input() any { return o.input }

func (o *asyncMapper[A, B]) Open(c *stage.Context) error {
	o.Context, o.registry = c, o.spec.registry.Bind(new(entry.Cursor))
	o.Main.CountInto(&c.Metrics.RecordsOut)
	if e, ok := o.Sides[o.spec.failures.name].(*stage.Emitter[AsyncFailure[A]]); ok && e.Connected() {
		o.failures = e
	}
	o.records, o.times = declareAsyncState[A](o.registry, o.spec.stored)
	if err := o.restoreLists(); err != nil {
		return err
	}
	if o.records.Len() != o.times.Len() {
		return o.lengthError(o.records.Len())
	}
	if o.check, _ = c.Failures.Checks[0].(func(*A) error); c.CheckpointInterval == 0 {
		c.Failures.Checks[0] = nil // Without checkpoints, a record passes even if it cannot be stored.
	}
	if f := o.f; c.Diverts() { // A panic is then a failure of its record.
		o.f = func(ctx context.Context, v A) (out B, err error) {
			err = stage.CallUser(func() (err error) { out, err = f(ctx, v); return err }, false)
			return out, err
		}
	}
	o.Queue = async.NewQueue(c, o.spec.config, o)
	var keys []uint32
	if o.spec.config.Keyed {
		o.EnterUserCode()
		keys = hashEach(o.records.Get(), o.hash)
		o.LeaveUserCode()
	}
	o.add(o.records.Get(), o.times.Get(), keys)
	o.clearLists()
	o.restoreFence()
	return nil
}

func (o *asyncMapper[A, B]) Receive(b *stage.Rows[A]) error {
	o.CountIn(len(b.Vals))
	for i := range b.Vals {
		if o.Context.Diverts() && o.Context.CheckpointInterval > 0 {
			if err := o.storable(&b.Vals[i]); err != nil && o.Context.CausedByRecord(err) {
				if err := o.Context.Divert(stage.BadRecord{Value: &b.Vals[i], EventTime: b.Times[i], Err: err}); err != nil {
					return o.Fail(err)
				}
				continue
			}
		}
		o.add(b.Vals[i:i+1], b.Times[i:i+1], nil)
	}
	return nil
}

// storable returns an error if a snapshot cannot hold the record.
func (o *asyncMapper[A, B]) storable(v *A) error {
	if o.check != nil {
		return stage.CallUser(func() error { return o.check(v) }, false)
	}
	return nil
}

// asyncKeyedInput is the stage.KeyedReceiver of KeyedAsyncMap.
type asyncKeyedInput[K comparable, A, B any] struct{ op *asyncMapper[A, B] }

func (in asyncKeyedInput[K, A, B]) ReceiveKeyed(b *stage.KeyedRows[K, A]) error {
	in.op.CountIn(len(b.Vals))
	in.op.add(b.Vals, b.Times, b.Hashes)
	return nil
}

// add queues records. keys holds the hashes of their keys, and is nil for AsyncMap.
func (o *asyncMapper[A, B]) add(vals []A, times []int64, keys []uint32) {
	for i := range vals {
		var key uint32
		if keys != nil {
			key = keys[i]
		}
		o.Add(&asyncRecord[A, B]{f: o.f, in: vals[i], millis: times[i]}, key)
	}
}

// Emit implements stage.Asynchronous.
func (o *asyncMapper[A, B]) Emit(limit int) (int, error) {
	n, err := o.Queue.Emit(limit)
	if err := cmp.Or(err, o.undelivered); err != nil {
		return n, o.Fail(err)
	}
	return n, o.Main.Err()
}

// Deliver implements async.Output.
func (o *asyncMapper[A, B]) Deliver(record async.Record, outcome async.Outcome) {
	switch r := record.(*asyncRecord[A, B]); {
	case o.undelivered != nil:
	case outcome.Err == nil:
		o.Main.Emit(r.out, r.millis)
	case o.failures != nil:
		o.failures.Emit(AsyncFailure[A]{r.in, outcome.Err, outcome.Attempts, errText(outcome.Err)}, r.millis)
	default:
		if err := o.Context.Divert(r.describe(outcome.Err)); err != nil {
			o.undelivered = o.Describe(r, err)
		}
	}
}

// CheckFailure implements async.Output.
func (o *asyncMapper[A, B]) CheckFailure(record async.Record, outcome async.Outcome) error {
	switch {
	case o.failures != nil:
		if err := o.Context.Limit.Add(1); err != nil {
			return o.Describe(record, fmt.Errorf("%w; the last cause: %w", err, outcome.Err))
		}
	case !o.Context.Diverts() || !o.Context.CausedByRecord(outcome.Err):
		return o.Describe(record, o.failureError(outcome))
	}
	return nil
}

// Describe implements async.Output.
func (o *asyncMapper[A, B]) Describe(record async.Record, err error) error {
	return o.Context.Describe(record.(*asyncRecord[A, B]).describe(err), true)
}

func (r *asyncRecord[A, B]) describe(err error) stage.BadRecord {
	return stage.BadRecord{Value: &r.in, EventTime: r.millis, Err: err}
}

func (o *asyncMapper[A, B]) Snapshot(*stage.Barrier) (stage.Part, error) {
	defer o.clearLists()
	for _, record := range o.Records() {
		r := record.(*asyncRecord[A, B])
		o.records.Add(r.in)
		o.times.Add(r.millis)
	}
	part, err := o.snapshotLists()
	if err != nil {
		for _, record := range o.Records() {
			if r := record.(*asyncRecord[A, B]); o.storable(&r.in) != nil {
				return part, o.Context.Describe(r.describe(err), o.Context.CheckpointInterval > 0)
			}
		}
	}
	return part, err
}

func (o *asyncMapper[A, B]) clearLists() {
	o.records.Clear()
	o.times.Clear()
}
