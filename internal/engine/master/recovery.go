package master

import (
	"context"
	"fmt"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/engine/reprocess"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/engine/worker"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/state/download"
)

// Recover claims the ledger, chooses and loads the snapshot to resume from, validates
// the job against it, and records the attempt. It then commits the snapshot's
// committables and aborts the transactions that earlier attempts left open. Errors are
// those of recovery.Start and of the committers. recovery.Fatal reports whether a restart is
// pointless.
func (m *Master) Recover(ctx context.Context) error {
	o := m.cfg.Start
	o.Job = m.cfg.Graph.Job
	o.ExactlyOnceSinks = hasExactlyOnceSink(m.cfg.Graph)
	o.Describer = newDescriber(m.cfg.Graph)
	o.StateRequired = m.cfg.Graph.StateRequired
	o.Reprocess = m.cfg.Graph.Reprocess
	o.OtherInput = m.otherInput
	if m.cfg.Reader != nil {
		o.Verify = m.download
	}
	loaded := false
	o.Prepare = func(_ context.Context, chosen *recovery.Attempt) (map[string]stage.Committer, error) {
		loaded = true
		err := m.prepare(ctx, chosen)
		return m.committers, err
	}
	began := time.Now()
	attempt, err := recovery.Start(ctx, o)
	if err != nil {
		if o.RestorePath != "" && !loaded {
			return recovery.AsFatal(err) // the user named the snapshot and must learn that it failed
		}
		return err
	}
	m.attempt = attempt
	if r := m.restored; r != nil {
		m.recoveryTime = time.Since(began)
		blobs := attempt.RestoredBlobs
		if m.cfg.Reader != nil {
			blobs = m.cfg.Reader.Open(blobs, attempt.RestoredDir)
		}
		r.Blobs = m.cfg.Observe(blobs)
		r.Dir = attempt.RestoredDir
		r.ShareFiles = attempt.Share
		r.FollowsStop, r.Rewound = attempt.FollowsStop, attempt.Rewound
	}
	return worker.Guard(func() error { return attempt.ResolveSinks(ctx, m.committers) })
}

// download implements recovery.StartOptions.Verify for a host that runs all subtasks in this process.
func (m *Master) download(ctx context.Context, _ recovery.Record, s download.Snapshot) error {
	var total int64
	for _, f := range s.Meta.Files {
		total += f.Size
	}
	health.ReportRestore(ctx, health.ReadingSnapshot, 0, total)
	defer health.EndRestore(ctx)
	s.OnRead = func(bytes int64) { health.AddRestored(ctx, bytes) }
	return m.cfg.Reader.Download(ctx, s, s.Meta.Files)
}

// prepare plans the job for the chosen snapshot, creates the committers and checks their destinations. It runs
// before the choice is recorded, so an incompatible job leaves the restore point as it is.
func (m *Master) prepare(ctx context.Context, chosen *recovery.Attempt) error {
	err := worker.Guard(func() (err error) {
		m.plan, m.restored, err = Plan(m.cfg.Graph, chosen.Restored, m.cfg.Plan, m.cfg.Logger)
		return err
	})
	if err != nil {
		return err
	}
	if chosen.Reprocess, err = reprocess.Resolve(m.cfg.Graph, chosen.Reprocess, chosen.Restored != nil, m.cfg.Logger); err != nil {
		return fmt.Errorf("%w: %w", recovery.ErrRefused, err)
	}
	if err := m.openCommitters(ctx, chosen); err != nil {
		return err
	}
	return m.checkDestinations(ctx, chosen)
}

func hasExactlyOnceSink(g *graph.Graph) bool {
	for _, n := range g.Nodes {
		if b, ok := n.Body.(stage.SinkFactory); ok && b.Delivery() == connector.ExactlyOnce {
			return true
		}
	}
	return false
}

// fenceCheckTimeout bounds the read of the ledger in Explain.
const fenceCheckTimeout = 10 * time.Second

// Explain adds context to the error that ended the attempt. It reads the ledger to find
// out whether a newer attempt has fenced this attempt. If this attempt changed the
// restore point and completed no snapshot, it also names the new restore point. It makes the
// error fatal if a source allows no further restart. It returns err unchanged if err is
// nil, ctx has ended, or the attempt was not recorded.
func (m *Master) Explain(ctx context.Context, err error) error {
	if err == nil || m.attempt == nil || ctx.Err() != nil {
		return err
	}
	bounded, cancel := context.WithTimeout(ctx, fenceCheckTimeout)
	defer cancel()
	err = m.applyFailureLimits(m.attempt.WrapIfFenced(bounded, err))
	if ctx.Err() != nil || m.coordinator != nil && m.coordinator.Status().Completed > 0 {
		return err
	}
	return m.attempt.WithRestorePoint(err)
}
