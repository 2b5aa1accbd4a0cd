package connectortest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/contract/misuse"
	"github.com/weirstream/weir/internal/encoding/readback"
)

// checkedRun is a SourceRun that checks every step against the connector contracts. Its methods
// fail the test if the run fails.
type checkedRun[T any, S connector.Split, E any] struct {
	*SourceRun[T, S, E]
	t       *testing.T
	suite   suitePart[T, S, E]
	ctx     context.Context
	cancel  context.CancelFunc
	watched []*readerState[T] // by subtask
	closed  bool
	// driver identifies the goroutine that drives the run.
	driver string
	// blocked panics if the run is not closed in time, which means that a call blocks.
	blocked *time.Timer
}

// readerState records the calls that a reader has received and its results.
type readerState[T any] struct {
	splits []string // assigned and not finished
	paused map[string]bool
	noMore bool
	ended  bool
	times  *watermarkTracker[T] // nil if the suite has no Time function
}

func (s suitePart[T, S, E]) start(t *testing.T, parallelism int, from *SourceSnapshot, batch int) *checkedRun[T, S, E] {
	t.Helper()
	r := s.newRun(t, parallelism, batch)
	if err := r.SourceRun.start(parallelism, from); err != nil {
		t.Fatal(err)
	}
	return r
}

// newRun returns a run that has no enumerator and no readers yet.
func (s suitePart[T, S, E]) newRun(t *testing.T, parallelism, batch int) *checkedRun[T, S, E] {
	ctx, cancel := context.WithTimeout(context.Background(), s.Timeout)
	r := &checkedRun[T, S, E]{t: t, suite: s, ctx: ctx, cancel: cancel, driver: goroutine()}
	r.blocked = time.AfterFunc(s.Timeout+s.Linger+time.Second, func() {
		debug.SetTraceback("all")
		panic(fmt.Sprintf("%s: a method of an enumerator or reader has not returned, but these methods must not block: see the stack of %s", t.Name(), r.driver))
	})
	for range parallelism {
		r.watched = append(r.watched, r.watch())
	}
	r.SourceRun = newSourceRun(s.New(), &Context{Ctx: ctx})
	r.Batch, r.observer = batch, r
	t.Cleanup(r.close)
	return r
}

func (r *checkedRun[T, S, E]) watch() *readerState[T] {
	w := &readerState[T]{paused: map[string]bool{}}
	if r.suite.Time != nil {
		w.times = newWatermarkTracker(r.suite.Time)
	}
	return w
}

func (r *checkedRun[T, S, E]) close() {
	if r.closed {
		return
	}
	r.closed = true
	if err := r.SourceRun.Close(); err != nil {
		r.t.Errorf("closing the source: %v", err)
	}
	r.cancel()
	r.blocked.Stop()
}

// goroutine returns the name of the calling goroutine as it appears in a stack trace.
func goroutine() string {
	var trace [64]byte
	name, _, _ := strings.Cut(string(trace[:runtime.Stack(trace[:], false)]), " [")
	return name
}

func (r *checkedRun[T, S, E]) must(err error) {
	r.t.Helper()
	if err != nil {
		r.blocked.Stop()
		r.t.Fatalf("with %d records emitted: %v", len(r.records), err)
	}
}

// until runs until n records have been emitted or the input has ended.
func (r *checkedRun[T, S, E]) until(n int) {
	r.t.Helper()
	r.must(r.Until(r.ctx, func() bool { return len(r.records) >= n || r.Ended() }))
}

func (r *checkedRun[T, S, E]) toEnd() {
	r.t.Helper()
	r.must(r.Run(r.ctx))
}

// spin polls for a while without waiting for anything.
func (r *checkedRun[T, S, E]) spin() {
	r.t.Helper()
	for range 20 {
		_, err := r.Step()
		r.must(err)
		runtime.Gosched()
	}
}

// wantQuiet checks that a reader whose splits are all paused does not make the engine poll in a
// busy loop.
func (r *checkedRun[T, S, E]) wantQuiet(subtask int) {
	r.t.Helper()
	w := r.watched[subtask]
	if rd := r.readers[subtask]; len(w.paused) > 0 && len(w.paused) == len(w.splits) && !rd.idle && !rd.ended {
		r.t.Fatalf("all splits of reader %d are paused, and Poll does not return Nothing: the engine would poll it in a busy loop and use a whole core", subtask)
	}
}

// splits returns the splits that a reader has not finished.
func (r *checkedRun[T, S, E]) splits(subtask int) []string {
	return slices.Clone(r.watched[subtask].splits)
}

// Pause pauses and resumes splits. If the reader does not support that, no split is paused.
func (r *checkedRun[T, S, E]) Pause(subtask int, pause, resume []string) {
	r.t.Helper()
	for _, id := range pause {
		r.watched[subtask].paused[id] = true
	}
	for _, id := range resume {
		delete(r.watched[subtask].paused, id)
	}
	err := r.SourceRun.Pause(subtask, pause, resume)
	if errors.Is(err, errors.ErrUnsupported) {
		clear(r.watched[subtask].paused)
		return
	}
	r.must(err)
}

func (r *checkedRun[T, S, E]) FailReader(subtasks ...int) {
	r.t.Helper()
	for _, subtask := range subtasks {
		r.watched[subtask] = r.watch()
	}
	r.must(r.SourceRun.FailReader(subtasks...))
}

func (r *checkedRun[T, S, E]) Complete(id int64) {
	r.t.Helper()
	r.must(r.SourceRun.Complete(id))
}

// Snapshot takes a snapshot and checks that its splits have distinct ids and survive a round trip
// through the codec.
func (r *checkedRun[T, S, E]) Snapshot(id int64) *SourceSnapshot {
	r.t.Helper()
	snap, err := r.SourceRun.Snapshot(id)
	r.must(err)
	codec := r.source.SplitCodec()
	var ids []string
	for _, b := range snap.Splits {
		s, err := readback.Decode(codec, b)
		r.must(err)
		again, err := codec.Append(nil, s)
		r.must(err)
		if !bytes.Equal(b, again) {
			r.t.Fatalf("split %s is encoded as %x, but as %x after decoding and encoding it again", s.SplitID(), b, again)
		}
		if slices.Contains(ids, s.SplitID()) {
			r.t.Fatalf("split %s appears twice in a snapshot", s.SplitID())
		}
		ids = append(ids, s.SplitID())
	}
	return snap
}

func (r *checkedRun[T, S, E]) added(subtask int, ids []string) {
	w := r.watched[subtask]
	for i, other := range r.watched {
		for _, id := range ids {
			if slices.Contains(other.splits, id) {
				r.t.Fatalf("split %s was assigned to reader %d, but reader %d already has it", id, subtask, i)
			}
		}
	}
	w.splits = append(w.splits, ids...)
	if w.times != nil {
		w.times.added(ids)
	}
}

func (r *checkedRun[T, S, E]) noMore(subtask int) { r.watched[subtask].noMore = true }

// checkGoroutine also fails the test directly, because an enumerator that starts its own goroutines
// may ignore the error.
func (r *checkedRun[T, S, E]) checkGoroutine() error {
	if goroutine() == r.driver {
		return nil
	}
	err := errors.New("the enumerator uses its context on a goroutine of its own; use it only in the enumerator's methods, in CallAsync handlers and in RunInCoordinator functions")
	r.t.Error(err)
	return err
}

func (r *checkedRun[T, S, E]) polled(subtask int, out *connector.Output[T], status connector.Status) error {
	w := r.watched[subtask]
	r.added(subtask, out.OpenedSplits())
	r.warn(misuse.MixedSplits(out, len(out.Vals), func(id string) bool { return slices.Contains(w.splits, id) }))
	split := out.SplitID()
	switch {
	case len(out.Vals) == 0:
	case split == "":
		return fmt.Errorf("reader %d emitted records without naming their split; call Output.SetSplit", subtask)
	case !slices.Contains(w.splits, split):
		return fmt.Errorf("reader %d emitted records of split %s, which it does not have or has already finished", subtask, split)
	case w.paused[split]:
		return fmt.Errorf("reader %d emitted records of split %s, which is paused", subtask, split)
	}
	if w.times != nil && len(out.Vals) > 0 {
		if err := w.times.emitted(split, out); err != nil {
			return err
		}
	}
	for _, id := range out.FinishedSplits() {
		at := slices.Index(w.splits, id)
		if at < 0 {
			return fmt.Errorf("reader %d finished split %s, which it does not have or has already finished", subtask, id)
		}
		w.splits = slices.Delete(w.splits, at, at+1)
		if w.times != nil {
			w.times.finished(id)
		}
	}
	if status != connector.End {
		return nil
	}
	w.ended = true
	switch {
	case !w.noMore:
		return fmt.Errorf("reader %d returned End before NoMoreSplits was called", subtask)
	case len(w.splits) > 0:
		return fmt.Errorf("reader %d returned End but did not finish the splits %q; call Output.FinishSplit", subtask, w.splits)
	}
	return nil
}

// wantFinished checks that all readers have ended.
func (r *checkedRun[T, S, E]) wantFinished() {
	r.t.Helper()
	for i, w := range r.watched {
		if !w.ended {
			r.t.Fatalf("reader %d has not ended", i)
		}
	}
}
