package kafka

import (
	"context"
	"hash/maphash"

	"github.com/twmb/franz-go/pkg/kgo"
)

// maxTrackedRows bounds the memory of a search for rows to about 40 MB.
const maxTrackedRows = 1 << 20

// hasTransactionalRow reports whether the partition has a key whose last committed record is no tombstone and was written
// in a transaction. Any other row is another writer's. Each scan follows at most limit keys to the end of the partition.
func (r *partitionReader) hasTransactionalRow(ctx context.Context, limit int) (bool, error) {
	for from := r.start; from < r.end; {
		s := rowSearch{limit: limit, seed: maphash.MakeSeed(), rows: map[uint64]struct{}{}, open: map[int64][]rowChange{}, from: from, next: r.end}
		if err := r.scan(ctx, from, s.add); err != nil {
			return false, err
		}
		if len(s.rows) > 0 {
			return true, nil
		}
		from = s.next
	}
	return false, nil
}

// rowSearch is one scan of hasTransactionalRow.
type rowSearch struct {
	limit int
	seed  maphash.Seed
	// rows holds the hashes of the keys that have a row.
	rows map[uint64]struct{}
	// open holds the changes of the transactions that have not ended, by producer id.
	open map[int64][]rowChange
	// from is where this scan begins, and next is the lowest offset of a row for which rows had no room.
	from, next int64
}

type rowChange struct {
	key    uint64
	offset int64
	// sets is false if the record removes the key's row, or replaces it with that of another writer.
	sets bool
}

// add always returns true, so that a scan continues to the end.
func (s *rowSearch) add(r *kgo.Record) bool {
	if r.Attrs.IsControl() {
		if string(r.Key) == commitControlKey {
			for _, change := range s.open[r.ProducerID] {
				s.apply(change)
			}
		}
		delete(s.open, r.ProducerID)
		return true
	}
	change := rowChange{key: maphash.Bytes(s.seed, r.Key), offset: r.Offset}
	if r.Attrs.IsTransactional() {
		change.sets = r.Value != nil
		s.open[r.ProducerID] = append(s.open[r.ProducerID], change)
	} else {
		s.apply(change)
	}
	return true
}

func (s *rowSearch) apply(c rowChange) {
	switch {
	case !c.sets:
		delete(s.rows, c.key)
	case len(s.rows) < s.limit || c.offset == s.from: // The next scan must begin later than this one.
		s.rows[c.key] = struct{}{}
	default:
		s.next = min(s.next, c.offset)
	}
}
