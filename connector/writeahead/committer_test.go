package writeahead

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
)

func TestACheckpointIsOneBatch(t *testing.T) {
	j := newJob(t, SegmentBytes(twoRecords))
	a := j.start()
	first, second := a.barrier(1, 2, 3, 4, 5), a.barrier(6)
	j.wantRows()
	if got := len(j.stored(logDir)); got != 4 {
		t.Errorf("the log has %d segments, want 4", got)
	}
	j.check(a.commit(first, second))
	j.wantRows(1, 2, 3, 4, 5, 6)
	if !slices.Equal(j.db.batches, []int{5, 1}) || !slices.Equal(j.db.times, []int64{1, 2, 3, 4, 5, 6}) || j.db.markers[testKey] != 2_000_001 {
		t.Errorf("batches %v, event times %v, markers %v", j.db.batches, j.db.times, j.db.markers)
	}
	if left := j.stored(logDir); len(left) > 0 || a.ctx.Counter("recordsPublished") != 6 {
		t.Errorf("the log still has %v, and %d records are counted", left, a.ctx.Counter("recordsPublished"))
	}
	if got, want := first[0].String(), "5 records of checkpoint 1 in the write-ahead log"; got != want {
		t.Errorf("the committable is %q, want %q", got, want)
	}
}

// The next attempt resumes inside the checkpoint, even if it divides the checkpoint differently.
func TestResumeInsideACheckpoint(t *testing.T) {
	j := newJob(t, SegmentBytes(twoRecords), MaxBatchBytes(int64(twoRecords)))
	a := j.start()
	held := a.barrier(1, 2, 3, 4, 5, 6, 7)
	j.db.after = failing(1, connector.Fatal(errors.New("crash")))
	wantFatal(t, a.commit(held), "crash")
	j.wantRows(1, 2)

	j.sink = New(codec.Int(), j.db.open, MaxBatchBytes(2*int64(twoRecords)))
	j.check(j.start().commit(held))
	j.wantRows(1, 2, 3, 4, 5, 6, 7)
	if !slices.Equal(j.db.batches, []int{2, 4, 1}) || len(j.stored(logDir)) > 0 {
		t.Errorf("batches %v, segments %v", j.db.batches, j.stored(logDir))
	}
}

func TestFailedAndUnconfirmedTransactionsAreRepeatedOnce(t *testing.T) {
	j := newJob(t)
	j.db.before, j.db.after = failing(2, errors.New("refused")), failing(1, errors.New("no response"))
	a := j.start()
	j.check(a.commit(a.barrier(1, 2), a.barrier(3)))
	j.wantRows(1, 2, 3)
}

func TestAnInterruptedRetryNamesTheLastFailure(t *testing.T) {
	j := newJob(t)
	ctx, cancel := context.WithCancel(t.Context())
	j.db.before = func(context.Context) error { cancel(); return errors.New("connection refused") }
	a := j.start()
	if err := a.committer.Commit(ctx, a.barrier(1)); !errors.Is(err, context.Canceled) || !strings.Contains(err.Error(), "connection refused") {
		t.Errorf("got %v", err)
	}
}

func TestMarkerThatHasGoneBackwards(t *testing.T) {
	failOver := func(j *job) *attempt {
		a := j.start()
		j.check(a.commit(a.barrier(1), a.barrier(2)))
		j.db.rows, j.db.markers[testKey] = j.db.rows[:1], markerAt(1, 1)
		return a
	}
	t.Run("while the job runs", func(t *testing.T) {
		j := newJob(t)
		a := failOver(j)
		wantFatal(t, a.commit(a.barrier(3)), "gone backwards from 2000001 to 1000001", "failover", "whose id is at most 1 ", "num-retained", "writeahead.Retain")
		j.wantRows(1)
	})
	t.Run("inside a checkpoint", func(t *testing.T) {
		a := failOver(newJob(t, MaxBatchBytes(1)))
		wantFatal(t, a.commit(a.barrier(3)), "again with --fresh")
	})
	t.Run("while the job is down", func(t *testing.T) {
		j := newJob(t)
		held := failOver(j).barrier(3)
		wantFatal(t, j.start().commit(held), "gone backwards")
		wantFatal(t, j.start().sweep(), "gone backwards", "delete the directory memory:/published/")
		j.wantRows(1)

		for _, name := range j.stored(publishedDir) {
			j.check(j.blobs.Delete(t.Context(), name))
		}
		j.check(j.start().commit(held))
		j.wantRows(1, 3)
	})
	t.Run("after the directory was moved", func(t *testing.T) {
		j := newJob(t)
		failOver(j)
		moved := j.start()
		moved.ctx.LineageID = "moved"
		wantFatal(t, moved.sweep(), "the marker lin.out has gone backwards")

		fresh := j.start()
		fresh.ctx.LineageID, fresh.ctx.Former = "fresh", []connector.FormerLineage{{Lineage: "lin", LastAttempt: 1}}
		j.check(fresh.sweep())
	})
	t.Run("after attempts without output", func(t *testing.T) {
		j := newJob(t)
		a := j.start()
		j.check(a.commit(a.barrier(1)))
		j.check(j.start().sweep())
		j.check(j.start().sweep())
		if got := j.stored(""); !slices.Equal(got, []string{"published/lin-a3"}) {
			t.Errorf("the storage holds %v", got)
		}
		clear(j.db.markers)
		wantFatal(t, j.start().sweep(), "gone backwards from 1000001 to 0")
	})
}

// A job whose directory comes from a backup uses checkpoint ids again. The marker must not make it
// skip the output of those checkpoints.
func TestMarkerThatIsAhead(t *testing.T) {
	j := newJob(t)
	a := j.start()
	j.check(a.sweep())
	j.db.markers[testKey] = markerAt(2, 1)
	wantFatal(t, a.commit(a.barrier(1)), "ahead of the job", "checkpoint 2")
	j.checkpoint = 0
	wantFatal(t, j.start().sweep(), "ahead of the job")
}

// The engine must not call a rewind exact if the destination may have received some records.
func TestLostSegmentOfAnIdempotentSink(t *testing.T) {
	j := newJob(t, SegmentBytes(twoRecords))
	held := j.start().barrier(1, 2, 3)
	j.check(j.blobs.Delete(t.Context(), "log/lin-a1-0-1"))
	j.sink = Idempotent(codec.Int(), func(ctx context.Context, b *Batch[int]) error {
		return b.Records(ctx, func(int, int64) error { return nil })
	})
	if err := j.start().commit(held); !errors.Is(err, connector.ErrTransactionUnknown) || errors.Is(err, connector.ErrTransactionLost) {
		t.Errorf("got %v, want an unknown outcome", err)
	}
}

// The paused attempt finds neither its marker nor its segments as it has left them.
func TestPausedCommitterPublishesNothingTwice(t *testing.T) {
	j := newJob(t)
	old := j.start()
	j.check(old.sweep())
	held := old.barrier(1, 2)
	j.check(j.start().commit(held))
	j.check(old.commit(held))
	j.wantRows(1, 2)
}

func TestLostSegment(t *testing.T) {
	replace := func(content func([]byte) []byte) func(*job, string) {
		return func(j *job, name string) {
			data, err := j.blobs.Get(j.Context(), name)
			j.check(err)
			j.check(j.blobs.Put(j.Context(), name, func(w io.Writer) error {
				_, err := w.Write(content(data))
				return err
			}))
		}
	}
	for says, damage := range map[string]func(*job, string){
		"does not exist": func(j *job, name string) { j.check(j.blobs.Delete(j.Context(), name)) },
		"is shorter":     replace(func(b []byte) []byte { return b[:len(b)-1] }),
		"wrong checksum": replace(func(b []byte) []byte { b[len(b)-1]++; return b }),
	} {
		t.Run(says, func(t *testing.T) {
			j := newJob(t, SegmentBytes(twoRecords), MaxBatchBytes(1))
			a := j.start()
			held := slices.Concat(a.barrier(1), a.barrier(2, 3, 4), a.barrier(5))
			damage(j, "log/lin-a1-0-2")
			// Every attempt must report the loss, not only the first.
			for range 2 {
				err := j.start().commit(held)
				joined, ok := err.(interface{ Unwrap() []error })
				if !ok || len(joined.Unwrap()) != 2 {
					t.Fatalf("got %v, want two errors", err)
				}
				for i, want := range []error{connector.ErrTransactionUnknown, connector.ErrTransactionLost} {
					var failed *connector.CommitError
					if e := joined.Unwrap()[i]; !errors.As(e, &failed) || failed.Index != i+1 || !errors.Is(e, want) {
						t.Errorf("error %d is %v, want %v for committable %d", i, e, want, i+1)
					}
				}
				if !strings.Contains(err.Error(), "log/lin-a1-0-2") || !strings.Contains(err.Error(), says) {
					t.Errorf("the error does not name the file and its defect: %v", err)
				}
				j.wantRows(1, 2, 3)
			}
		})
	}
}

// careless ignores the records.
type careless struct{ *database[int] }

func (careless) Publish(context.Context, *Batch[int]) error { return nil }

func TestPublisherThatSkipsRecords(t *testing.T) {
	j := newJob(t)
	j.sink = New(codec.Int(), func(context.Context, connector.CommitterContext) (Publisher[int], error) { return careless{j.db}, nil })
	a := j.start()
	wantFatal(t, a.commit(a.barrier(1, 2)), "without reading all 2 records")
	if len(j.stored(logDir)) != 1 {
		t.Error("the segment was deleted")
	}
}

func TestSweepKeepsTheLogOfItsAttempt(t *testing.T) {
	j := newJob(t)
	j.start().barrier(1)
	a := j.start()
	a.barrier(2)
	fenced := errors.New("fenced")
	if err := a.committer.Sweep(t.Context(), func() error { return fenced }); !errors.Is(err, fenced) || len(j.stored(logDir)) != 2 {
		t.Errorf("a fenced sweep returned %v and left %v", err, j.stored(logDir))
	}
	j.check(a.sweep())
	if got := j.stored(logDir); !slices.Equal(got, []string{"log/lin-a2-0-0"}) {
		t.Errorf("the log holds %v", got)
	}
}

// A moved directory has a new lineage, and its restored records belong to the old marker.
func TestRecordsOfAnotherLineage(t *testing.T) {
	j := newJob(t)
	a := j.start()
	held := slices.Concat(a.barrier(1), a.barrier(2))
	j.check(a.commit(held[:1]))
	moved := j.start()
	moved.ctx.LineageID = "moved"
	j.check(moved.commit(held))
	j.check(moved.sweep())
	j.wantRows(1, 2)
	if len(j.db.markers) != 1 || len(j.stored("")) > 0 {
		t.Errorf("markers %v, blobs %v", j.db.markers, j.stored(""))
	}
}

func TestIdempotentSinkRepeatsTheSameBatch(t *testing.T) {
	j := newJob(t)
	var markers []Marker
	fail := failing(1, connector.Fatal(errors.New("crash")))
	j.sink = Idempotent(codec.Int(), func(ctx context.Context, b *Batch[int]) error {
		markers = append(markers, b.Marker)
		return errors.Join(b.Records(ctx, func(int, int64) error { return nil }), fail(ctx))
	})
	a := j.start()
	held := slices.Concat(a.barrier(1), a.barrier(2))
	wantFatal(t, a.commit(held))
	j.check(j.start().commit(held))
	j.check(j.start().commit(held))
	if want := []Marker{1_000_001, 1_000_001, 2_000_001}; !slices.Equal(markers, want) {
		t.Errorf("published %v, want %v", markers, want)
	}
}
