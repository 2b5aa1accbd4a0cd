package coord

import (
	"context"
	"errors"
	"fmt"

	"github.com/weirstream/weir/internal/base/killpoint"
	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
)

// publish writes the packs and _metadata of a snapshot that all tasks have acknowledged.
func (d *driver) publish(a Publish) {
	b := d.barriers[a.ID]
	d.published[a.ID] = b
	m := b.metadata(d.pool)
	m.Weir = d.cfg.Version
	m.Release = snapshot.Release
	m.KeyHash = d.cfg.KeyHash
	m.Job = d.cfg.Job
	m.Lineage = d.cfg.Attempt.Lineage
	m.Attempt = d.cfg.Attempt.Number
	m.Ledger, m.Home = d.cfg.Attempt.LedgerID, d.cfg.Blobs.String()
	m.Completed = d.cfg.Now()
	d.progressed = d.progressed || !b.early
	m.OnlyEarly = !d.progressed && !d.cfg.Attempt.Restored.HasProgress()
	if d.cfg.Annotate != nil {
		d.cfg.Annotate(m, b.Stop)
	}
	for _, id := range a.Deletes {
		t := d.stored(id)
		if t.external {
			m.Deletes = append(m.Deletes, t.path)
			continue
		}
		m.Deletes = append(m.Deletes, t.dir)
	}
	committables := 0
	for _, op := range m.Operators {
		committables += len(op.Committables)
	}
	ctx, packed := d.ctx, b.takePacked()
	d.records.do(func() {
		outcome, err := d.store(ctx, b, m, packed)
		d.post(func(d *driver) {
			d.step(Published{ID: b.ID, Outcome: outcome, Committables: committables, Err: err})
		})
	})
}

// store writes the packs and _metadata, and then rereads the ledger. The snapshot is complete only if
// no newer attempt has claimed the job by then.
func (d *driver) store(ctx context.Context, b *barrier, m *snapshot.Metadata, packed []snapshot.Packed) (PublishOutcome, error) {
	ctx, cancel := context.WithTimeout(ctx, d.cfg.Options.Timeout)
	defer cancel()
	killpoint.Reach("metadata.store")
	err := snapshot.StoreWithPacks(ctx, b.blobs, b.dir, m, packed)
	killpoint.Reach("metadata.stored")
	taken := errors.Is(err, storage.ErrExists) && !d.ours(ctx, b)
	if err != nil && !errors.Is(err, storage.ErrExists) {
		return PublishedFailed, fmt.Errorf("write %s/%s in %s: %w", b.dir, snapshot.MetadataName, b.blobs, err)
	}
	// This read must follow the write; see the package comment. It also precedes the verdict on a taken id, because
	// the attempt that has used the id may be a newer one.
	switch err := d.cfg.Attempt.StillNewest(ctx); {
	case errors.Is(err, recovery.ErrFenced):
		return PublishedFenced, err
	case err != nil:
		return PublishedFailed, err
	case taken:
		return PublishedTaken, errIDTaken
	}
	killpoint.Reach("metadata.reread")
	// The receipt precedes the completion, at which sources acknowledge input that they cannot read again.
	if err := d.cfg.Attempt.WriteReceipt(ctx, m); err != nil {
		return PublishedFailed, err
	}
	return PublishedOK, nil
}

// ours reports whether the existing _metadata of b was written by this attempt, in a request whose
// response was lost.
func (d *driver) ours(ctx context.Context, b *barrier) bool {
	m, err := snapshot.Load(ctx, b.blobs, b.dir)
	return err == nil && d.ref(b).Same(recovery.RefOf(m, ""))
}

func (d *driver) ref(b *barrier) recovery.Ref {
	r := recovery.Ref{Lineage: d.cfg.Attempt.Lineage, Attempt: d.cfg.Attempt.Number, ID: b.ID, Path: b.dir, External: b.external}
	if b.external {
		r.Path = b.path
	}
	return r
}

// refOf returns the Ref of this attempt's snapshot id, or nil if id is 0.
func (d *driver) refOf(id int64) *recovery.Ref {
	if b := d.published[id]; b != nil {
		ref := d.ref(b)
		return &ref
	}
	if id == 0 {
		return nil
	}
	return &recovery.Ref{Lineage: d.cfg.Attempt.Lineage, Attempt: d.cfg.Attempt.Number, ID: id, Path: snapshot.CheckpointDir(d.cfg.Job, id)}
}

func (d *driver) append(a Append) {
	last, ctx := d.refOf(a.ID), d.ctx
	d.records.do(func() {
		err := d.cfg.Attempt.RecordEnd(ctx, a.Kind, last, a.Outcome)
		d.post(func(d *driver) { d.step(Recorded{a.Kind, err}) })
	})
}

// mark writes the commit marker of a snapshot.
func (d *driver) mark(id int64) {
	b := d.published[id]
	ctx := d.ctx
	ref, now := d.ref(b), d.cfg.Now()
	d.records.do(func() {
		killpoint.Reach("mark.begin")
		err := recovery.PutMarker(ctx, b.blobs, b.dir, ref, now)
		killpoint.Reach("mark.end")
		d.post(func(d *driver) { d.marked(b, err) })
	})
}

func (d *driver) marked(b *barrier, err error) {
	if b.Kind == snapshot.Savepoint && !b.Stop {
		delete(d.published, b.ID)
		if err == nil {
			d.succeeded(b)
		}
	}
	d.step(Marked{b.ID, err})
}

// discard deletes the files of a snapshot that was never published, except for shared files that
// another snapshot refers to. No other attempt, in any lineage, uses the same file names.
func (d *driver) discard(id int64) {
	b := d.barriers[id]
	d.remove(b, b.files())
	d.deleteShared(d.shares.Drop(b.dir))
}

func (d *driver) remove(b *barrier, names []string) {
	if len(names) == 0 {
		return
	}
	ctx := d.ctx
	d.deleter.do(func() {
		killpoint.Reach("discard.begin")
		d.deleteUnneeded(ctx, filesIn(b.blobs, names))
	})
}

// delete deletes checkpoints, and then the shared files that only they referred to. If it is
// interrupted in between, a later sweep deletes the rest.
func (d *driver) delete(ids []int64) {
	ctx := d.ctx
	d.deleter.do(func() {
		for _, id := range ids {
			d.deleteNow(ctx, d.stored(id))
		}
	})
}

// deleteNow deletes one checkpoint. It runs on the deleter's goroutine.
func (d *driver) deleteNow(ctx context.Context, t target) {
	killpoint.Reach("delete.begin")
	remove := recovery.DeleteDirectory
	if t.external {
		remove = recovery.DeleteListed
	}
	if err := remove(ctx, t.blobs, t.dir); err != nil {
		// As after a crash, the next attempt finds what is left in the job's own directory.
		leftToNextAttempt := ctx.Err() != nil && !t.external
		if !leftToNextAttempt {
			d.cfg.Logger.Warn("cannot delete a checkpoint", "directory", t.dir, "in", t.blobs, "error", err)
		}
		return // the checkpoint may still exist and need its shared files
	}
	killpoint.Reach("delete.end")
	if !t.external { // the shared files of an external snapshot belong to another directory
		d.deleteSharedNow(ctx, d.shares.Drop(t.dir))
	}
}

// sweep deletes the directories without _metadata and the unreferenced shared files that earlier
// attempts left. Any snapshot that these attempts still publish is superseded, and the sweep of a
// later attempt deletes it if it lacks files.
func (d *driver) sweep(a Sweep) {
	ctx, before := d.ctx, d.cfg.Attempt.Number
	if a.Own {
		before++
	}
	d.deleter.do(func() {
		l, err := recovery.ListJob(ctx, d.cfg.Blobs, d.cfg.Job)
		if err != nil {
			d.warnOfSweep(ctx, "cannot list abandoned checkpoints", "error", err)
			return
		}
		for _, id := range sortedKeys(l.Checkpoints) {
			// From NextID on, a directory without _metadata may be a checkpoint of this attempt that is in progress.
			if _, published := l.Checkpoints[id][snapshot.MetadataName]; published || id >= d.cfg.Attempt.NextID {
				continue
			}
			dir := snapshot.CheckpointDir(d.cfg.Job, id)
			killpoint.Reach("abandoned.begin")
			if err := recovery.DeleteDirectory(ctx, d.cfg.Blobs, dir); err != nil {
				d.warnOfSweep(ctx, "cannot delete an abandoned checkpoint", "directory", dir, "error", err)
			}
		}
		d.sweepLate(ctx, l)
		if err := d.sweepShared(ctx, l, before); err != nil {
			d.warnOfSweep(ctx, "cannot delete the shared files that earlier attempts left; the next attempt tries again", "error", err)
		}
	})
}

// warnOfSweep logs a failed step of a sweep, unless the end of the attempt has interrupted the step. The storage is then
// not at fault, and the next attempt sweeps again.
func (d *driver) warnOfSweep(ctx context.Context, message string, args ...any) {
	if ctx.Err() == nil {
		d.cfg.Logger.Warn(message, args...)
	}
}

// sweepLate deletes the checkpoints that fenced attempts published after a sweep had deleted their files.
func (d *driver) sweepLate(ctx context.Context, l recovery.Listing) {
	late, err := d.cfg.Attempt.BrokenLateCheckpoints(ctx, l)
	if err != nil {
		d.warnOfSweep(ctx, "cannot look for the checkpoints of fenced attempts; the next attempt tries again",
			"error", err)
	}
	for _, r := range late {
		d.cfg.Logger.Info("deleting an incomplete checkpoint that a fenced attempt wrote after the takeover",
			"checkpoint", r.String())
		d.deleteNow(ctx, target{blobs: d.cfg.Blobs, dir: r.Path})
	}
}
