package endpoint

import (
	"cmp"
	"fmt"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/eventtime/splittime"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/jobcontext"
)

// Row is the record of the source of table.From: an upsert with its origin.
type Row[K comparable, V any] struct {
	Key    K
	Value  *V
	Origin jobcontext.RowOrigin `json:",omitzero"`
}

// NewRowSource is NewSource for a source that emits a Row for each upsert, and one for each jobcontext.ReloadEnd.
//
//go:noinline
func NewRowSource[K comparable, V any, S connector.Split, E any](
	src connector.Source[connector.Upsert[K, V], S, E], strategy *splittime.Strategy,
) *Source {
	s := NewSource(src, strategy)
	s.emitRows(erased.Of[Row[K, V]](), func(upserts erased.Slice, times []int64, batch *jobcontext.RowBatch, reused erased.Slice) erased.Slice {
		rows := erased.Values[Row[K, V]](reused)[:0]
		for i, u := range erased.Values[connector.Upsert[K, V]](upserts) {
			rows = append(rows, Row[K, V]{u.Key, u.Value, batch.Origin(i, times[i])})
		}
		for range batch.Ended {
			rows = append(rows, Row[K, V]{Origin: jobcontext.RowOrigin{Split: uint32(batch.Reloading), Kind: jobcontext.ReloadEnd}})
		}
		return erased.SliceOf(rows)
	})
	return s
}

// rowConverter returns the rows of one poll, in the memory of reused.
type rowConverter func(upserts erased.Slice, times []int64, batch *jobcontext.RowBatch, reused erased.Slice) erased.Slice

// emitRows makes the readers of s convert their upserts to records of the type rows.
func (s *Source) emitRows(rows *erased.Type, convert rowConverter) {
	newReader := s.newReader
	s.records, s.emitsRows = rows, true
	s.newReader = func(c connector.ReaderContext, limit int) (*reader, error) {
		r, err := newReader(c, limit)
		batch, poll, upserts := jobcontext.From(c.Context()).Rows, r.poll, r.vals
		r.vals = new(erased.Slice)
		r.poll = func() (connector.Status, error) {
			*batch = jobcontext.RowBatch{}
			status, err := poll()
			if len(*r.times) != upserts.Len {
				return status, cmp.Or(err, errTimestamps(upserts.Len, len(*r.times)))
			}
			*r.vals = convert(*upserts, *r.times, batch, *r.vals)
			for range batch.Ended {
				*r.times = append(*r.times, connector.NoTimestamp)
			}
			return status, err
		}
		return r, err
	}
}

func errTimestamps(records, times int) error {
	return fmt.Errorf("reader returned %d records with %d timestamps", records, times)
}
