//go:build long

package postgres

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/tcpproxy"
)

// through makes the job connect to a proxy.
func (f *follower) through(address string) {
	url := strings.Replace(f.url, f.address(), address, 1)
	f.settings.URL = func() string { return url }
}

// sender returns the server process that uses the slot.
func (db *testDB) sender() string {
	return db.texts("SELECT coalesce(active_pid, 0)::text FROM pg_replication_slots WHERE slot_name ~ '" + db.schema + "'")[0]
}

func TestRealSourceStartsWithoutItsState(t *testing.T) {
	f := newFollower(newDB(t, followedItems))
	f.slotPatience = time.Hour
	f.start().wantLoaded().stop()
	f.exec("DELETE FROM items WHERE id = 1")
	f.options.Fresh = true
	f.start().wantLoaded().stop()
	f.exec("DELETE FROM items WHERE id = 2")
	f.options.Fresh, f.options.Checkpoint.Dir, f.slotPatience = false, t.TempDir(), 100*time.Millisecond
	f.start().wantLoaded()
	if len(f.slots()) != 1 {
		t.Errorf("the slots are %v", f.slots())
	}
}

// The server would keep the session of the failed machine for 30 s, and would then log a timeout.
func TestRealSourceTakesItsSlotFromAFailedMachine(t *testing.T) {
	for name, fresh := range map[string]bool{"restore": false, "fresh": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFollower(newDB(t, followedItems))
			proxy := tcpproxy.New(t, f.address())
			f.through(proxy.Address)
			f.slotPatience = time.Hour
			f.start().wantLoaded().checkpoint()
			// Unlike the sender, the other sessions have no timeout, so only the successor can end them.
			sessions := `SELECT pid::text FROM pg_stat_activity WHERE application_name = (SELECT application_name FROM pg_stat_activity WHERE pid = ` + f.sender() + ")"
			left := f.texts(sessions)
			if len(left) < 2 {
				t.Fatalf("the job has the sessions %v", left)
			}
			proxy.Silence()
			f.kill()
			f.through(f.address())
			f.options.Fresh = fresh
			f.start().apply("DELETE FROM items WHERE id = 1")
			await(t, "the end of the sessions", func() bool {
				return !slices.ContainsFunc(f.texts("SELECT pid::text FROM pg_stat_activity"), func(pid string) bool { return slices.Contains(left, pid) })
			})
		})
	}
}

func TestRealSlowSourceKeepsItsSlotFromASecondReplica(t *testing.T) {
	t.Parallel()
	const waits = "belongs to another copy"
	db := newDB(t, followedItems)
	first, second := newFollower(db), newFollower(db)
	second.slotPatience = time.Hour
	first.start().wantLoaded()
	second.start().awaitProblem("its own postgres.slot-name")
	// The second replica takes a checkpoint when it has seen that the first is alive.
	await(t, "a sign of life", func() bool { return second.job.Status().Checkpoints > 0 })
	first.stop()
	second.awaitProblem(waits)
	second.kill()
	second.start().awaitProblem(waits)
	first.start().apply("DELETE FROM items WHERE id = 1")
	first.stop()
	expect.NoError(t, DropSlot(t.Context(), db.slots()[0].Name, URL(db.url)))
	second.wantLoaded().apply("DELETE FROM items WHERE id = 2")
}

func TestRealSlowSourceKeepsItsSlotDuringTheSnapshot(t *testing.T) {
	t.Parallel()
	db := newDB(t, followedItems)
	first, second := newFollower(db), newFollower(db)
	first.extend, second.slotPatience = func(db *Database) { db.source.RangeBytes = 2048 }, time.Hour
	second.options.Fresh = true
	log := first.recordLog(afterRanges)
	first.start()
	// The pause also stops the beats of the first job, so the second may see only its session.
	log.inPause(func() { second.start().awaitProblem("to another copy of the job") })
	first.wantLoaded().apply("DELETE FROM items WHERE id = 1")
}
