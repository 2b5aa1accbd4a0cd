package connectortest

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/encoding/readback"
)

// untypedCase is a SinkCase whose records are numbers and whose committables are encoded, so that
// the suite needs no type parameters.
type untypedCase struct {
	newSink             func() untypedSink
	read                func() ([]int, error)
	delayed, idempotent bool
	timeout             time.Duration
}

type untypedSink interface {
	Delivery() connector.Delivery
	newWriter(ctx connector.SinkContext) (*untypedWriter, error)
	// newCommitter returns nil if the sink has no committer.
	newCommitter(ctx connector.CommitterContext) (*untypedCommitter, error)
}

// writerMethods are the methods of a connector.Writer that have no type parameter.
type writerMethods interface {
	Flush(ctx context.Context) error
	Committed(checkpoint int64) error
	Close() error
}

type untypedWriter struct {
	// inner is the sink's writer, which may implement optional interfaces.
	inner     writerMethods
	write     func(numbers []int, times []int64) error
	preCommit func(checkpoint int64) ([][]byte, error)
}

type untypedCommitter struct {
	commit func(ctx context.Context, committables [][]byte) error
	// inspect is nil unless the committer is a connector.Inspector.
	inspect func(ctx context.Context, committables [][]byte) error
	sweep   func(ctx context.Context, stillNewest func() error) error
	close   func() error
}

func (c SinkCase[T, C]) untyped(t testing.TB) untypedCase {
	if c.Sink == nil || c.Record == nil || c.Read == nil {
		t.Fatal("a SinkCase needs the functions Sink, Record and Read")
	}
	return untypedCase{
		newSink: func() untypedSink { return typedSink[T, C]{c.Sink(), c.Record} },
		read:    c.Read, delayed: c.Delayed, idempotent: c.Idempotent, timeout: cmp.Or(c.Timeout, time.Minute),
	}
}

type typedSink[T, C any] struct {
	connector.Sink[T, C]
	record func(int) T
}

func (s typedSink[T, C]) newWriter(ctx connector.SinkContext) (*untypedWriter, error) {
	w, err := s.NewWriter(ctx)
	if err != nil {
		return nil, err
	}
	committables := s.CommittableCodec()
	write := func(numbers []int, times []int64) error {
		vals := make([]T, len(numbers))
		for i, n := range numbers {
			vals[i] = s.record(n)
		}
		// The engine reuses both slices, so a writer that retains them publishes wrong records.
		defer clear(vals)
		defer clear(times)
		return w.Write(vals, times)
	}
	preCommit := func(checkpoint int64) ([][]byte, error) {
		cs, err := w.PreCommit(checkpoint)
		if err != nil {
			return nil, err
		}
		encoded := make([][]byte, len(cs))
		for i, c := range cs {
			if encoded[i], err = committables.Append(nil, c); err != nil {
				return nil, fmt.Errorf("encode a committable: %w", err)
			}
		}
		return encoded, nil
	}
	return &untypedWriter{inner: w, write: write, preCommit: preCommit}, nil
}

func (s typedSink[T, C]) newCommitter(ctx connector.CommitterContext) (*untypedCommitter, error) {
	c, err := s.NewCommitter(ctx)
	if err != nil || c == nil {
		return nil, err
	}
	untyped := &untypedCommitter{commit: decoding(s.CommittableCodec(), c.Commit), sweep: c.Sweep, close: c.Close}
	if inspector, ok := c.(connector.Inspector[C]); ok {
		untyped.inspect = decoding(s.CommittableCodec(), inspector.Inspect)
	}
	return untyped, nil
}

// decoding returns a function that decodes committables and passes them to fn.
func decoding[C any](c codec.Codec[C], fn func(context.Context, []C) error) func(context.Context, [][]byte) error {
	return func(ctx context.Context, encoded [][]byte) (err error) {
		committables := make([]C, len(encoded))
		for i, data := range encoded {
			if committables[i], err = readback.Decode(c, bytes.Clone(data)); err != nil {
				return fmt.Errorf("decode a committable: %w", err)
			}
		}
		return fn(ctx, committables)
	}
}
