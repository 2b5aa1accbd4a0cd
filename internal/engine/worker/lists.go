package worker

import (
	"context"
	"fmt"
	"path"
	"slices"
	"sync"

	"github.com/weirstream/weir/internal/base/concurrent"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
)

// This file stores and restores operator state. A large state is in list files, so the master sees only their names.

func hasLargeLists(parts []stage.Part) bool {
	return slices.ContainsFunc(parts, func(p stage.Part) bool {
		return slices.ContainsFunc(p.Lists, snapshot.ListState.NeedsFiles)
	})
}

// storeLists moves the large operator states of ops to files.
func (s *Subtask) storeLists(ctx context.Context, up *snapshot.Upload, ops []snapshot.Operator) (err error) {
	for _, op := range ops {
		sub := &op.Subtasks[0]
		if sub.Lists, err = s.worker.lists.Put(ctx, up, sub.Lists); err != nil {
			return fmt.Errorf("operator %q: %w", op.ID, err)
		}
	}
	return nil
}

// listShares divides the operator state of each operator once for all its subtasks. It is safe for concurrent use.
type listShares struct {
	mu         sync.Mutex
	byOperator map[string][][]snapshot.ListShare
}

// of returns the shares of op by subtask. The caller must not change them.
func (l *listShares) of(op *snapshot.Operator, parallelism int) [][]snapshot.ListShare {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.byOperator[op.ID]) != parallelism {
		l.byOperator[op.ID] = op.ListShares(parallelism)
	}
	return l.byOperator[op.ID]
}

// listFiles returns the files that hold some shares.
func (r *Restored) listFiles(shares []snapshot.ListShare) (files []snapshot.File) {
	for _, share := range shares {
		for _, name := range share.Files() {
			files = append(files, r.files[name])
		}
	}
	return files
}

// restoreLists sets Restore.Lists in the contexts of the operators. from may be nil.
func (s *Subtask) restoreLists(from *Restored) (err error) {
	read := func(shares []snapshot.ListShare) ([]snapshot.ListState, error) {
		lists, err := s.readLists(from, shares)
		return lists, explainCorrupt(err)
	}
	for i, n := range s.stage.Nodes {
		op, c := from.Operator(n.ID), s.Contexts[i]
		switch {
		case op == nil:
		case n.Asynchronous:
			err = from.restoreCalls(s.stage, c, read)
		default:
			c.Restore.Lists, err = read(from.lists.of(op, c.Parallelism)[c.Subtask])
		}
		if err != nil {
			return fmt.Errorf("operator %q: %w", n.ID, err)
		}
	}
	return nil
}

// readLists returns the states with the items of some shares. The download has usually read their files already.
func (s *Subtask) readLists(from *Restored, shares []snapshot.ListShare) (lists []snapshot.ListState, err error) {
	reader, contents := s.worker.reader, map[string][][]byte{}
	window := concurrent.Window[snapshot.File]{Items: storage.Concurrency(from.Blobs)}
	err = concurrent.InOrder(storage.WithReadAhead(s.ctx, reader.ahead), window, from.listFiles(shares),
		func(ctx context.Context, f snapshot.File) ([][]byte, error) {
			return reader.ListFile(ctx, from.Blobs, path.Join(from.Dir, f.Name), f)
		},
		func(f snapshot.File, items [][]byte, err error) error {
			contents[f.Name] = items
			return err
		})
	if err != nil {
		return nil, err
	}
	for _, share := range shares {
		l, err := share.Resolve(func(file string) [][]byte { return contents[file] })
		if err != nil {
			return nil, err
		}
		lists = append(lists, l)
	}
	return lists, nil
}

// releaseLists frees the encoded items, which the open operators have decoded.
func (s *Subtask) releaseLists() {
	for _, c := range s.Contexts {
		if c.Restore != nil {
			c.Restore.Lists = nil
		}
	}
}
