package localcopy

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/testutil/storagetest"
)

func (f *fixture) standby() *Copy {
	c := f.open()
	c.Follow(f.Context(), time.Second)
	return c
}

func (f *fixture) wantLag(c *Copy, bytes int64, text string) {
	f.Helper()
	pass(2 * maxRetryDelay)
	if got := c.Lag(); !got.Known || got.Bytes != bytes || !strings.Contains(got.String(), text) {
		f.Errorf("got %#v, want %d bytes and %q", got, bytes, text)
	}
}

// holdRead blocks the next read of a data file until release is called.
func (f *fixture) holdRead() (release func()) {
	wait := make(chan struct{})
	f.blobs.Script(storagetest.Fault{Op: storagetest.GetRange, Wait: wait})
	return func() { close(wait) }
}

func TestAStandbyFollowsTheLeader(t *testing.T) {
	withFixture(t, func(f *fixture) {
		m := f.checkpoint(nil, nil, chunkSize+1)
		first := f.holdRead()
		c := f.standby()
		f.wantLag(c, chunkSize+1, "not warm: it lacks")

		m = f.checkpoint(nil, m.Files, 200)
		second := f.holdRead()
		first()
		f.wantLag(c, 200, "not warm") // The leader has moved on during the first download.
		second()
		f.wantLag(c, 0, "is warm")

		third := f.holdRead()
		m = f.checkpoint(nil, m.Files[1:], 300)
		f.wantLag(c, 300, "is warm")
		third()
		f.wantLag(c, 0, "is warm")
		f.wantFiles(2)

		fourth := f.holdRead()
		f.must(os.RemoveAll(f.dir))
		pass(time.Minute)
		if c.Lag().Warm {
			f.Error("the standby is warm without its files")
		}
		fourth()
		f.wantLag(c, 0, "is warm")
		puts, deletes := f.blobs.Calls(storagetest.Put), f.blobs.Calls(storagetest.Delete)
		if puts != 3 || deletes != 0 {
			f.Errorf("got %d writes and %d deletions, want only the 3 writes of the leader", puts, deletes)
		}
		c.StopFollowing()
		f.restore(c, m, 0)
	})
}

func TestAWarmStandbyIsBehindOnlyAfterALongDownload(t *testing.T) {
	withFixture(t, func(f *fixture) {
		c := f.standby()
		wantBehindIn := func(d time.Duration, want bool) {
			f.Helper()
			pass(d)
			if lag := c.Lag(); !lag.Warm || lag.Behind() != want {
				f.Errorf("got %#v, want a warm standby with Behind() = %t", lag, want)
			}
		}
		wantBehindIn(time.Minute, false)
		release := f.holdRead()
		f.checkpoint(nil, nil, 100)
		wantBehindIn(3*time.Second, false)
		wantBehindIn(3*time.Second, true)
		release()
		wantBehindIn(time.Millisecond, false)
	})
}

func TestAStandbyBesideTheLeaderDownloadsNothing(t *testing.T) {
	withFixture(t, func(f *fixture) {
		leader, c := f.open(), f.standby()
		f.wantLag(c, 0, "is warm") // There is no checkpoint yet.
		m := f.checkpoint(leader, nil, 100)
		f.upload(leader, nil, 100)
		f.wantLag(c, 0, "is warm")
		f.wantFiles(3)
		if n := f.blobs.read.Load(); n != 0 {
			f.Errorf("the standby has read %d bytes", n)
		}
		f.restore(leader, m, 0)
	})
}

func TestAStandbyThatCannotCopyIsNotWarm(t *testing.T) {
	withFixture(t, func(f *fixture) {
		m := f.checkpoint(nil, nil, 100, 200)
		f.corrupt(m, 0)
		f.free.Store(0)
		c := f.standby()
		f.wantLag(c, 300, "the disk has")
		f.free.Store(1e9)
		f.wantLag(c, 100, "checksum")
		f.wantLog("copying the leader's checkpoints")
		f.corrupt(m, 0)
		f.wantLag(c, 0, "is warm")

		f.must(f.blobs.Vanish(blobOf(f.checkpoint(nil, nil, 100), 0)))
		f.wantLag(c, 100, "is warm")
		f.must(f.blobs.Vanish(blobOf(f.checkpoint(nil, nil, negligible+1), 0)))
		f.wantLag(c, negligible+1, "not warm")
	})
}
