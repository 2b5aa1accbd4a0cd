package liveread

import (
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/ordered"
	"github.com/weirstream/weir/internal/testutil/expect"
)

// Each delta fills half the log, so the test also shows that the changes of other rows put no watcher behind.
func TestChangeWakesOnlyTheWatchersOfItsRows(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var log changeLog
	var watchers []*watcher
	for range 300 {
		for range 2 {
			from := byte(random.IntN(200))
			b := ordered.Bounds{Lower: []byte{from}, Upper: []byte{from + byte(random.IntN(20))}}
			if random.IntN(20) == 0 {
				b.Upper = nil
			}
			w := log.newWatcher(b)
			log.join(w)
			watchers = append(watchers, w)
		}
		i := random.IntN(len(watchers))
		left := watchers[i]
		log.leave(left)
		watchers = slices.Delete(watchers, i, i+1)
		d := &delta{bytes: maxLogBytes / 2}
		for key := random.IntN(200); key < 256; key += 1 + random.IntN(200) {
			d.changes = append(d.changes, change{key: []byte{byte(key)}})
		}
		log.add(d)
		for _, w := range watchers {
			affected := slices.ContainsFunc(d.changes, func(c change) bool { return w.bounds.Contains(c.key) })
			if next, behind := log.peek(w); behind || (next == d) != affected || (len(w.wake) > 0) != affected {
				t.Fatalf("the watcher of %v has %d wake-ups and the delta %v for %v; it is behind: %t", w.bounds, len(w.wake), next, d, behind)
			}
			if affected {
				<-w.wake
				log.advance(w)
			}
		}
		if len(left.wake) > 0 || log.bytes > 0 {
			t.Fatalf("a watcher that has left has %d wake-ups, and the log keeps %d bytes", len(left.wake), log.bytes)
		}
	}
}

func TestSlowSubscribersHoldBoundedMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLoadedRig(t)
		table := r.epochs.tables[0]
		var free atomic.Int64
		table.loans = &loans{limit: func() int64 { return 5 * smallUpdate }, free: func() (int64, bool) { return free.Load(), true }}
		setLarge := func(letter string) {
			r.check(r.writers[0].Set(erased.RefTo(new(1)), []byte(strings.Repeat(letter, smallUpdate))))
			r.passEpoch(2)
		}
		setLarge("x")
		var updates atomic.Int64
		proceed := make(chan bool)
		for range 10 {
			go func() {
				_ = table.target.Watch(t.Context(), Range{}, func(bool, []Row) bool {
					updates.Add(1)
					return <-proceed
				})
			}()
		}
		wantUpdates := func(want int64) {
			t.Helper()
			synctest.Wait()
			if got := updates.Load(); got != want {
				t.Errorf("the subscribers have got %d updates, want %d", got, want)
			}
		}
		wantUpdates(3)

		// Reads and small updates pass, and a large update waits.
		leave := func(bool, []Row) bool { return false }
		_, err := table.target.ScanRange(t.Context(), Range{})
		r.check(err)
		r.check(table.target.Watch(t.Context(), Range{To: 1}, leave))
		ctx, cancel := context.WithTimeout(t.Context(), 2*loanWarning)
		defer cancel()
		expect.Error(t, table.target.Watch(ctx, Range{}, leave), "slow subscribers hold")

		for range 10 {
			proceed <- true
		}
		wantUpdates(10)
		setLarge("y") // A change has two rows.
		wantUpdates(12)
		close(proceed)
		wantUpdates(20)

		// Nested subscribers would wait for each other. They pass late, because the process has room.
		free.Store(100 * smallUpdate)
		var nest func(depth int)
		nest = func(depth int) {
			r.check(table.target.Watch(t.Context(), Range{}, func(bool, []Row) bool {
				updates.Add(1)
				if depth > 1 {
					nest(depth - 1)
				}
				return false
			}))
		}
		nest(5)
		wantUpdates(25)
		if lent := table.loans.lent.Load(); lent != 0 {
			t.Errorf("%d bytes are still lent", lent)
		}
	})
}
