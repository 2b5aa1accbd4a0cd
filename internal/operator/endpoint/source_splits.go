package endpoint

import (
	"context"
	"fmt"
	"reflect"
	"slices"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/contract/ability"
	"github.com/weirstream/weir/internal/contract/misuse"
	"github.com/weirstream/weir/internal/encoding/readback"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/state"
)

// splitSource is the part of a Source that depends on the types of the splits and of the enumerator's state.
type splitSource interface {
	stage.SplitDescriber
	EnumeratorFormat() codec.Format
	SplitFormat() codec.Format
	NewEnumerator(c stage.EnumeratorContext, restored []byte) (stage.Enumerator, error)
	// Input is graph.Node.Input.
	Input() ability.Input
	// splitCodec returns the codec of the splits, for its optional methods.
	splitCodec() any
	checkStored(op *snapshot.Operator) error
	checkSplits(stored *codec.Format) error
	// prepareSplits decodes splits. It returns their ids, and a function that adds them to a reader.
	prepareSplits(r untypedReader, encoded [][]byte) (ids []string, add func() error, err error)
	// snapshotSplits takes the snapshot of a reader. end receives the reader's error, and may replace it.
	snapshotSplits(ctx context.Context, r untypedReader, checkpoint int64, end func(error) error) (stage.Part, error)
}

// enumeration implements splitSource.
type enumeration[S connector.Split, E any] struct {
	src interface {
		SplitCodec() codec.Codec[S]
		EnumeratorCodec() codec.Codec[E]
		NewEnumerator(connector.EnumeratorContext[S], *E) (connector.Enumerator[S, E], error)
	}
}

func (b *enumeration[S, E]) EnumeratorFormat() codec.Format { return b.src.EnumeratorCodec().Format() }
func (b *enumeration[S, E]) SplitFormat() codec.Format      { return b.src.SplitCodec().Format() }

func (b *enumeration[S, E]) Input() ability.Input { return ability.InputOf(b.src.EnumeratorCodec()) }

func (b *enumeration[S, E]) splitCodec() any { return b.src.SplitCodec() }

func (b *enumeration[S, E]) prepareSplits(r untypedReader, encoded [][]byte) (ids []string, add func() error, err error) {
	var splits []S
	if len(encoded) > 0 {
		splits, err = b.decodeSplits(encoded)
	}
	for _, s := range splits {
		ids = append(ids, s.SplitID())
	}
	return ids, func() error { return r.(interface{ AddSplits([]S) error }).AddSplits(splits) }, err
}

func (b *enumeration[S, E]) snapshotSplits(
	ctx context.Context, r untypedReader, checkpoint int64, end func(error) error,
) (stage.Part, error) {
	splits, err := r.(interface{ Snapshot(int64) ([]S, error) }).Snapshot(checkpoint)
	if err := end(err); err != nil {
		return stage.Part{}, err
	}
	c := b.src.SplitCodec()
	p := stage.Part{SplitFormat: new(c.Format())}
	p.Splits, err = encodeSplits(c, splits)
	if err != nil {
		return p, err
	}
	misuse.Warn(ctx, misuse.DroppedPosition(c, splits, func(i int) []byte { return p.Splits[i] }, checkpoint))
	return p, nil
}

func encodeSplits[S connector.Split](c codec.Codec[S], splits []S) (encoded [][]byte, err error) {
	encoded = make([][]byte, len(splits))
	for i, s := range splits {
		if encoded[i], err = c.Append(nil, s); err != nil {
			return nil, fmt.Errorf("split %q: %w", s.SplitID(), err)
		}
	}
	return encoded, nil
}

func (b *enumeration[S, E]) checkStored(op *snapshot.Operator) error {
	if err := snapshot.CheckConnectorFormat(op.SplitFormat, b.src.SplitCodec().Format()); err != nil {
		return fmt.Errorf("%w of the splits: %w", state.ErrIncompatible, err)
	}
	if err := snapshot.CheckConnectorFormat(op.EnumeratorFormat, b.src.EnumeratorCodec().Format()); err != nil {
		return fmt.Errorf("%w of the enumerator: %w", state.ErrIncompatible, err)
	}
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
func (b *enumeration[S, E]) decodeEnumerator(stored []byte) (*E, error) {
	if stored == nil {
		return nil, nil
	}
	v, err := readback.Decode(b.src.EnumeratorCodec(), stored)
	if err != nil {
		return nil, fmt.Errorf("%w of the enumerator: %w: give a source of another kind a new id, or start with --fresh", state.ErrIncompatible, err)
	}
	return &v, nil
}

func (b *enumeration[S, E]) checkSplits(stored *codec.Format) error {
	if now := b.src.SplitCodec().Format(); stored != nil && stored.ID != now.ID {
		return fmt.Errorf("%w: its splits are stored as %s, but the source uses %s: give a source of another kind a new id, or start with --fresh",
			state.ErrIncompatible, stored.ID, now.ID)
	}
	return nil
}

func (b *enumeration[S, E]) decodeSplits(stored [][]byte) ([]S, error) {
	c := b.src.SplitCodec()
	splits := make([]S, len(stored))
	for i, d := range stored {
		s, err := readback.Decode(c, d)
		if err != nil {
			return nil, fmt.Errorf("split: %w: %w", state.ErrIncompatible, err)
		}
		splits[i] = s
	}
	return splits, nil
}

func (b *enumeration[S, E]) NewEnumerator(c stage.EnumeratorContext, restored []byte) (stage.Enumerator, error) {
	from, err := b.decodeEnumerator(restored)
	if err != nil {
		return nil, err
	}
	inner, err := b.src.NewEnumerator(&enumeratorContext[S]{c, b.src.SplitCodec()}, from)
	if err != nil {
		return nil, err
	}
	return &enumerator[S, E]{host: c, inner: inner, codec: b.src.EnumeratorCodec(), decode: b.decodeSplits}, nil
}

// DescribeSplit implements stage.SplitDescriber.
func (b *enumeration[S, E]) DescribeSplit(data []byte) (id, position string, err error) {
	s, err := readback.Decode(b.src.SplitCodec(), data)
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
	host   stage.EnumeratorContext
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
	encoded, err := e.codec.Append(nil, v)
	if err != nil {
		return nil, err
	}
	misuse.Warn(e.host.Context(), misuse.DroppedEnumeration(e.codec, v, encoded))
	return encoded, nil
}

// enumeratorContext encodes the splits an enumerator assigns.
type enumeratorContext[S connector.Split] struct {
	stage.EnumeratorContext
	codec codec.Codec[S]
}

func (c *enumeratorContext[S]) Assign(subtask int, splits ...S) error {
	encoded, err := encodeSplits(c.codec, splits)
	if err != nil {
		return err
	}
	return c.Send(subtask, stage.SourceEvent{Splits: encoded})
}

func (c *enumeratorContext[S]) NoMoreSplits(subtask int) error {
	return c.Send(subtask, stage.SourceEvent{NoMoreSplits: true})
}

func (c *enumeratorContext[S]) SendEvent(subtask int, event any) error {
	return c.Send(subtask, stage.SourceEvent{Custom: event})
}

// checkStoredFields returns an error if c would misread the stored values of a source. Avro has no
// field names in its bytes, so each value must decode alike with and without the stored schema.
// Other codecs are responsible for their own older versions.
func checkStoredFields[T any](what string, c codec.Codec[T], stored *codec.Format, values ...[]byte) error {
	if stored == nil || stored.ID != "avro" || c.Format().ID != "avro" || *stored == c.Format() {
		return nil
	}
	resolved, err := codec.Resolve(c, *stored)
	misread := func(data []byte) bool {
		want, wantErr := readback.Decode(resolved, data)
		got, gotErr := readback.Decode(c, data)
		return wantErr != nil || gotErr != nil || !reflect.DeepEqual(got, want)
	}
	if len(values) == 0 || err == nil && !slices.ContainsFunc(values, misread) {
		return nil
	}
	return fmt.Errorf("%w: the type of its %s has changed from %s to %s: keep the stored fields and their order (tag a renamed field avro:\"New,alias=Old\"), or give the source a new id",
		state.ErrIncompatible, what, stored.Describe(), c.Format().Describe())
}
