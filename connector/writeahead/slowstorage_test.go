package writeahead

import (
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/testutil/storagetest"
)

func TestSegmentsAreReadAndDeletedConcurrently(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := newJob(t, SegmentBytes(twoRecords))
		j.blobs = storagetest.Distant(j.blobs)
		numbers := make([]int, 128)
		for i := range numbers {
			numbers[i] = i
		}
		a := j.start()
		held := a.barrier(numbers...)
		storagetest.WithinRounds(t, "the commit of 64 segments", 6, func() error { return a.commit(held) })
		j.wantRows(numbers...)

		a.barrier(numbers...)
		j.check(a.writer.Write(numbers, make([]int64, len(numbers))))
		storagetest.WithinRounds(t, "closing the writer", 2, a.writer.Close)
		storagetest.WithinRounds(t, "the sweep", 9, j.start().sweep)
		if left := j.stored(logDir); len(left) > 0 {
			t.Errorf("the log still has %v", left)
		}
	})
}

func TestNoNameIsWrittenTwiceInASecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := newJob(t, SegmentBytes(twoRecords), MaxBatchBytes(1))
		j.blobs = storagetest.Distant(&storagetest.WriteLimited{Blobs: j.blobs})
		a := j.start()
		for range 20 {
			j.check(a.commit(a.barrier(1, 2, 3, 4, 5)))
			j.check(a.sweep())
			highest, err := highestPublished(t.Context(), j.blobs)
			if want := j.db.markers[testKey]; err != nil || highest[testKey.Lineage] != want {
				t.Fatalf("the records hold %v, want %d: %v", highest, want, err)
			}
		}
		j.check(j.start().sweep())
		if left := j.stored(""); len(left) != 1 {
			t.Errorf("the next attempt has left %v", left)
		}
	})
}

func TestEachSegmentIsProgressOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := newJob(t, SegmentBytes(twoRecords))
		j.db.before = failing(4, errors.New("connection reset"))
		a := j.start()
		var steps atomic.Int64
		j.check(a.committer.Commit(health.WithProgress(t.Context(), &steps), a.barrier(1, 2, 3, 4, 5)))
		if steps.Load() != 3 {
			t.Errorf("%d steps for 3 segments", steps.Load())
		}
	})
}
