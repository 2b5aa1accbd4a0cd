package endpoint

import (
	"context"
	"errors"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
)

// Redirect implements stage.Redirector.
func (s *Sink) Redirect(open func() (stage.RecordWriter, error)) stage.SinkFactory {
	return &Sink{redirected{}, redirected{}, s.records, func(connector.SinkContext) (*writer, error) {
		w, err := open()
		return &writer{redirectedWriter{w}, func(vals erased.Slice, times []int64) error {
			return w.WriteRecords(func(i int) any { return s.records.Pointer(s.records.At(vals, i)) }, times)
		}}, err
	}}
}

// redirected is the connector of a redirected sink, which has no committables.
type redirected struct{}

func (redirected) Delivery() connector.Delivery    { return connector.None }
func (redirected) CommittableFormat() codec.Format { return codec.Format{} }
func (redirected) neverExpire() bool               { return true }

func (redirected) NewCommitter(connector.CommitterContext) (stage.Committer, error) { return nil, nil }

func (redirected) DescribeCommittable([]byte) (string, error) { return "", errors.ErrUnsupported }

func (redirected) preCommit(_ untypedWriter, _ int64, end func(error) error) ([][]byte, error) {
	return nil, end(nil)
}

type redirectedWriter struct{ stage.RecordWriter }

func (redirectedWriter) Flush(context.Context) error { return nil }
func (redirectedWriter) Committed(int64) error       { return nil }
