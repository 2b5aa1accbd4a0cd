package master

import (
	"context"
	"maps"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/engine/worker"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// RestoredAt loads the completed checkpoint id of this attempt, for subtasks that replace
// failed subtasks. For id 0 it returns the snapshot of Restored.
func (m *Master) RestoredAt(ctx context.Context, id int64) (*worker.Restored, error) {
	if id == 0 {
		return m.restored.ForRestart(m.cfg.Graph), nil
	}
	blobs, dir := m.cfg.Start.Blobs, snapshot.CheckpointDir(m.cfg.Graph.Job, id)
	meta, err := snapshot.Load(ctx, blobs, dir)
	if err != nil {
		return nil, err
	}
	r, err := worker.NewRestored(meta, m.cfg.Graph, m.cfg.Plan.RestoreOptions)
	if err != nil {
		return nil, err
	}
	blobs, _ = m.cfg.Start.BlobsFor(dir, meta)
	r.Blobs = m.cfg.Observe(blobs)
	r.Dir = dir
	r.ShareFiles = true
	return r, nil
}

// Replace installs the links to subtasks that were rebuilt from RestoredAt(id), and
// registers the new readers with their enumerators. It blocks while a barrier is between
// the enumerators and the readers, because the new readers lack the assignments that
// precede that barrier. It fails only if ctx ends first.
func (m *Master) Replace(ctx context.Context, links Links, from *worker.Restored, id int64) error {
	replaced := make(chan struct{})
	m.gate.enter(func() {
		next := maps.Clone(*m.links.Load())
		maps.Copy(next, links)
		m.links.Store(&next)
		for source, e := range m.enumerators {
			if readers := e.replacements(links, from.Operator(source), id); len(readers) > 0 {
				e.restart(readers, id)
			}
		}
		close(replaced)
		m.gate.leave()
	})
	select {
	case <-replaced:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// replacements returns the readers of e's source that are among links. stored is the
// source in the checkpoint, or nil. If the source reassigns its splits on restore, each
// reader's stored splits go back to the enumerator.
func (e *enumerator) replacements(links Links, stored *snapshot.Operator, checkpoint int64) (readers []newReader) {
	for i := range e.parallelism {
		link, ok := links[stage.TaskID{Stage: e.id, Subtask: i}]
		if !ok {
			continue
		}
		r := newReader{subtask: i, link: link, hasTimes: stored.HasSplitTimes()}
		if checkpoint != 0 && stored != nil && e.factory.ReassignSplits() {
			r.held = stored.Subtasks[i].Splits
		}
		readers = append(readers, r)
	}
	return readers
}
