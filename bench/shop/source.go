package main

import (
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/datagen"
)

// quietSource delivers a sequence as its initial load, and then waits like the source of an unused database.
type quietSource struct{ *datagen.Sequence[int64] }

func (quietSource) Bounded() bool { return false }

func (s quietSource) NewReader(ctx connector.ReaderContext) (connector.Reader[int64, datagen.Split], error) {
	r, err := s.Sequence.NewReader(ctx)
	return &quietReader{Reader: r}, err
}

type quietReader struct {
	connector.Reader[int64, datagen.Split]
	loaded bool
}

func (r *quietReader) Poll(out *connector.Output[int64]) (connector.Status, error) {
	status, err := r.Reader.Poll(out)
	if status == connector.End {
		r.loaded, status = true, connector.Nothing
	}
	return status, err
}

func (r *quietReader) InitialBacklog() (int64, bool) {
	if r.loaded {
		return 0, true
	}
	return -1, true
}
