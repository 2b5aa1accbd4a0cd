package filesink

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/storagetest"
	"github.com/weirstream/weir/storage"
)

func openLines(o output) *Sink[string] { return New(o.to, Lines(), RollAge(time.Hour)) }

// interruptedStore calls a function before one of the operations of a store. If the function
// returns an error, that operation and all later operations fail.
type interruptedStore struct {
	store
	mu        sync.Mutex
	stepsLeft int
	interrupt func() error
	err       error
}

func (s *interruptedStore) step() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stepsLeft--
	if s.stepsLeft == -1 {
		s.err = s.interrupt()
	}
	return s.err
}

func (s *interruptedStore) reached() bool { return s.stepsLeft < 0 }

func (s *interruptedStore) checkStaged(ctx context.Context, f *fileState, quick bool) error {
	if err := s.step(); err != nil {
		return err
	}
	return s.store.checkStaged(ctx, f, quick)
}

func (s *interruptedStore) place(ctx context.Context, f *fileState) (int64, []string, error) {
	if err := s.step(); err != nil {
		return 0, nil, err
	}
	return s.store.place(ctx, f)
}

func (s *interruptedStore) put(ctx context.Context, name string, data []byte) error {
	if err := s.step(); err != nil {
		return err
	}
	return s.store.put(ctx, name, data)
}

func (s *interruptedStore) get(ctx context.Context, name string) ([]byte, error) {
	if err := s.step(); err != nil {
		return nil, err
	}
	return s.store.get(ctx, name)
}

func (s *interruptedStore) remove(ctx context.Context, name string) error {
	if err := s.step(); err != nil {
		return err
	}
	return s.store.remove(ctx, name)
}

func (s *interruptedStore) removeStaged(ctx context.Context, f *fileState, pieces []string) error {
	if err := s.step(); err != nil {
		return err
	}
	return s.store.removeStaged(ctx, f, pieces)
}

func interruptAt(c *committer, step int, interrupt func() error) *interruptedStore {
	s := &interruptedStore{store: c.store, stepsLeft: step, interrupt: interrupt}
	c.store = s
	return s
}

var errCrash = errors.New("crash")

// An attempt crashes or pauses before each step of a commit or of a recovery, and a newer attempt
// recovers meanwhile.
func TestInterruptionAtEveryStep(t *testing.T) {
	onBothStores(t, func(t *testing.T, newOutput func(testing.TB) output) {
		for _, c := range []struct{ closed, inRecovery, crash bool }{
			{false, false, false}, {false, false, true}, {false, true, false}, {false, true, true},
			{true, false, false}, {true, false, true}, {true, true, false}, {true, true, true},
		} {
			for step, reached := 0, true; reached; step++ {
				out := newOutput(t)
				first := start(t, openLines(out), 1)
				first.commit(first.barrier("a"))
				pending := first.barrier("b")
				if c.closed {
					pending = append(pending, first.savepoint("c")...)
				} else {
					pending = append(pending, first.barrier("c")...)
				}
				first.barrier("never committed")

				old, newest := first, start(t, openLines(out), 3)
				if c.inRecovery {
					old = start(t, openLines(out), 2)
				}
				interrupted := interruptAt(old.committer, step, func() error {
					if c.crash {
						return errCrash
					}
					newest.recover(pending)
					return nil
				})
				err := old.committer.Commit(t.Context(), pending)
				if err == nil && c.inRecovery {
					err = old.sweep()
				}
				if reached = interrupted.reached(); (err != nil) != (c.crash && reached) {
					t.Fatalf("%+v, step %d: %v", c, step, err)
				}
				if c.crash || !reached {
					newest.recover(pending)
				}
				first.barrier("written after the recovery")
				check(t, newest.sweep())
				out.wantFinal("a\nb\nc\n")
				out.wantNothingStaged()
			}
		}
	})
}

func TestOpenFileNeedsNoCheckpoint(t *testing.T) {
	onBothStores(t, func(t *testing.T, newOutput func(testing.TB) output) {
		out := newOutput(t)
		a := start(t, openLines(out), 1)
		a.commit(a.barrier("a"))
		a.commit(a.barrier("b"))
		if empty := a.barrier(); len(empty) > 0 {
			t.Fatalf("an empty interval has the committables %v", empty)
		}
		a.barrier("c")
		check(t, a.sweep())
		out.wantFinal()
		for _, name := range out.names(true) {
			if !strings.HasPrefix(path.Base(name), "_") || !strings.HasPrefix(path.Ext(name), ".weir-") {
				t.Errorf("a reader could take %s for output", name)
			}
		}
		start(t, openLines(out), 2).recover(nil)
		out.wantFinal("a\nb\n")
		out.wantNothingStaged()
	})
}

func TestFileIsClosedAfterAnEmptyInterval(t *testing.T) {
	onBothStores(t, func(t *testing.T, newOutput func(testing.TB) output) {
		out := newOutput(t)
		a := start(t, openLines(out), 1)
		a.commit(a.barrier("a"))
		a.writer.files[0].opened = time.Now().Add(-time.Hour)
		a.commit(a.barrier())
		out.wantFinal("a\n")
		out.wantNothingStaged()
	})
}

func TestSweepRespectsOwnership(t *testing.T) {
	onBothStores(t, func(t *testing.T, newOutput func(testing.TB) output) {
		out := newOutput(t)
		otherSink := contextOf(t, "L", 1)
		otherSink.OperatorID = "out/2"
		var running []*attempt[string]
		for _, ctx := range []*connectortest.Context{contextOf(t, "former", 2), contextOf(t, "former", 3), contextOf(t, "other", 1), otherSink} {
			a := startIn(t, openLines(out), ctx)
			a.commit(a.barrier("a"))
			running = append(running, a)
		}
		ctx := contextOf(t, "L", 9)
		ctx.Former = []connector.FormerLineage{{Lineage: "former", LastAttempt: 2}}
		a := startIn(t, openLines(out), ctx)
		if err := a.committer.Sweep(t.Context(), func() error { return errCrash }); !errors.Is(err, errCrash) {
			t.Fatalf("a fenced sweep returned %v", err)
		}
		out.wantFinal()
		a.recover(nil)
		out.wantFinal("a\n")
		for _, a := range running[1:] {
			a.commit(a.savepoint("b"))
		}
		out.wantFinal("a\nb\n", "a\nb\n", "a\n", "a\nb\n")
		out.wantNothingStaged()
	})
}

func TestMovedCheckpointDirectory(t *testing.T) {
	onBothStores(t, func(t *testing.T, newOutput func(testing.TB) output) {
		for _, proven := range []bool{false, true} {
			out := newOutput(t)
			a := start(t, openLines(out), 1).recover(nil)
			restored := slices.Concat(a.barrier("a"), a.barrier("b"))
			a.barrier("c")
			moved := contextOf(t, "moved", 2)
			if proven {
				a.commit(restored)
				restored, moved.Storage = nil, a.ctx.SinkStorage()
			}
			startIn(t, openLines(out), moved).recover(restored)
			out.wantFinal("a\nb\n")

			// If the directory was a copy, the original job reports the conflict and loses nothing.
			closed := a.savepoint()
			expect.Error(t, a.committer.Commit(t.Context(), closed), "exists with 4 bytes instead of 6")
			out.remove(out.names(false)...)
			a.commit(closed)
			out.wantFinal("a\nb\nc\n")
		}
	})
}

func TestFinishedFilesOfAMovedJobAreNotAdoptedAgain(t *testing.T) {
	onBothStores(t, func(t *testing.T, newOutput func(testing.TB) output) {
		out := newOutput(t)
		a := start(t, openLines(out), 1).recover(nil)
		startIn(t, openLines(out), contextOf(t, "moved", 2)).recover(a.barrier("a"))
		out.wantFinal("a\n")
		out.remove(out.names(false)...)

		var log strings.Builder
		later := contextOf(t, "moved", 3)
		later.Log = slog.New(slog.NewTextHandler(&log, nil))
		startIn(t, openLines(out), later).recover(nil)
		if strings.Contains(log.String(), "still open") {
			t.Errorf("the finished file is reported: %s", &log)
		}
		startIn(t, New(out.to, Lines(), Adopt(a.ctx.Lineage())), contextOf(t, "moved", 4)).recover(nil)
		out.wantFinal()
		out.wantNothingStaged()
	})
}

// A job that starts from another job's checkpoint knows nothing of that job's open files.
func TestOpenFilesOfAnotherJobAreReported(t *testing.T) {
	onBothStores(t, func(t *testing.T, newOutput func(testing.TB) output) {
		out := newOutput(t)
		warnings := func() int {
			var log strings.Builder
			other := contextOf(t, "other", 1)
			other.Log = slog.New(slog.NewTextHandler(&log, nil))
			startIn(t, openLines(out), other).recover(nil)
			return strings.Count(log.String(), `filesink.Adopt(\"L\")`)
		}
		a := start(t, openLines(out), 1).recover(nil)
		a.commit(a.barrier("a"))
		if n := warnings(); n != 1 {
			t.Errorf("%d warnings while a file is open, want 1", n)
		}
		a.commit(a.savepoint())
		if n := warnings(); n != 0 {
			t.Errorf("%d warnings after the file was closed", n)
		}
	})
}

func TestAdoptFinishesOnlyTheNamedLineage(t *testing.T) {
	onBothStores(t, func(t *testing.T, newOutput func(testing.TB) output) {
		out := newOutput(t)
		ended, running := startIn(t, openLines(out), contextOf(t, "ended", 7)), startIn(t, openLines(out), contextOf(t, "running", 8))
		ended.commit(ended.barrier("a"))
		ended.savepoint("never committed")
		ended.savepoint("never committed")
		running.commit(running.barrier("b"))
		// Adopting the sink's own lineage must not affect the current attempt.
		a := start(t, New(out.to, Lines(), Adopt("ended"), Adopt("L")), 1)
		own := a.barrier("own")
		a.recover(nil).commit(own)
		running.commit(running.savepoint("c"))
		out.wantFinal("own\n", "a\n", "b\nc\n")
		out.wantNothingStaged()
	})
}

func TestSweepDeletesGarbageBeforeItNeedsSpace(t *testing.T) {
	out := localOutput(t)
	a := start(t, openLines(out).WithFolder(func(s string) string { return s }), 1)
	open := a.barrier("a")
	a.commit(open)
	out.put(open[0].file.lengthName(2)+".0"+tempSuffix, "") // A paused commit may still need it.
	needed := out.names(true)
	out.put(open[0].file.stagedName(dataSuffix)+".0"+tempSuffix, "a")
	a.barrier("never committed")
	next := start(t, openLines(out), 2)
	next.committer.store.(*localStore).link = func(string, string) error { return syscall.ENOSPC }
	next.commit(open)
	if err := next.sweep(); !errors.Is(err, syscall.ENOSPC) || !slices.Equal(out.names(true), needed) {
		t.Fatalf("got %v and the staged files %q, want %q", err, out.names(true), needed)
	}
	start(t, openLines(out), 3).recover(open)
	out.wantFinal("a\n")
	out.wantNothingStaged()
}

func TestCommitReportsEveryMissingOrConflictingFile(t *testing.T) {
	onBothStores(t, func(t *testing.T, newOutput func(testing.TB) output) {
		out := newOutput(t)
		a := start(t, openLines(out), 1)
		committables := slices.Concat(a.savepoint("missing"), a.barrier("missing and open"))
		a.savepoint()
		out.remove(out.names(true)...)
		committables = slices.Concat(committables, a.savepoint("conflict"), a.savepoint("intact"))
		out.put(committables[2].file.finalName(), "foreign")

		next := start(t, openLines(out), 2).committer
		for _, call := range []func(context.Context, []Committable) error{next.Inspect, next.Commit} {
			var indexes []int
			for _, err := range call(t.Context(), committables).(interface{ Unwrap() []error }).Unwrap() {
				failed, ok := errors.AsType[*connector.CommitError](err)
				if !ok || !errors.Is(err, connector.ErrTransactionUnknown) {
					t.Fatal(err)
				}
				indexes = append(indexes, failed.Index)
			}
			if !slices.Equal(indexes, []int{0, 1, 2}) {
				t.Fatalf("the committables %v failed", indexes)
			}
		}
		out.wantFinal("foreign", "intact\n")
	})
}

func TestTruncatedStagedFileIsLost(t *testing.T) {
	out := localOutput(t)
	a := start(t, New(out.to, Lines()), 1)
	committables := a.barrier("abc")
	out.put(out.names(true)[0], "a")
	if err := a.committer.Commit(t.Context(), committables); !errors.Is(err, connector.ErrTransactionLost) {
		t.Fatal(err)
	}
	out.wantFinal()
}

func TestSweepReportsLostPartOfOpenFile(t *testing.T) {
	onBothStores(t, func(t *testing.T, newOutput func(testing.TB) output) {
		out := newOutput(t)
		a := start(t, openLines(out), 1)
		a.commit(a.barrier("a"))
		a.commit(a.barrier("b"))
		staged := out.names(true)
		record, data := staged[0], staged[1]
		out.remove(data)
		next := start(t, openLines(out), 2)
		err := next.sweep()
		expect.Error(t, err, record, "delete that record")
		if !errors.Is(err, connector.ErrFatal) {
			t.Errorf("%v is not fatal", err)
		}
		out.remove(record)
		check(t, next.sweep())
		out.wantFinal()
		out.wantNothingStaged()
	})
}

func TestFileSystemWithoutHardLinks(t *testing.T) {
	out := localOutput(t)
	withoutLinks := func(a *attempt[string]) *attempt[string] {
		a.committer.store.(*localStore).link = func(from, to string) error {
			return &os.LinkError{Op: "link", Old: from, New: to, Err: errors.ErrUnsupported}
		}
		return a
	}
	a := withoutLinks(start(t, openLines(out), 1))
	restored := slices.Concat(a.savepoint("a"), a.barrier("b"))
	a.commit(restored)
	a.barrier("c")
	withoutLinks(start(t, openLines(out), 2)).recover(restored)
	out.wantFinal("a\n", "b\n")
	out.wantNothingStaged()
}

func faultyOutput(t *testing.T) (output, *storagetest.Faulty) {
	out := outputIn(t, &storagetest.Scheme{Wrap: func(b storage.Blobs) storage.Blobs { return storagetest.NewFaulty(b) }})
	return out, out.blobs.(*storagetest.Faulty)
}

func TestTransientStorageErrorsAreRetried(t *testing.T) {
	out, faulty := faultyOutput(t)
	reset := errors.New("connection reset")
	a := start(t, New(out.to, Lines()), 1)
	faulty.Script(storagetest.Fault{Op: storagetest.Put, Err: reset, Partial: 1})
	committables := a.barrier("abc")
	for _, op := range []storagetest.Op{storagetest.Get, storagetest.List, storagetest.Stat, storagetest.Delete} {
		faulty.Script(storagetest.Fault{Op: op, Err: reset})
	}
	faulty.Script(storagetest.Fault{Op: storagetest.Put, Name: "part-*", Err: reset, After: true})
	a.commit(committables)
	out.wantFinal("abc\n")
	out.wantNothingStaged()
}

func TestStorageErrorIsNotBlamedOnARecord(t *testing.T) {
	out, faulty := faultyOutput(t)
	dead := blobOutput(t)
	dead.to = Remote(dead.to.scheme, "test://bucket/_dead")
	a := start(t, New(out.to, Lines(), DeadLetters(dead.to)), 1)
	faulty.Script(storagetest.Fault{Op: storagetest.Put, Err: storage.ErrFatal})
	err := a.tryWrite(strings.Repeat("x", pieceBytes))
	if !errors.Is(err, storage.ErrFatal) || !errors.Is(err, connector.ErrFatal) || a.ctx.Counter(connector.DeadLetteredCounter) != 0 {
		t.Fatalf("got %v and %d dead letters", err, a.ctx.Counter(connector.DeadLetteredCounter))
	}
}
