package filesink

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/testutil/storagetest"
	"github.com/weirstream/weir/storage"
)

// distantOutput returns an output whose requests take storagetest.RoundTrip for the sink, and no time
// for the test. The Faulty counts the sink's requests.
func distantOutput(t testing.TB) (out output, faulty *storagetest.Faulty) {
	var direct storage.Blobs
	out = outputIn(t, &storagetest.Scheme{Wrap: func(b storage.Blobs) storage.Blobs {
		direct, faulty = b, storagetest.NewFaulty(b)
		return storagetest.Distant(faulty)
	}})
	out.blobs = direct
	return out, faulty
}

func countries(n int) (names []string) {
	for i := range n {
		names = append(names, fmt.Sprintf("%03d", i))
	}
	return names
}

func byCountry(out output, opts ...Option) *Sink[string] {
	return New(out.to, Lines(), opts...).WithFolder(func(line string) string { return HiveFolder("country", line[:3]) })
}

func TestManyFilesTakeFewRounds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const files = 128 // Half of them exceed MaxOpenFiles.
		out, faulty := distantOutput(t)
		a := start(t, byCountry(out), 1)
		var held []Committable
		storagetest.WithinRounds(t, "the upload", 2, func() error { held = a.barrier(countries(files)...); return nil })
		storagetest.WithinRounds(t, "the commit", 8, func() error { return a.committer.Commit(t.Context(), held) })
		for op, each := range map[storagetest.Op]int{storagetest.Put: 2, storagetest.Stat: 1, storagetest.Get: 1, storagetest.Delete: 1, storagetest.List: 0} {
			if got := faulty.Calls(op); got != each*files {
				t.Errorf("%d calls of %s, want %d for each file", got, op, each)
			}
		}
		a.barrier(countries(files)...)
		storagetest.WithinRounds(t, "the recovery", 8, func() error { start(t, byCountry(out), 2).recover(held); return nil })
		out.wantNothingStaged()
		if len(out.names(false)) != files {
			t.Errorf("%d final files", len(out.names(false)))
		}
	})
}

// A file that is open for 15 minutes spans 90 checkpoints at an interval of 10 s.
func TestFilesWithManyPiecesTakeFewRounds(t *testing.T) {
	for _, end := range []string{"the stop", "the recovery"} {
		synctest.Test(t, func(t *testing.T) {
			out, _ := distantOutput(t)
			a := start(t, byCountry(out, RollAge(time.Hour)), 1)
			want := make([]string, 3)
			for n := range 90 {
				lines := countries(len(want))
				for i := range lines {
					lines[i] += fmt.Sprint(n)
					want[i] += lines[i] + "\n"
				}
				storagetest.WithinRounds(t, "a checkpoint", 4, func() error { a.commit(a.barrier(lines...)); return nil })
			}
			storagetest.WithinRounds(t, end, 20, func() error {
				if end == "the stop" {
					return a.committer.Commit(t.Context(), a.savepoint())
				}
				return start(t, byCountry(out), 2).sweep()
			})
			out.wantFinal(want...)
			out.wantNothingStaged()
		})
	}
}

func TestFullBuffersAreUploadedTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		out, _ := distantOutput(t)
		a := start(t, byCountry(out), 1)
		lines := countries(40)
		for i := range lines {
			lines[i] += strings.Repeat("x", 1<<20)
		}
		storagetest.WithinRounds(t, "writing 40 MiB", 1, func() error { return a.tryWrite(lines...) })
	})
}

func TestSmallFileWithTwoPiecesFromOneCheckpoint(t *testing.T) {
	out := blobOutput(t)
	a := start(t, openLines(out), 1)
	check(t, a.tryWrite("a"))
	check(t, a.writer.Flush(t.Context()))
	a.commit(a.savepoint("b"))
	out.wantFinal("a\nb\n")
	out.wantNothingStaged()
}

func TestCopiedPiecesAreProgressOnlyOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const pieces = 10
		stepsWith := func(failures int) int64 {
			out, faulty := distantOutput(t)
			a := start(t, openLines(out), 1)
			for range pieces {
				a.commit(a.barrier("a"))
			}
			closed := a.savepoint()
			last := pieceName(closed[0].file.stagedName(dataSuffix), 2*pieces)
			faulty.Script(storagetest.Fault{Op: storagetest.Get, Name: last, Err: errCrash, Times: failures})
			var steps atomic.Int64
			check(t, a.committer.Commit(health.WithProgress(t.Context(), &steps), closed))
			return steps.Load()
		}
		if once, often := stepsWith(1), stepsWith(5); once < 2*pieces || often != once {
			t.Errorf("%d steps with one failure, and %d with five", once, often)
		}
	})
}
