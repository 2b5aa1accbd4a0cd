package local

import (
	"context"
	"sync"
	"time"

	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/control/observe"
	"github.com/weirstream/weir/internal/engine/stall"
	"github.com/weirstream/weir/internal/engine/worker"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/runner/embedded"
)

// watchdogInterval is how often a running job looks for conditions to warn about.
const watchdogInterval = time.Second

// startWatchdog starts the goroutine that logs retries, dropped records, stalls of event time and joins
// without pairs, that feeds the recorder, and that owns the job's ballast. The returned function stops the goroutine
// and logs the drops that remain.
func (j *Job) startWatchdog() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		limit := memory.Limit()
		if bound := worker.LSMProcessMemory(j.opts.LSMMemory); j.opts.StateBackend == LSM && (limit == 0 || bound < limit) {
			limit = bound
		}
		memory.HoldBallast(ctx, limit, j.watchRestores())
	})
	running.Go(func() {
		stalls := stall.NewDetector(j.log)
		for backoff.Sleep(ctx, watchdogInterval) {
			j.health.Check()
			j.checkEventTime(stalls)
			j.checkPartners()
			j.recorder.Tick()
		}
	})
	return func() {
		cancel()
		running.Wait()
		j.health.Flush()
	}
}

// watchRestores returns a function that reports whether the job may have been reading a snapshot since its previous call.
func (j *Job) watchRestores() func() bool {
	var opened int64 // This is the last attempt whose subtasks were all found open.
	return func() bool {
		j.mu.Lock()
		a := j.current
		j.mu.Unlock()
		if a == nil {
			return true
		}
		if a.master.Restored() == nil || a.number() == opened {
			return false
		}
		now := time.Now()
		for _, u := range a.wiring.Load().utilization {
			if observe.ReadUtilization(u, now).Total() == 0 { // A task counts its time once it is open.
				return true
			}
		}
		opened = a.number()
		return true
	}
}

func (j *Job) checkEventTime(d *stall.Detector) {
	j.mu.Lock()
	a := j.current
	j.mu.Unlock()
	var stalls []stall.Stall
	if a != nil && !j.batch && j.health.Restore() == nil {
		stalls = d.Check(j.graph, a.wiring.Load().metrics, time.Now())
	}
	j.stalls.Store(&stalls)
}

func (j *Job) checkPartners() {
	j.mu.Lock()
	a := j.current
	j.mu.Unlock()
	if a != nil {
		j.partners.Check(j.graph.Nodes, a.wiring.Load().metrics, time.Now())
	}
}

// problems returns the operations that are being retried and the stalls of event time.
func (j *Job) problems() []embedded.Problem {
	var problems []embedded.Problem
	for _, p := range j.health.Problems() {
		message := p.Operation
		if p.Address != "" {
			message += " at " + p.Address
		}
		problems = append(problems, embedded.Problem{Kind: embedded.Retrying, Operator: p.Operator, Since: p.Since, Message: message + " keeps failing: " + p.Cause})
	}
	if stalls := j.stalls.Load(); stalls != nil {
		for _, s := range *stalls {
			problems = append(problems, embedded.Problem{Kind: embedded.EventTimeStalled, Operator: s.Operator, Since: s.Since, Message: "event time stands still: " + s.Cause})
		}
	}
	return problems
}
