package lsm

import (
	"bytes"
	"io"
	"slices"

	"github.com/cockroachdb/pebble/v2"
)

// A patch (heap.IsPatch) is stored as a merge operand. Pebble appends it to the key's row whenever
// it reads or compacts the row, and a new row or a deletion supersedes both.

// newMerger returns a merger with the name and the results of Pebble's default merger. That merger
// copies its whole result for each operand, which takes quadratic time for a row with many patches.
func newMerger() *pebble.Merger {
	return &pebble.Merger{Name: pebble.DefaultMerger.Name, Merge: func(_, value []byte) (pebble.ValueMerger, error) {
		return &operands{newer: bytes.Clone(value)}, nil
	}}
}

// operands concatenates merge operands, oldest first.
type operands struct {
	// older precedes newer and is ordered newest first.
	older [][]byte
	newer []byte
}

func (o *operands) MergeNewer(value []byte) error {
	o.newer = append(o.newer, value...)
	return nil
}

func (o *operands) MergeOlder(value []byte) error {
	o.older = append(o.older, bytes.Clone(value))
	return nil
}

func (o *operands) Finish(bool) ([]byte, io.Closer, error) {
	slices.Reverse(o.older)
	return bytes.Join(append(o.older, o.newer), nil), nil, nil
}
