package streamtest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/internal/control/observe"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/runner/embedded"
)

// attempt is one run of a Job, from Start or Restore to its end.
type attempt struct {
	engine   *local.Job
	recorder *observe.Recorder
	cancel   context.CancelCauseFunc
	// notify wakes the test if it is waiting.
	notify func()
	// sources is the number of Sources in the job.
	sources int

	started atomic.Bool
	// completed is the id of the last snapshot that this attempt has completed, or 0.
	completed atomic.Int64
	// done is closed when the engine has returned. err may be read from then on.
	done chan struct{}
	err  error

	mu sync.Mutex
	// readers are the readers of the Sources that have started.
	readers []*logReader
}

// attemptKey is the context key under which the readers of Sources find their attempt.
type attemptKey struct{}

func attemptOf(ctx context.Context) *attempt {
	a, _ := ctx.Value(attemptKey{}).(*attempt)
	return a
}

// startAttempt runs a job in the background. The caller must wait for done.
func startAttempt(g *graph.Graph, o local.Options, notify func()) (a *attempt, err error) {
	a = &attempt{notify: notify, done: make(chan struct{}), recorder: observe.NewRecorder(time.Now)}
	for _, n := range g.Nodes {
		if f, ok := n.Body.(stage.SourceFactory); ok && f.EnumeratorFormat() == logSourceFormat {
			a.sources++
		}
	}
	o.OnEvent = a.event
	if a.engine, err = local.New(g, o); err != nil {
		return nil, err
	}
	recorded := observe.NewContext(context.Background(), a.recorder)
	ctx, cancel := context.WithCancelCause(context.WithValue(recorded, attemptKey{}, a))
	a.cancel = cancel
	go func() {
		defer close(a.done)
		// A crash may come too late to keep the job from finishing.
		if err := a.engine.Run(ctx); !errors.Is(err, recovery.ErrFinished) {
			a.err = err
		}
	}()
	return a, nil
}

func (a *attempt) event(e local.Event) {
	switch e.Kind {
	case local.Started:
		a.started.Store(true)
		a.notify()
	case local.CheckpointCompleted:
		a.completed.Store(e.Checkpoint)
	}
}

func (a *attempt) hasEnded() bool {
	select {
	case <-a.done:
		return true
	default:
		return false
	}
}

// failed reports whether an attempt that has ended did so with an error that the test did not
// inject.
func (a *attempt) failed() bool {
	return a.err != nil && (!errors.Is(a.err, errCrash) || errors.Is(a.err, embedded.ErrStopStalled))
}

func (a *attempt) addReader(r *logReader) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.readers = append(a.readers, r)
	a.notify()
}

func (a *attempt) startedReaders() []*logReader {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Clone(a.readers)
}

// progress describes how far the sources and operators have come, with one line for each.
func (a *attempt) progress() string {
	var b strings.Builder
	for _, r := range a.startedReaders() {
		read, end := r.progress()
		fmt.Fprintf(&b, "\nsource %q has read %d of %d records and %d of %d watermarks", r.ctx.Config().Operator, read.Records, end.Records, read.Watermarks, end.Watermarks)
	}
	return b.String() + a.balance()
}
