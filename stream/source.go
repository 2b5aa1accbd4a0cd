package stream

import (
	"fmt"
	"reflect"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/watermark"
)

// From reads a source. The id identifies the source's positions in snapshots.
//
// At most one watermark strategy may be given. Without a strategy, records keep the source's
// timestamps and event time does not advance until the input ends. If that keeps a window or an
// event timer from ever firing, the job logs a warning when it starts.
func From[T any, S connector.Split, E any](j *Job, id string, src connector.Source[T, S, E], wm ...watermark.Strategy[T]) Stream[T] {
	return FromWith(j, id, src, nil, wm...)
}

// FromWith is From with operator options, such as Parallelism.
func FromWith[T any, S connector.Split, E any](j *Job, id string, src connector.Source[T, S, E], opts []Option, wm ...watermark.Strategy[T]) Stream[T] {
	b := sourceFactory[T, S, E]{src: src}
	n := apply(j, &graph.Node{ID: id, Kind: "source", Role: graph.Source, Stateful: true, Body: b}, opts)
	switch {
	case len(wm) > 1:
		j.failf(n.Site, "source %q has %d watermark strategies; at most one is allowed", id, len(wm))
	case len(wm) == 1:
		b.strategy, b.needsTimes = wm[0], wm[0].Generates()
		if err := b.strategy.Err(); err != nil {
			j.failf(n.Site, "source %q: %w", id, err)
		}
	}
	n.Body, n.AssignsTimestamps, n.OutOfOrderness = b, b.strategy.AssignsTimestamps(), b.strategy.OutOfOrderness()
	n.Options = map[string]string{"bounded": fmt.Sprint(src.Bounded()), "watermarks": b.strategy.String()}
	switch {
	case !b.strategy.HasEventTime():
		n.EventTime = graph.NoEventTime
	case b.strategy.Generates():
		n.EventTime = graph.MakesWatermarks
	case src.Bounded():
		n.EventTime = graph.HoldsUntilEnd
	default:
		n.EventTime = graph.HoldsForever
	}
	return from[T](j, j.add(n))
}

// FromSlice reads the records of a slice in order. One subtask reads them all, regardless of the
// parallelism.
func FromSlice[T any](j *Job, id string, records []T, wm ...watermark.Strategy[T]) Stream[T] {
	return From(j, id, datagen.FromSlice(records), wm...)
}

type sourceFactory[T any, S connector.Split, E any] struct {
	src      connector.Source[T, S, E]
	strategy watermark.Strategy[T]
	// needsTimes is true if the strategy generates watermarks outside batch mode.
	needsTimes bool
}

func (sourceFactory[T, S, E]) recordType() reflect.Type { return reflect.TypeFor[T]() }

func (b sourceFactory[T, S, E]) NewOperator() stage.Operator { return &sourceOp[T, S, E]{factory: b} }
func (b sourceFactory[T, S, E]) Bounded() bool               { return b.src.Bounded() }
func (b sourceFactory[T, S, E]) EnumeratorFormat() codec.Format {
	return b.src.EnumeratorCodec().Format()
}

// Connector implements stage.ConnectorFactory.
func (b sourceFactory[T, S, E]) Connector() any { return b.src }

// CanRewind implements connector.Rewinder.
func (b sourceFactory[T, S, E]) CanRewind() bool {
	r, ok := b.src.(connector.Rewinder)
	return !ok || r.CanRewind()
}

// ReassignSplits implements connector.SplitReassigner.
func (b sourceFactory[T, S, E]) ReassignSplits() bool {
	r, ok := b.src.(connector.SplitReassigner)
	return ok && r.ReassignSplits()
}

func (b sourceFactory[T, S, E]) mayReload() bool {
	r, ok := b.src.(connector.Reloader)
	return ok && r.MayReload()
}

// CheckRestore implements stage.RestoreChecker.
func (b sourceFactory[T, S, E]) CheckRestore(op *snapshot.Operator) error {
	if err := b.checkStored(op); err != nil {
		return fmt.Errorf("operator %q: %w", op.ID, err)
	}
	return nil
}

func (b sourceFactory[T, S, E]) checkStored(op *snapshot.Operator) error {
	if op.Enumerator != nil {
		if err := checkStoredFields("enumerator's state", b.src.EnumeratorCodec(), op.EnumeratorFormat, op.Enumerator); err != nil {
			return err
		}
	}
	if _, err := b.decodeEnumerator(op.Enumerator); err != nil {
		return err
	}
	if err := b.checkSplits(op.SplitFormat); err != nil {
		return err
	}
	for _, sub := range op.Subtasks {
		if err := checkStoredFields("splits", b.src.SplitCodec(), op.SplitFormat, sub.Splits...); err != nil {
			return err
		}
		if _, err := b.decodeSplits(sub.Splits); err != nil {
			return err
		}
	}
	return nil
}

// decodeEnumerator decodes the stored state of an enumerator. It returns nil if stored is nil.
func (b sourceFactory[T, S, E]) decodeEnumerator(stored []byte) (*E, error) {
	if stored == nil {
		return nil, nil
	}
	v, err := b.src.EnumeratorCodec().Decode(stored)
	if err != nil {
		return nil, fmt.Errorf("%w of the enumerator: %w: give a source of another kind a new id, or start with --fresh", state.ErrIncompatible, err)
	}
	return &v, nil
}

func (b sourceFactory[T, S, E]) checkSplits(stored *codec.Format) error {
	if now := b.src.SplitCodec().Format(); stored != nil && stored.ID != now.ID {
		return fmt.Errorf("%w: its splits are stored as %s, but the source uses %s: give a source of another kind a new id, or start with --fresh",
			state.ErrIncompatible, stored.ID, now.ID)
	}
	return nil
}

func (b sourceFactory[T, S, E]) decodeSplits(stored [][]byte) ([]S, error) {
	c := b.src.SplitCodec()
	splits := make([]S, len(stored))
	for i, d := range stored {
		s, err := c.Decode(d)
		if err != nil {
			return nil, fmt.Errorf("split: %w: %w", state.ErrIncompatible, err)
		}
		splits[i] = s
	}
	return splits, nil
}

func (b sourceFactory[T, S, E]) NewEnumerator(c stage.EnumeratorContext, restored []byte) (stage.Enumerator, error) {
	from, err := b.decodeEnumerator(restored)
	if err != nil {
		return nil, err
	}
	inner, err := b.src.NewEnumerator(enumeratorContext[S]{c, b.src.SplitCodec()}, from)
	if err != nil {
		return nil, err
	}
	return &enumerator[S, E]{inner: inner, codec: b.src.EnumeratorCodec(), decode: b.decodeSplits}, nil
}

// DescribeSplit implements stage.SplitDescriber.
func (b sourceFactory[T, S, E]) DescribeSplit(data []byte) (id, position string, err error) {
	s, err := b.src.SplitCodec().Decode(data)
	if err != nil {
		return "", "", err
	}
	if p, ok := any(s).(interface{ Position() string }); ok {
		return s.SplitID(), p.Position(), nil
	}
	return s.SplitID(), fmt.Sprintf("%+v", s), nil
}

// enumerator erases the types of an enumerator.
type enumerator[S connector.Split, E any] struct {
	inner  connector.Enumerator[S, E]
	codec  codec.Codec[E]
	decode func([][]byte) ([]S, error)
}

func (e *enumerator[S, E]) Start() error                      { return e.inner.Start() }
func (e *enumerator[S, E]) AddReader(subtask int) error       { return e.inner.AddReader(subtask) }
func (e *enumerator[S, E]) CheckpointComplete(id int64) error { return e.inner.CheckpointComplete(id) }
func (e *enumerator[S, E]) Close() error                      { return e.inner.Close() }

// OldestRetained implements connector.RetentionListener.
func (e *enumerator[S, E]) OldestRetained(id int64) error {
	if l, ok := e.inner.(connector.RetentionListener); ok {
		return l.OldestRetained(id)
	}
	return nil
}

func (e *enumerator[S, E]) AddSplitsBack(encoded [][]byte, subtask int) error {
	splits, err := e.decode(encoded)
	if err != nil {
		return err
	}
	return e.inner.AddSplitsBack(splits, subtask)
}

func (e *enumerator[S, E]) Message(m stage.ReaderMessage) error {
	if m.Request {
		return e.inner.HandleSplitRequest(m.Subtask, m.Host)
	}
	return e.inner.HandleSourceEvent(m.Subtask, m.Event)
}

func (e *enumerator[S, E]) Snapshot(id int64) ([]byte, error) {
	v, err := e.inner.Snapshot(id)
	if err != nil {
		return nil, err
	}
	return e.codec.Append(nil, v)
}

// enumeratorContext encodes the splits an enumerator assigns.
type enumeratorContext[S connector.Split] struct {
	stage.EnumeratorContext
	codec codec.Codec[S]
}

func (c enumeratorContext[S]) Assign(subtask int, splits ...S) error {
	e := stage.SourceEvent{Splits: make([][]byte, len(splits))}
	for i, s := range splits {
		d, err := c.codec.Append(nil, s)
		if err != nil {
			return fmt.Errorf("split %q: %w", s.SplitID(), err)
		}
		e.Splits[i] = d
	}
	return c.Send(subtask, e)
}

func (c enumeratorContext[S]) NoMoreSplits(subtask int) error {
	return c.Send(subtask, stage.SourceEvent{NoMoreSplits: true})
}

func (c enumeratorContext[S]) SendEvent(subtask int, event any) error {
	return c.Send(subtask, stage.SourceEvent{Custom: event})
}
