package kafka

import (
	"encoding/binary"
	"slices"

	"github.com/weirstream/weir/internal/encoding/varint"
	"github.com/weirstream/weir/internal/jobcontext"
)

// tableSplit is what the split of a table has in addition.
type tableSplit struct {
	// Compaction keeps each tombstone that the table needs for delete.retention.ms from currentAt, in Unix milliseconds.
	// At that time the table had read the whole partition, or nothing of it. currentAt may also be unknownTime or unread.
	currentAt int64
	// checkedTo is the offset before which the table has missed no tombstone.
	checkedTo int64

	// reload is noReload, or the kind of the records before the offset repeatsTo, which the table has received before.
	reload    jobcontext.RowKind
	repeatsTo int64
	// reloading is the number of splits in the reload.
	reloading int32
}

const (
	// unknownTime is the currentAt of a split from an earlier release.
	unknownTime = 0
	// unread is the currentAt of a split that no reader has had since its discovery, or since the start of its reload.
	unread = -1

	noReload = jobcontext.NewRow
)

// withoutReload returns the split at the position up to which the table has received its records.
func (s Split) withoutReload() Split {
	if s.table.reload != noReload && s.Next < s.table.repeatsTo {
		s = s.At(s.table.repeatsTo, -1)
	}
	s.table = tableSplit{currentAt: s.table.currentAt, checkedTo: s.table.checkedTo}
	return s
}

// forReload returns the split at the start of a reload. The reader passes the offsets that compaction has removed.
func (s Split) forReload(kind jobcontext.RowKind, splits int) Split {
	s.table = tableSplit{currentAt: unread, reload: kind, repeatsTo: s.withoutReload().Next, reloading: int32(splits)}
	return s.At(0, -1)
}

// appendTableParts appends the tableSplit of each split, unless all are zero.
func appendTableParts(dst []byte, splits ...Split) []byte {
	if !slices.ContainsFunc(splits, func(s Split) bool { return s.table != tableSplit{} }) {
		return dst
	}
	for _, s := range splits {
		t := s.table
		for _, n := range []int64{t.currentAt, t.checkedTo, int64(t.reload), t.repeatsTo, int64(t.reloading)} {
			dst = binary.AppendVarint(dst, n)
		}
	}
	return dst
}

func readTablePart(in *varint.Reader) tableSplit {
	return tableSplit{
		currentAt: in.Int64(), checkedTo: in.Int64(),
		reload: jobcontext.RowKind(in.Int32()), repeatsTo: in.Int64(), reloading: in.Int32(),
	}
}
