package writeahead

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
)

// failOver makes the destination forget everything after its first rows.
func (j *job) failOver(rows int, m Marker) { j.db.rows, j.db.markers[testKey] = j.db.rows[:rows], m }

func (j *job) put(name string, data []byte) {
	j.check(j.blobs.Put(j.Context(), name, func(w io.Writer) error {
		_, err := io.Copy(w, bytes.NewReader(data))
		return err
	}))
}

// Failovers and crashes happen after any transaction, also while lost records are published again.
func TestRetainedRecordsSurviveFailovers(t *testing.T) {
	for seed := range uint64(30) {
		synctest.Test(t, func(t *testing.T) {
			j := newJob(t, Retain(time.Hour, 1<<20), SegmentBytes(twoRecords), MaxBatchBytes(int64(2*twoRecords)))
			random := rand.New(rand.NewPCG(seed, 0))
			rows, markers, crash := []int{0}, []Marker{0}, connector.Fatal(errors.New("crash"))
			j.db.after = func(context.Context) error {
				rows, markers = append(rows, len(j.db.rows)), append(markers, j.db.markers[testKey])
				if random.IntN(6) == 0 {
					n := max(1, len(rows)-1-random.IntN(5))
					rows, markers = rows[:n], markers[:n]
					j.failOver(rows[n-1], markers[n-1])
				}
				if random.IntN(6) == 0 {
					return crash
				}
				return nil
			}
			var want []int
			a := j.start()
			for range 20 {
				from := len(want)
				for range random.IntN(8) {
					want = append(want, len(want))
				}
				held := a.barrier(want[from:]...)
				err := a.commit(held)
				for errors.Is(err, crash) {
					a = j.start()
					if err = a.commit(held); err == nil {
						err = a.sweep()
					}
				}
				j.check(err)
			}
			j.db.after = nil
			j.check(a.sweep())
			j.wantRows(want...)
		})
	}
}

func TestRetentionEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := newJob(t, Retain(time.Minute, 1<<20))
		a := j.start()
		j.check(a.sweep())
		j.check(a.commit(a.barrier(1), a.barrier(2)))
		j.failOver(1, markerAt(1, 1))
		<-time.After(time.Hour)
		j.check(a.sweep())
		j.wantRows(1, 2)
		if got, n := j.stored(logDir), a.ctx.Counter("recordsRepublished"); !slices.Equal(got, []string{"log/lin-a1-0-1"}) || n != 1 {
			t.Errorf("the log holds %v, and %d records are counted", got, n)
		}
		<-time.After(time.Minute)
		j.check(a.sweep())
		if got := append(j.stored(logDir), j.stored(retainedDir)...); len(got) > 0 {
			t.Errorf("%v have not expired", got)
		}

		j.check(a.commit(a.barrier(3)))
		j.sink = New(codec.Int(), j.db.open)
		j.check(j.start().sweep())
		if got := append(j.stored(logDir), j.stored(retainedDir)...); len(got) > 0 {
			t.Errorf("%v are left without the option", got)
		}
	})
}

func TestLossBeyondTheRetentionIsFatal(t *testing.T) {
	for name, fault := range map[string]func(j *job){
		"size limit":      func(j *job) { j.failOver(0, 0) },
		"unknown marker":  func(j *job) { j.failOver(2, markerAt(2, 1)) },
		"missing record":  func(j *job) { j.check(j.blobs.Delete(j.Context(), "retained/lin-a1-3")) },
		"missing segment": func(j *job) { j.check(j.blobs.Delete(j.Context(), "log/lin-a1-0-2")) },
		"corrupt segment": func(j *job) { j.put("log/lin-a1-0-1", make([]byte, twoRecords)) },
	} {
		t.Run(name, func(t *testing.T) {
			j := newJob(t, Retain(time.Hour, int64(2*twoRecords)))
			a := j.start()
			j.check(a.commit(a.barrier(1, 2), a.barrier(), a.barrier(3, 4), a.barrier(5, 6)))
			j.failOver(2, markerAt(1, 1))
			fault(j)
			before := j.db.read()
			wantFatal(t, j.start().sweep(), "gone backwards", "check its limits")
			j.wantRows(before...)
		})
	}
}

func TestRetentionKeepsUnpublishedSegments(t *testing.T) {
	j := newJob(t, Retain(time.Hour, 1))
	a := j.start()
	first, second := a.barrier(1), a.barrier(2)
	j.check(a.commit(first))
	j.db.before = failing(1, connector.Fatal(errors.New("crash")))
	wantFatal(t, a.commit(second), "crash")
	j.check(j.start().commit(first, second))
	j.wantRows(1, 2)
}

func TestInvalidRetention(t *testing.T) {
	wantFatal(t, newJob(t, Retain(time.Hour, 0)).sink.err, "must be positive")
	wantFatal(t, Idempotent(codec.Int(), newDatabase[int]().Publish, Retain(time.Hour, 1)).err, "stores a marker")
}

func TestRetainedVersion1IsPublished(t *testing.T) {
	j := newJob(t, Retain(time.Hour, 1<<20))
	j.attempt, j.checkpoint = 1, 2
	for _, name := range append([]string{"retained/lin-a1-2"}, goldenBlobs...) {
		j.put(name, readGolden(t, name))
	}
	j.failOver(0, markerAt(2, 2))
	j.check(j.start().sweep())
	j.failOver(0, markerAt(1, 1))
	j.check(j.start().sweep())
	j.wantRows(2, 3, 4)
}

func FuzzRetained(f *testing.F) {
	f.Add(readGolden(f, "retained/lin-a1-2"))
	f.Fuzz(func(t *testing.T, data []byte) {
		kept, err := decodeRetained(data)
		if err != nil {
			return
		}
		r := retention{checkpoints: []*retainedCheckpoint{kept}}
		if logs := r.between(kept.first.Lineage, kept.previous, markerAt(kept.first.Checkpoint, 1)); len(logs) != 1 {
			t.Errorf("the record gives %d checkpoints", len(logs))
		}
	})
}
