package stream

import (
	"context"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/engine/stage"
)

// Redirect implements stage.Redirector.
func (sinkFactory[T, C]) Redirect(open func() (stage.RecordWriter, error)) stage.SinkFactory {
	return sinkFactory[T, C]{redirectedSink[T, C](open)}
}

// redirectedSink has no committables. It keeps the type C so that it shares the compiled operator
// with the sink that it replaces.
type redirectedSink[T, C any] func() (stage.RecordWriter, error)

func (redirectedSink[T, C]) Delivery() connector.Delivery     { return connector.None }
func (redirectedSink[T, C]) CommittableCodec() codec.Codec[C] { return nil }

func (redirectedSink[T, C]) NewCommitter(connector.CommitterContext) (connector.Committer[C], error) {
	return nil, nil
}

func (open redirectedSink[T, C]) NewWriter(connector.SinkContext) (connector.Writer[T, C], error) {
	w, err := open()
	return redirectedWriter[T, C]{w}, err
}

type redirectedWriter[T, C any] struct{ stage.RecordWriter }

func (w redirectedWriter[T, C]) Write(vals []T, times []int64) error {
	return w.WriteRecords(func(i int) any { return &vals[i] }, times)
}

func (redirectedWriter[T, C]) Flush(context.Context) error  { return nil }
func (redirectedWriter[T, C]) PreCommit(int64) ([]C, error) { return nil, nil }
func (redirectedWriter[T, C]) Committed(int64) error        { return nil }
