package master

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/engine/reprocess"
	"github.com/weirstream/weir/internal/engine/worker"
	"github.com/weirstream/weir/internal/state/ondisk"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// Preview is recovery.Preview for this job, and also validates the job against the chosen snapshot as Recover would.
// It needs only Graph, Plan and Start of the Config, and opens no source or sink.
func (m *Master) Preview(ctx context.Context) (*recovery.Outlook, error) {
	o := m.cfg.Start
	o.Job = m.cfg.Graph.Job
	o.ExactlyOnceSinks = hasExactlyOnceSink(m.cfg.Graph)
	o.Describer = newDescriber(m.cfg.Graph)
	o.Reprocess = m.cfg.Graph.Reprocess
	outlook, err := recovery.Preview(ctx, o)
	if err != nil {
		return nil, err
	}
	if outlook.Fresh {
		// The times of an earlier run do not apply.
		_, outlook.Refusal = reprocess.Resolve(m.cfg.Graph, snapshot.Reprocess{}, false, slog.New(slog.DiscardHandler))
	}
	if outlook.Snapshot == nil {
		return outlook, nil
	}
	options := m.cfg.Plan
	options.OnProvisional = func() { outlook.Provisional = true }
	err = worker.Guard(func() error {
		_, _, err := Plan(m.cfg.Graph, outlook.Snapshot, options, slog.New(slog.DiscardHandler))
		return err
	})
	if err != nil {
		outlook.Refusal = fmt.Errorf("cannot restore snapshot %d: %w", outlook.Snapshot.ID, err)
	}
	return outlook, nil
}

// checkBackend returns a fatal error if the job would restore lsm files, but the program lacks that backend.
// Recover repeats the check, because a running job may complete another snapshot in between.
func (m *Master) checkBackend(ctx context.Context) error {
	if ondisk.Linked || m.cfg.Start.After > 0 { // At a restart, this process has claimed the job already.
		return nil
	}
	// Recover reports all other errors.
	if outlook, err := m.Preview(ctx); err == nil && errors.Is(outlook.Refusal, ondisk.ErrOmitted) {
		return outlook.Refusal
	}
	return nil
}
