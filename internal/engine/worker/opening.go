package worker

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/engine/coord"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/storage"
)

// The pauses between two reports of a subtask that is opening. On a cluster, all reports pass through one master.
const (
	openingPause     = 200 * time.Millisecond
	slotOpeningPause = time.Second
)

// restoreProgress measures one keyedRestore. It is safe for concurrent use.
type restoreProgress struct {
	// total estimates the stored bytes. It is 0 if there is nothing to restore.
	total        int64
	read, steps  atomic.Int64
	begun, ended atomic.Bool
}

// opening is the state of a Subtask until its operators are open.
type opening struct {
	restores []*restoreProgress
	// waits is true if the subtask must wait for the restores of all others; see awaitRestores.
	waits bool
	// stopReports returns when no periodic report can follow. It is nil unless Run drives the task.
	stopReports func()
}

// track makes the restore of an operator count its progress.
func (s *Subtask) track(n *graph.Node, k *keyedRestore) {
	if sink, ok := n.Body.(stage.SinkFactory); ok && sink.MayExpire() {
		s.opening.waits = k.from.HasKeyedState()
	}
	p := &k.progress
	p.total = k.from.storedBytes(n.ID, k.subtask, s.stage)
	if p.total == 0 {
		return
	}
	s.opening.restores = append(s.opening.restores, p)
	own := *k.from
	own.Blobs = storage.Counted(own.Blobs, func(bytes int64) {
		p.read.Add(bytes)
		p.steps.Add(1)
	})
	k.from = &own
	k.ctx = health.WithProgress(k.ctx, &p.steps)
}

// Begin implements stage.RestoreProgress.
func (k *keyedRestore) Begin() { k.progress.begun.Store(true) }

// End implements stage.RestoreProgress.
func (k *keyedRestore) End() {
	k.progress.steps.Add(1)
	k.progress.ended.Store(true)
}

// Step implements stage.RestoreProgress.
func (k *keyedRestore) Step() error {
	k.progress.steps.Add(1)
	if k.ctx.Err() != nil {
		return context.Cause(k.ctx)
	}
	return nil
}

// HasKeyedState reports whether the snapshot has data files. r may be nil.
func (r *Restored) HasKeyedState() bool { return r != nil && len(r.files) > 0 }

// storedBytes estimates the size of an operator's keyed state for one subtask of a stage. It takes all key groups of a
// file, and all operators that share the file, to be equally large.
func (r *Restored) storedBytes(operator string, subtask int, of *graph.Stage) (total int64) {
	op := r.Operator(operator)
	if op == nil || len(op.States) == 0 || keygroup.Check(op.Parallelism, op.MaxParallelism) != nil {
		return 0
	}
	groups := keygroup.RangeOf(subtask, of.Parallelism, of.MaxParallelism)
	for i := range op.Subtasks {
		s := &op.Subtasks[i]
		there := groupsOf(op, s)
		shared := int64(there.Intersect(groups).Len())
		if shared <= 0 {
			continue
		}
		var size int64
		for _, name := range s.DataFiles() {
			size += r.files[name].Size / r.users[name]
		}
		total += max(size*shared/int64(there.Len()), min(size, 1))
	}
	return total
}

// countUsers sets r.users.
func (r *Restored) countUsers() {
	r.users = map[string]int64{}
	for _, op := range r.meta.Operators {
		for i := range op.Subtasks {
			for _, name := range op.Subtasks[i].DataFiles() {
				r.users[name]++
			}
		}
	}
}

// Run is stage.Task.Run, and also reports to the host until the operators are open.
func (s *Subtask) Run(ctx context.Context) error {
	reporting, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	s.opening.stopReports = func() {
		cancel()
		running.Wait()
	}
	defer s.opening.stopReports()
	running.Go(func() { s.reportOpening(reporting) })
	return stage.WithoutContent(s.ctx, s.Task.Run(ctx))
}

func (s *Subtask) reportOpening(ctx context.Context) {
	cfg, pause := &s.worker.cfg, openingPause
	if cfg.Slot {
		pause = slotOpeningPause
	}
	pause = min(pause, max(cfg.Checkpoint.Timeout/4, time.Millisecond))
	var last coord.Opening
	for backoff.Sleep(ctx, pause) {
		report := s.restoreReport()
		report.Operator = s.stage.Nodes[s.Utilization.Operator.Load()].ID
		if report != last {
			s.reporter.Opening(report)
		}
		last = report
	}
}

// restoreReport returns a report without its operator.
func (s *Subtask) restoreReport() coord.Opening {
	report := coord.Opening{Task: s.ID}
	for _, p := range s.opening.restores {
		report.Total += p.total
		report.Steps += p.steps.Load()
		if p.ended.Load() {
			report.Done += p.total
			continue
		}
		report.Done += min(p.read.Load(), p.total)
		report.Unrestored = true
		report.Restoring = report.Restoring || p.begun.Load()
	}
	return report
}

// awaitRestores reports that the operators are open. A subtask with a sink whose output may expire then waits until
// all subtasks are restored. No checkpoint could commit that output sooner, and a transaction with a timeout of 15
// minutes would expire in each attempt at a restore of an hour.
func (s *Subtask) awaitRestores() error {
	if s.opening.stopReports == nil {
		return nil
	}
	s.opening.stopReports()
	for _, p := range s.opening.restores {
		p.ended.Store(true)
	}
	s.reporter.Opening(s.restoreReport())
	if !s.opening.waits {
		return nil
	}
	s.Utilization.Waiting.Store(true)
	defer s.Utilization.Waiting.Store(false)
	select {
	case <-s.reporter.Restored():
		return nil
	case <-s.ctx.Done():
		return context.Cause(s.ctx)
	}
}
