package master

import (
	"context"
	"fmt"
	"log/slog"
	"sort"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/engine/worker"
)

// The methods in this file implement stage.EnumeratorContext.

func (e *enumerator) Context() context.Context { return e.ctx }
func (e *enumerator) Logger() *slog.Logger     { return e.log }
func (e *enumerator) Parallelism() int         { return e.parallelism }

func (e *enumerator) Readers() []int {
	rs := make([]int, 0, len(e.registered))
	for r := range e.registered {
		rs = append(rs, r)
	}
	sort.Ints(rs)
	return rs
}

func (e *enumerator) Send(subtask int, ev stage.SourceEvent) error {
	if !e.registered[subtask] {
		return fmt.Errorf("reader %d is not registered: an enumerator can send only to the readers in Readers(), and a failed reader is not among them until AddReader is called for it again", subtask)
	}
	if len(ev.Splits) > 0 && e.noMoreSplits[subtask] {
		return fmt.Errorf("%d splits are assigned to reader %d after NoMoreSplits, and may never be read: assign them to a reader that has not been sent NoMoreSplits", len(ev.Splits), subtask)
	}
	e.noMoreSplits[subtask] = e.noMoreSplits[subtask] || ev.NoMoreSplits
	if e.assigned != nil {
		e.assigned.add(subtask, ev.Splits)
	}
	mayAddSplits := len(ev.Splits) > 0 || ev.Custom != nil // A reader can open a split on any event of its own.
	ev.Seq, ev.FirstWatermark = e.frontier.Send(subtask, mayAddSplits), e.frontier.Sending()
	ev.Wait = e.frontier.SendingWait()
	ev.SplitsQueued = e.first.queued != nil && e.first.queued()
	send := func() { e.readers[subtask].PostEvent(ev) }
	if e.held {
		e.outbox = append(e.outbox, send)
		return nil
	}
	send()
	return nil
}

func (e *enumerator) CallAsync(call func(context.Context) (any, error), handle func(any, error) error, delay, period time.Duration) {
	if delay <= 0 {
		handle = e.awaitFirstResult(handle)
	}
	e.calls.Go(func() {
		if !backoff.Sleep(e.ctx, delay) {
			return
		}
		lastRound := e.frontier.LastRoundDue()
		for {
			var v any
			var err error
			panicked := worker.Guard(func() error {
				v, err = call(e.ctx)
				return nil
			})
			if e.ctx.Err() != nil {
				return
			}
			if panicked != nil {
				e.post(func() error { return panicked })
				return
			}
			handled := make(chan struct{})
			e.post(func() error {
				defer close(handled)
				return handle(v, err)
			})
			if period <= 0 {
				return
			}
			select {
			case <-handled:
			case <-e.ctx.Done():
				return
			}
			select {
			case <-time.After(period):
			case <-lastRound:
				lastRound = nil
			case <-e.ctx.Done():
			}
			if e.ctx.Err() != nil {
				return
			}
		}
	})
}

func (e *enumerator) RunInCoordinator(fn func() error) { e.post(fn) }

func (e *enumerator) Config() connector.Config   { return e.config }
func (e *enumerator) Count(name string, n int64) { e.metrics.Count(e.ctx, name, n) }
func (e *enumerator) SetGauge(name, split string, value int64) {
	e.metrics.SetGauge(stage.GaugeID{Name: name, Split: split}, value)
}
