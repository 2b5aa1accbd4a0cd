package localcopy

import (
	"errors"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/storage/file"
	"github.com/weirstream/weir/internal/testutil/storagetest"
)

// leader takes checkpoints of one new file each, beside a standby.
type leader struct {
	*fixture
	standby  *Copy
	poll     time.Duration
	retain   int
	retained []*snapshot.Metadata
}

// withLeader runs a test for a leader that retains one checkpoint, and for a leader with the default of three. The
// standby has the given interval. The leader's checkpoints fall between its polls.
func withLeader(t *testing.T, interval time.Duration, test func(l *leader)) {
	for _, retain := range []int{1, 3} {
		withFixture(t, func(f *fixture) {
			f.Logf("the leader retains %d checkpoints", retain)
			l := &leader{fixture: f, standby: f.open(), poll: max(interval/4, time.Second), retain: retain}
			l.standby.Follow(f.Context(), interval)
			pass(time.Millisecond)
			test(l)
		})
	}
}

func (l *leader) complete() {
	l.retained = append(l.retained, l.checkpoint(nil, nil, 100))
	if len(l.retained) > l.retain {
		l.must(l.blobs.Vanish(path.Join(dirOf(l.retained[0]), snapshot.MetadataName)))
		l.retained = l.retained[1:]
	}
}

// wantCopiedIn lets d pass, and checks that the standby is warm and has the files of the last checkpoint.
func (l *leader) wantCopiedIn(d time.Duration) {
	l.Helper()
	pass(d)
	m := l.retained[len(l.retained)-1]
	missing := l.standby.folder.missing(itemsOf(m.Lineage, dirOf(m), m.Files))
	if lag := l.standby.Lag(); len(missing) > 0 || !lag.Warm {
		l.Fatalf("%v after checkpoint %d, the standby lacks %d files, and has %#v", d, m.ID, len(missing), lag)
	}
}

// run takes n checkpoints. The standby must copy each within one poll.
func (l *leader) run(n int, interval time.Duration) {
	l.Helper()
	for range n {
		l.complete()
		l.wantCopiedIn(l.poll)
		pass(interval - l.poll)
	}
}

func (l *leader) requests() (reads, listings int) {
	for _, op := range []storagetest.Op{storagetest.Get, storagetest.GetRange, storagetest.Stat} {
		reads += l.blobs.Calls(op)
	}
	return reads, l.blobs.Calls(storagetest.List)
}

// wantAtMost limits the standby's requests during work. The leader neither reads nor lists.
func (l *leader) wantAtMost(reads, listings int, work func()) {
	l.Helper()
	readsBefore, listingsBefore := l.requests()
	work()
	gotReads, gotListings := l.requests()
	gotReads -= readsBefore
	gotListings -= listingsBefore
	if gotReads > reads || gotListings > listings {
		l.Errorf("got %d reads and %d listings, want at most %d and %d", gotReads, gotListings, reads, listings)
	}
}

func TestAStandbyFollowsWithoutListings(t *testing.T) {
	// Each checkpoint takes two reads for its _metadata and its file. The other reads are polls.
	for name, c := range map[string]struct {
		standby, leader time.Duration
		reads           int
	}{
		"equal intervals":     {10 * time.Second, 10 * time.Second, 7},
		"a faster leader":     {10 * time.Second, 5 * time.Second, 5},
		"an uneven interval":  {10 * time.Second, 11 * time.Second, 9},
		"a slower leader":     {10 * time.Second, time.Minute, 87},
		"no standby interval": {0, 10 * time.Second, 31},
	} {
		t.Run(name, func(t *testing.T) {
			withLeader(t, c.standby, func(l *leader) {
				l.run(3, c.leader)
				l.wantAtMost(10*c.reads, 0, func() { l.run(10, c.leader) })
			})
		})
	}
}

// Savepoints and failed checkpoints use up ids. A new attempt continues after the highest id in the directory.
func TestAStandbyIsNotDelayedBySkippedIDs(t *testing.T) {
	const interval = 10 * time.Second
	withLeader(t, interval, func(l *leader) {
		l.run(3, interval)
		l.wantAtMost(40, 0, func() {
			for skipped := range int64(lookAhead) {
				l.id += skipped
				l.run(1, interval)
			}
		})

		l.upload(nil, nil, 100) // The attempt fails during this checkpoint, and the next restores for five minutes.
		pass(5 * time.Minute)
		l.uploads = snapshot.NewUploads(snapshot.Writer{Lineage: l.lineage, Attempt: 2, Stage: "op"}, nil)
		l.run(3, interval)

		l.run(1, l.poll)
		l.run(1, l.poll) // The final snapshot of a stop comes before a checkpoint is due.
	})
}

func TestAStandbyListsWhenACheckpointIsOverdue(t *testing.T) {
	const interval = 10 * time.Second
	withLeader(t, interval, func(l *leader) {
		l.id = 500 // The leader has restored a savepoint into an empty directory.
		l.complete()
		l.wantCopiedIn(interval + 2*l.poll)
		l.run(3, interval)
		l.id += 500
		l.complete()
		l.wantCopiedIn(3 * l.poll)
	})
}

func TestAStandbyRarelyListsAnIdleLeader(t *testing.T) {
	const interval, idle = 10 * time.Second, 30 * time.Minute
	withLeader(t, interval, func(l *leader) {
		l.run(3, interval)
		l.wantAtMost(4*int(idle/l.poll), 4+int(idle/maxListPause), func() { l.wantCopiedIn(idle) })
		l.id++ // A savepoint.
		l.run(1, 10*time.Minute)
		l.id += 500
		l.complete()
		l.wantCopiedIn(maxListPause)
	})
}

func TestAStandbyKeepsUpWithAMuchFasterLeader(t *testing.T) {
	withLeader(t, 10*time.Second, func(l *leader) {
		l.run(3, l.poll)
		for _, perPoll := range []int{2, 3, 5, 25, 1} {
			for range perPoll {
				l.complete()
			}
			l.wantCopiedIn(l.poll)
		}
		l.retain = 100
		for range 2 * maxSteps {
			l.complete()
		}
		l.wantAtMost(maxSteps+3, 1, func() { l.wantCopiedIn(l.poll) })
	})
}

func TestAStandbyFollowsANewLineageWithLowerIDs(t *testing.T) {
	const interval = 10 * time.Second
	withLeader(t, interval, func(l *leader) {
		l.run(5, interval)
		l.beginLineage("second")
		l.retained = nil
		l.run(2, interval)
		l.wantFiles(1)
	})
}

func TestAStandbyReportsAFailedPoll(t *testing.T) {
	withLeader(t, 10*time.Second, func(l *leader) {
		l.run(1, l.poll)
		l.blobs.Script(storagetest.Fault{Op: storagetest.Stat, Err: errors.New("access denied")})
		pass(l.poll)
		if lag := l.standby.Lag(); lag.Warm || !strings.Contains(lag.Failure, "chk-2/_metadata") {
			l.Errorf("got %#v, want the failure of the poll", lag)
		}
		l.complete()
		l.wantCopiedIn(maxRetryDelay)
	})
}

// A storage without Stat is asked by name too, whereas a directory is always listed.
func TestTheSearchInOtherStorages(t *testing.T) {
	withFixture(t, func(f *fixture) {
		for blobs, want := range map[storage.Blobs]int64{struct{ storage.Blobs }{f.blobs}: 2, file.New(f.TempDir()): 500} {
			s := NewSearch(blobs, "job", time.Minute)
			_, err := s.ByListing(f.Context())
			f.must(err)
			for _, id := range []int64{1, 2, 500} {
				f.must(blobs.PutIfAbsent(f.Context(), path.Join(snapshot.CheckpointDir("job", id), snapshot.MetadataName), nil))
			}
			if got, err := s.ByName(f.Context()); got != want || err != nil {
				f.Errorf("%T: got checkpoint %d and the error %v, want %d", blobs, got, err, want)
			}
		}
	})
}
