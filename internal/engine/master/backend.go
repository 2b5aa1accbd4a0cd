package master

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/engine/worker"
	"github.com/weirstream/weir/internal/state/ondisk"
)

// CheckBackend returns a fatal error if the job would restore lsm files, but the program lacks that backend. A host
// calls it before it takes a lease or calls Recover, so that the refusal fences no running job and writes nothing.
// Recover repeats the check, because a running job may complete another snapshot in between.
func (m *Master) CheckBackend(ctx context.Context) error {
	o := m.cfg.Start
	if ondisk.Linked || o.After > 0 { // At a restart, this process has claimed the job already.
		return nil
	}
	o.Job = m.cfg.Graph.Job
	o.ExactlyOnceSinks = hasExactlyOnceSink(m.cfg.Graph)
	o.Describer = newDescriber(m.cfg.Graph)
	from := recovery.Preview(ctx, o)
	if from == nil {
		return nil
	}
	err := worker.Guard(func() error {
		_, _, err := Plan(m.cfg.Graph, from, m.cfg.Plan, slog.New(slog.DiscardHandler))
		return err
	})
	if !errors.Is(err, ondisk.ErrOmitted) {
		return nil
	}
	return fmt.Errorf("cannot restore snapshot %d: %w", from.ID, err)
}
