//go:build long

package jetstream

import (
	"context"
	"os"
	"strconv"
	"testing"

	natsjs "github.com/nats-io/nats.go/jetstream"

	"github.com/weirstream/weir/internal/testutil/expect"
)

// eachFilter runs a test for a source of the whole stream and for one with a filter.
func eachFilter(t *testing.T, test func(t *testing.T, f *fixture, subjects SourceOption)) {
	t.Parallel()
	for name, filter := range map[string]string{"whole": ">", "filtered": "s.a.*"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, newFixture(t), Subjects(filter))
		})
	}
}

func TestRealDeletionsAreNeverSilent(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		remove  func(*fixture)
		missing int64
		rest    []string
	}{
		"purge":   {func(f *fixture) { f.purge() }, 6, nil},
		"subject": {func(f *fixture) { f.purge(natsjs.WithPurgeSubject("s.a.2")) }, 2, []string{"3", "4", "7", "8"}},
		"tail":    {func(f *fixture) { f.purge(natsjs.WithPurgeSubject("s.a.3")) }, 2, numbers(3, 7)},
		"limit":   {func(f *fixture) { f.change(func(c *natsjs.StreamConfig) { c.MaxMsgs = 3 }) }, 3, numbers(6, 9)},
	} {
		t.Run(name, func(t *testing.T) {
			eachFilter(t, func(t *testing.T, f *fixture, subjects SourceOption) {
				f.Put("s.a.1", "1", "2")
				snapshot := snapshotAfter(t, f.source(subjects, Until(Sequence(9))), 2)
				f.Put("s.a.1", "3", "4")
				f.Put("s.a.2", "5", "6")
				f.Put("s.a.3", "7", "8")
				c.remove(f)
				_, err := readAll(t, f.source(subjects, Until(Sequence(9))), snapshot)
				wantFatal(t, err, "has deleted", "jetstream.SkipMissing")

				run := start(t, f.source(subjects, Until(Sequence(9)), SkipMissing()), snapshot)
				expect.NoError(t, run.Run(deadline(t)))
				wantValues(t, run.Values(), c.rest)
				if got := run.Context.Counter("messagesMissing"); got != c.missing {
					t.Errorf("%d messages are counted as missing, want %d", got, c.missing)
				}
			})
		})
	}
}

func TestRealPurgeUnderBackPressure(t *testing.T) {
	eachFilter(t, func(t *testing.T, f *fixture, subjects SourceOption) {
		large := string(make([]byte, 512<<10))
		for range 60 {
			f.Put("s.a.1", large)
		}
		run := start(t, f.source(subjects), nil)
		expect.NoError(t, run.Count(deadline(t), 1))
		f.purge(natsjs.WithPurgeKeep(1))
		wantFatal(t, run.Run(deadline(t)), "has deleted")
	})
}

// What was deleted before the first start is not missing, and does not hide a later deletion.
func TestRealOldHoles(t *testing.T) {
	eachFilter(t, func(t *testing.T, f *fixture, subjects SourceOption) {
		f.Put("s.a.1", numbers(1, 11)...)
		for _, sequence := range []uint64{1, 3, 6, 10} {
			expect.NoError(t, f.stream.DeleteMsg(t.Context(), sequence))
		}
		source := f.source(subjects, Until(Latest()))
		snapshot := snapshotAfter(t, source, 2)
		got, err := readAll(t, source, snapshot)
		expect.NoError(t, err)
		wantValues(t, got, []string{"5", "7", "8", "9"})
		got, err = readAll(t, f.source(subjects, StartAt(Sequence(4)), Until(Sequence(8))), nil)
		expect.NoError(t, err)
		wantValues(t, got, []string{"4", "5", "7"})

		expect.NoError(t, f.stream.DeleteMsg(t.Context(), 8))
		_, err = readAll(t, source, snapshot)
		wantFatal(t, err, "has deleted 1 message ")
	})
}

// A full stream deletes its oldest message between the look-up and the first read.
func TestRealStartOnAFullStream(t *testing.T) {
	eachFilter(t, func(t *testing.T, f *fixture, subjects SourceOption) {
		f.change(func(c *natsjs.StreamConfig) { c.MaxMsgs = 5 })
		f.Put("s.a.1", numbers(1, 6)...)
		source := f.source(subjects, Until(Sequence(8)))
		located := start(t, source, nil).Enumerator().(*enumerator)
		first, err := located.locate(context.Background())
		expect.NoError(t, err)
		split := first.(cursor)
		split.Filter = source.config.filters[0]
		f.Put("s.a.1", "6", "7")
		got, err := readAll(t, source, unassigned(t, split))
		expect.NoError(t, err)
		wantValues(t, got, numbers(3, 8))
	})
}

func TestRealRecreatedStream(t *testing.T) {
	eachFilter(t, func(t *testing.T, f *fixture, subjects SourceOption) {
		f.Put("s.a.1", "1", "2")
		source := f.source(subjects, SkipMissing())
		snapshot, running := snapshotAfter(t, source, 2), start(t, source, nil)
		expect.NoError(t, running.Count(deadline(t), 2))
		f.recreate()
		f.Put("s.a.1", numbers(1, 6)...)
		wantFatal(t, running.Run(deadline(t)), "was created again")
		wantValues(t, running.Values(), numbers(1, 3))
		_, err := readAll(t, source, snapshot)
		wantFatal(t, err, "was created again", "--allow-non-restored-state")
	})
}

// backUp copies the server's files, and returns a function that puts them back.
func (f *fixture) backUp() (restore func()) {
	backup := f.t.TempDir()
	f.server.Kill()
	expect.NoError(f.t, os.CopyFS(backup, os.DirFS(f.server.Store)))
	f.server.Restart()
	return func() {
		f.server.Kill()
		expect.NoError(f.t, os.RemoveAll(f.server.Store))
		expect.NoError(f.t, os.CopyFS(f.server.Store, os.DirFS(backup)))
		f.server.Restart()
	}
}

func TestRealRolledBackStream(t *testing.T) {
	eachFilter(t, func(t *testing.T, f *fixture, subjects SourceOption) {
		f.Put("s.a.1", "1", "2")
		restore := f.backUp()
		f.Put("s.a.1", "3", "4")
		source := f.source(subjects)
		snapshot, running := snapshotAfter(t, source, 4), start(t, source, nil)
		expect.NoError(t, running.Count(deadline(t), 4))
		restore()
		wantFatal(t, running.Run(deadline(t)), "was rolled back", "ends at sequence 2")
		for n := range 5 {
			f.Put("s.a.1", strconv.Itoa(n))
		}
		_, err := readAll(t, source, snapshot)
		wantFatal(t, err, "was rolled back", "newer message")
	})
}
