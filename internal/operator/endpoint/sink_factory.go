package endpoint

import (
	"context"
	"fmt"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/contract/prior"
	"github.com/weirstream/weir/internal/encoding/readback"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
)

// Sink is the stage.SinkFactory of a connector.Sink.
type Sink struct {
	committables
	connector interface{ Delivery() connector.Delivery }
	records   *erased.Type
	newWriter func(connector.SinkContext) (*writer, error)
}

// writer is a connector.Writer without the type of the records.
type writer struct {
	untypedWriter
	write func(vals erased.Slice, times []int64) error
}

type untypedWriter interface {
	Flush(ctx context.Context) error
	Committed(checkpoint int64) error
	Close() error
}

// committables is the part of a Sink that depends on the type of the committables.
type committables interface {
	stage.CommittableDescriber
	NewCommitter(c connector.CommitterContext) (stage.Committer, error)
	CommittableFormat() codec.Format
	neverExpire() bool
	// preCommit returns the encoded committables of a writer. end receives the writer's error, and may
	// replace it.
	preCommit(w untypedWriter, checkpoint int64, end func(error) error) ([][]byte, error)
}

// NewSink returns the factory of a sink.
//
//go:noinline
func NewSink[T, C any](sink connector.Sink[T, C]) *Sink {
	return &Sink{&commitment[C]{sink}, sink, erased.Of[T](), func(c connector.SinkContext) (*writer, error) {
		w, err := sink.NewWriter(c)
		return &writer{w, func(vals erased.Slice, times []int64) error { return w.Write(erased.Values[T](vals), times) }}, err
	}}
}

// NewOperator implements stage.Factory.
func (s *Sink) NewOperator() stage.Operator {
	o := &sinkOp{sink: s}
	o.In[0].Receive = o.receive
	return o
}

// Delivery implements stage.SinkFactory.
func (s *Sink) Delivery() connector.Delivery { return s.connector.Delivery() }

// MayExpire implements stage.SinkFactory.
func (s *Sink) MayExpire() bool { return s.Delivery() == connector.ExactlyOnce && !s.neverExpire() }

// Connector implements graph.ConnectorFactory.
func (s *Sink) Connector() any { return s.connector }

// commitment implements committables.
type commitment[C any] struct {
	sink interface {
		NewCommitter(connector.CommitterContext) (connector.Committer[C], error)
		CommittableCodec() codec.Codec[C]
	}
}

func (b *commitment[C]) preCommit(w untypedWriter, checkpoint int64, end func(error) error) (encoded [][]byte, err error) {
	cs, err := w.(interface{ PreCommit(int64) ([]C, error) }).PreCommit(checkpoint)
	if err := end(err); err != nil || len(cs) == 0 {
		return nil, err
	}
	c := b.sink.CommittableCodec()
	encoded = make([][]byte, len(cs))
	for i := 0; i < len(cs) && err == nil; i++ {
		encoded[i], err = c.Append(nil, cs[i])
	}
	return encoded, err
}

func (b *commitment[C]) NewCommitter(c connector.CommitterContext) (stage.Committer, error) {
	inner, err := b.sink.NewCommitter(c)
	if err != nil || inner == nil {
		return nil, err
	}
	return &committer[C]{inner: inner, codec: b.sink.CommittableCodec()}, nil
}

func (b *commitment[C]) CommittableFormat() codec.Format {
	if c := b.sink.CommittableCodec(); c != nil {
		return c.Format()
	}
	return codec.Format{}
}

// neverExpire reports whether the committables are files or parts of a write-ahead log. Their codec has the marker,
// and not their sink, so that it covers every sink that commits only those, but no sink that adds a transaction.
func (b *commitment[C]) neverExpire() bool {
	_, ok := b.sink.CommittableCodec().(interface{ NeverExpires() })
	return ok
}

// DescribeCommittable implements stage.CommittableDescriber.
func (b *commitment[C]) DescribeCommittable(data []byte) (string, error) {
	c, err := readback.Decode(b.sink.CommittableCodec(), data)
	if err != nil {
		return "", err
	}
	return fmt.Sprint(c), nil
}

// committer decodes committables for a typed committer.
type committer[C any] struct {
	inner connector.Committer[C]
	codec codec.Codec[C]
}

func (c *committer[C]) Commit(ctx context.Context, data [][]byte) error {
	cs, err := c.decode(data)
	if err != nil {
		return err
	}
	return c.inner.Commit(ctx, cs)
}

func (c *committer[C]) decode(data [][]byte) ([]C, error) {
	cs := make([]C, len(data))
	for i, d := range data {
		v, err := readback.Decode(c.codec, d)
		if err != nil {
			return nil, fmt.Errorf("committable: %w", err)
		}
		cs[i] = v
	}
	return cs, nil
}

// Inspect implements stage.Inspector.
func (c *committer[C]) Inspect(ctx context.Context, data [][]byte) error {
	inspector, ok := c.inner.(connector.Inspector[C])
	if !ok {
		return nil
	}
	cs, err := c.decode(data)
	if err != nil {
		return err
	}
	return inspector.Inspect(ctx, cs)
}

// FindOutput implements prior.Finder.
func (c *committer[C]) FindOutput(ctx context.Context, q prior.Query) (prior.Output, error) {
	return prior.Find(ctx, c.inner, q)
}

func (c *committer[C]) Sweep(ctx context.Context, stillNewest func() error) error {
	return c.inner.Sweep(ctx, stillNewest)
}

func (c *committer[C]) Close() error { return c.inner.Close() }
