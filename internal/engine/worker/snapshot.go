package worker

import (
	"context"
	"errors"
	"fmt"
	"path"
	"runtime/pprof"
	"time"

	"github.com/weirstream/weir/internal/base/killpoint"
	"github.com/weirstream/weir/internal/base/redact"
	"github.com/weirstream/weir/internal/engine/coord"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/localcopy"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/state/heap"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// taskHost is the stage.Host of a subtask.
type taskHost struct{ *Subtask }

// Ended implements stage.Host.
func (h taskHost) Ended(t stage.TaskID) { h.reporter.Ended(t) }

// Snapshot implements stage.Host. It reports the committables on the task's goroutine,
// which keeps them in barrier order, and writes the parts on another goroutine.
func (h taskHost) Snapshot(t stage.TaskID, b *stage.Barrier, parts []stage.Part, took time.Duration) {
	for _, p := range parts {
		if len(p.Committables) > 0 {
			h.reporter.Prepared(t, b.ID, p.Operator, p.CommittableFormat, p.Committables)
		}
	}
	if h.worker.cfg.Stepped {
		h.writeAndReport(b, parts, took)
		return
	}
	h.writers.Go(func() {
		pprof.SetGoroutineLabels(h.ctx) // The work belongs to no single operator.
		h.writeAndReport(b, parts, took)
	})
}

// writeAndReport writes the parts and answers the barrier with Ack or Decline.
func (s *Subtask) writeAndReport(b *stage.Barrier, parts []stage.Part, took time.Duration) {
	killpoint.Reach("snapshot.write")
	// This measures elapsed time. Measuring CPU time would need a locked thread,
	// which the scheduler would have to wake after every yield.
	begin := time.Now()
	ack, err := s.write(s.ctx, s.ID, b, parts)
	killpoint.Reach("snapshot.written")
	if err != nil {
		var codec encodeError
		if errors.As(err, &codec) {
			err = stage.WithoutContent(s.ctx, redact.AboutRecord(err))
		}
		// After a failure of the local disk, entries that were being flushed may be lost.
		if errors.As(err, &codec) || errors.Is(err, heap.ErrTier) {
			s.reporter.Fail(attemptError{fmt.Errorf("snapshot %d: %w", b.ID, err)})
		}
		s.reporter.Decline(s.ID, b.ID, err)
		return
	}
	ack.BarrierNanos, ack.AsyncNanos = int64(took), int64(time.Since(begin))
	s.reporter.Ack(ack)
}

// write stores the keyed state and the large operator state of the parts, releases the parts,
// and returns the acknowledgment.
func (s *Subtask) write(ctx context.Context, t stage.TaskID, b *stage.Barrier, parts []stage.Part) (coord.Ack, error) {
	ack := coord.Ack{Task: t, ID: b.ID}
	defer release(parts)
	nodes := make(map[string]*graph.Node, len(s.stage.Nodes))
	for _, n := range s.stage.Nodes {
		nodes[n.ID] = n
	}
	for _, p := range parts {
		ack.Operators = append(ack.Operators, s.operator(t, b, nodes[p.Operator], p))
	}
	local := s.beginCopy(b) // Also without keyed state, so that the checkpoint replaces the restored files.
	defer local.Close()
	groups, ok := keyedGroups(parts)
	if !ok && !hasLargeLists(parts) {
		return ack, nil
	}
	if s.files.isAborted(b.ID) {
		return ack, abortedError(b.ID)
	}
	blobs, dir := b.Target.Blobs, b.Target.Dir
	// The flush to the local disk cannot report its progress.
	flushed := s.worker.cfg.OnDiskWork()
	err := flushDirty(parts, allowsOwnFiles(b))
	flushed()
	if err != nil {
		return ack, err
	}
	reusesTables := s.worker.disk != nil && s.worker.cfg.Checkpoint.Incremental
	if b.Kind == snapshot.Final && reusesTables && !s.worker.cfg.Stepped {
		s.worker.awaitEarlierUploads(ctx, s.files, b.ID)
	}
	share := b.Kind != snapshot.Savepoint
	if share {
		s.files.uploads.Forget(func(name string) bool { return s.worker.cfg.LocalCopy.IsLost(path.Join(dir, name)) })
		if gone := s.worker.shared.forgetMissing(ctx, s.files.uploads, b); len(gone) > 0 {
			s.worker.cfg.Logger.Warn("files of earlier checkpoints were deleted while the job was running: this checkpoint writes their content again, but the earlier checkpoints cannot be restored. Do not delete files in the job's directory by hand",
				"snapshot", b.ID, "stage", t.Stage, "subtask", t.Subtask, "files", len(gone), "first", gone[0])
		}
	}
	up := s.files.uploads.Begin(b.ID, local.Through(blobs), dir, share)
	if share && s.worker.packer != nil {
		up.PackWith(s.worker.packer)
	}
	measure := func(file *snapshot.FileWriter) {
		ack.OperatorBytes = map[string]int64{}
		file.EachPart(func(operator string, size int64) { ack.OperatorBytes[operator] += size })
	}
	defer s.worker.writes.await(ctx)()
	rest, err := storeParts(ctx, b, up, parts, ack.Operators)
	if err == nil && len(rest) > 0 {
		err = s.stream(ctx, b.ID, func(ctx context.Context) error { return writeFile(ctx, up, groups, parts, rest, measure) })
	}
	if err == nil && hasLargeLists(parts) {
		release(parts) // A task writes more slowly while its state is frozen.
		err = s.storeLists(ctx, up, ack.Operators)
	}
	if err != nil {
		s.abandon(b, up)
		return ack, err
	}
	up.Done()
	local.Done(up.Files(), up.Packed())
	ack.Files = up.Files()
	ack.Packed = up.Packed()
	ack.Bytes = up.Bytes()
	return ack, nil
}

// beginCopy returns nil unless the files of the snapshot go to the local copy too.
func (s *Subtask) beginCopy(b *stage.Barrier) *localcopy.Upload {
	if b.Kind == snapshot.Savepoint || s.files.isAborted(b.ID) {
		return nil
	}
	return s.worker.cfg.LocalCopy.BeginUpload(s.worker.cfg.Lineage, b.ID, b.Target.Dir)
}

// stream calls write within the disk's limit of concurrent streams, if the worker has a disk. An
// aborted snapshot gives up its turn, so that a stalled upload does not block later snapshots.
func (s *Subtask) stream(ctx context.Context, id int64, write func(context.Context) error) error {
	if s.worker.disk == nil {
		return write(ctx)
	}
	return s.files.untilAborted(ctx, id, func(ctx context.Context) error {
		return s.worker.disk.Stream(ctx, func() error { return write(ctx) })
	})
}

// allowsOwnFiles reports whether parts may write files in their own format (see stage.StoringPart).
// A canonical savepoint does not allow that.
func allowsOwnFiles(b *stage.Barrier) bool { return b.Kind != snapshot.Savepoint || b.Native }

// abandonTimeout bounds the deletion of files that the coordinator will never learn of.
const abandonTimeout = 10 * time.Second

// abandon deletes the files written for a snapshot that failed or was interrupted by the end of the
// attempt.
func (s *Subtask) abandon(b *stage.Barrier, up *snapshot.Upload) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(s.ctx), abandonTimeout)
	defer cancel()
	if err := up.Abandon(ctx); err != nil {
		s.worker.cfg.Logger.Warn("could not delete the files of a failed snapshot", "snapshot", b.ID, "error", err)
	}
}

// storeParts lets each part that can do so write its own files, and records them in the element of
// ops with the same index. It returns the subtask entries of the remaining keyed parts, by operator
// ID. The caller must encode those parts.
func storeParts(ctx context.Context, b *stage.Barrier, up *snapshot.Upload, parts []stage.Part, ops []snapshot.Operator) (map[string]*snapshot.Subtask, error) {
	rest := map[string]*snapshot.Subtask{}
	for i, p := range parts {
		if p.Keyed == nil {
			continue
		}
		sub, stored := &ops[i].Subtasks[0], false
		if storing, ok := p.Keyed.(stage.StoringPart); ok && allowsOwnFiles(b) {
			err := Guard(func() (err error) {
				stored, err = storing.Store(ctx, b, up, sub)
				return err
			})
			if err != nil {
				err = fmt.Errorf("operator %q: %w", p.Operator, err)
				if snapshot.StorageFailed(err) || ctx.Err() != nil || errors.Is(err, heap.ErrTier) {
					return nil, err
				}
				return nil, encodeError{err}
			}
		}
		if !stored {
			rest[p.Operator] = sub
		}
	}
	return rest, nil
}

// flushDirty calls FlushDirty on the frozen state of the parts. Its error is an encodeError unless
// the local disk failed.
func flushDirty(parts []stage.Part, store bool) error {
	for _, p := range parts {
		if p.Keyed == nil {
			continue
		}
		err := Guard(func() error { return p.Keyed.FlushDirty(store) })
		switch {
		case errors.Is(err, heap.ErrTier):
			return err
		case err != nil:
			return encodeError{err}
		}
	}
	return nil
}

// release releases the frozen state of the parts. It may be called more than once.
func release(parts []stage.Part) {
	for _, p := range parts {
		if p.Keyed != nil {
			p.Keyed.Release()
		}
	}
}

// keyedGroups returns the key groups of a task, which are the same for all keyed operators of its
// chain. It returns false if the task has no keyed state.
func keyedGroups(parts []stage.Part) (keygroup.Range, bool) {
	for _, p := range parts {
		if p.Keyed != nil {
			return p.Keyed.Groups(), true
		}
	}
	return keygroup.Range{}, false
}

// operator converts a part to its entry in the snapshot's metadata.
func (s *Subtask) operator(t stage.TaskID, b *stage.Barrier, node *graph.Node, p stage.Part) snapshot.Operator {
	op := snapshot.Operator{
		ID: p.Operator, Kind: node.Kind, Revision: node.Revision, Parallelism: s.stage.Parallelism,
		SplitFormat: p.SplitFormat, CommittableFormat: p.CommittableFormat,
		Subtasks: []snapshot.Subtask{{Index: t.Subtask, Unkeyed: p.Unkeyed}},
	}
	if node.Rows != graph.NoRows || node.ReloadsTables {
		op.Table = new(p.Table)
	}
	if node.Role == graph.Source {
		op.Subtasks[0].RecordNames = s.recordNames.All()
	}
	if node.Decimals != nil {
		op.DecimalForm, op.KeysChecked = s.decimals.Form, !s.legacyKeys
	}
	if f, ok := node.Body.(stage.RestoreNoter); ok {
		op.JSONMembers = f.JSONMembers()
	}
	if p.Keyed != nil {
		k := p.Keyed.KeyFormat()
		op.KeyFormat = &k
		op.States = p.Keyed.States()
		op.MaxParallelism = s.stage.MaxParallelism
		op.LSM = s.worker.disk != nil
	}
	for _, c := range p.Committables {
		op.Committables = append(op.Committables, snapshot.Committable{Checkpoint: b.ID, Subtask: t.Subtask, Data: c})
	}
	return op
}
