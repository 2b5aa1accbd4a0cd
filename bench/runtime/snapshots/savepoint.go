package main

import (
	"context"
	"encoding/binary"
	"errors"
	"io"

	"github.com/weirstream/weir/internal/base/buildinfo"
	"github.com/weirstream/weir/internal/state/cell"
	"github.com/weirstream/weir/internal/state/heap"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage/file"
	"github.com/weirstream/weir/state"
)

const savepointName = "savepoint"

// writeSavepoint writes a canonical savepoint under dir in which each key has a count of one. It
// does not use package savepoint, which would hold all state in memory.
func writeSavepoint(ctx context.Context, dir string, keys int64) error {
	reg := state.NewRegistry("count")
	state.ValueIn[value](reg, "count")
	key, err := heap.KeyFormat[int64]()
	if err != nil {
		return err
	}
	blobs, f := file.New(dir), snapshot.File{Name: snapshot.Name("count", 0, 1)}
	op := snapshot.Operator{
		ID: "count", Kind: "process", Parallelism: 1, MaxParallelism: groups,
		KeyFormat: &key, States: heap.Layout((*cell.Registry)(reg).Fields()), Subtasks: []snapshot.Subtask{{File: f.Name}},
	}
	err = blobs.Put(ctx, savepointName+"/"+f.Name, func(to io.Writer) (closed error) {
		w := snapshot.NewFileWriter(to, snapshot.None)
		err := writeGroups(ctx, w, &op, keys)
		f.Size, f.CRC, closed = w.Close()
		return errors.Join(err, closed)
	})
	if err != nil {
		return err
	}
	return snapshot.Store(ctx, blobs, savepointName, &snapshot.Metadata{
		Job: "snapshots", Kind: snapshot.Savepoint, Weir: buildinfo.Read().Weir, Lineage: "generated", Attempt: 1, ID: 1,
		KeyHash: keygroup.HashName, Operators: []snapshot.Operator{op}, Files: []snapshot.File{f},
	})
}

func writeGroups(ctx context.Context, w *snapshot.FileWriter, op *snapshot.Operator, keys int64) error {
	hasher, err := keygroup.NewHasher[int64]()
	if err != nil {
		return err
	}
	var data []byte
	var lists [sortedTogether][]row
	for first := 0; first < groups; first += sortedTogether {
		sortRows(&lists, hasher.Hash, keys, func(group int) int { return group - first })
		for i, list := range lists {
			data = data[:0]
			for _, r := range list {
				data = appendEntry(data, r.key())
			}
			if err := errors.Join(w.BeginGroup(first+i), w.Section(op.ID, *op.KeyFormat, op.States[0], len(list), data), w.EndGroup(), ctx.Err()); err != nil {
				return err
			}
		}
	}
	return nil
}

func appendEntry(data []byte, key int64) []byte {
	var v value
	v.count(key)
	data = binary.LittleEndian.AppendUint64(data, uint64(key))
	return append(binary.LittleEndian.AppendUint64(data, uint64(v.N)), v.Rest[:]...)
}
