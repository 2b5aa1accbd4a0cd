//go:build long

package file

import (
	"flag"
	"fmt"
	"os"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/internal/testutil/expect"
)

const day = 24 * time.Hour

// warned checks how many warnings since the previous call contain the first part, and that the log has the others.
func (w *watch) warned(times int, parts ...string) {
	w.Helper()
	log := w.log.String()
	w.log.Reset()
	if n := strings.Count(log, parts[0]); n != times {
		w.Errorf("%q is logged %d times, want %d:\n%s", parts[0], n, times, log)
	}
	for _, part := range parts[1:] {
		if !strings.Contains(log, part) {
			w.Errorf("the log lacks %q:\n%s", part, log)
		}
	}
}

// restart changes the files while the source is down, and restores it with further options.
func (w *watch) restart(down func(), opts ...Option) {
	snap := w.run.snapshot(1)
	w.stop()
	down()
	w.opts = append(w.opts, opts...)
	w.start(snap)
}

func TestFileOfAnyAgeIsRead(t *testing.T) {
	watching(t, func(_ *testing.T, w *watch) {
		w.put("today", "today", time.Now())
		w.start(nil)
		w.reads("today")
		w.put("friday", "friday", time.Now().Add(-2*day))
		w.reads("friday")
		w.restart(func() { w.put("archived", "archived", time.Now().Add(-400*day)) })
		w.reads("archived")
		w.restart(func() {})
		w.quiet(3 * time.Second)
		w.warned(0, "WARN")
	})
}

func TestMillionFilesTakeLessThan100MB(t *testing.T) {
	const files, perScan, limit = 1_000_000, 100_000, 100_000_000
	heap := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	fileAt := func(i int) Info {
		return Info{fmt.Sprintf("/data/visits/2026-03-01/part-%080d.json.gz", i), int64(i), epoch}
	}
	before := heap()
	e := &enumerator{config: &sourceConfig{}}
	for first := 0; first < files; first += perScan {
		var s scan
		for i := range perScan {
			s.complete = append(s.complete, arrival{fileAt(first + i), 1})
		}
		if n := len(e.take(&s)); n != perScan {
			t.Fatalf("%d of %d files are new", n, perScan)
		}
	}
	used := heap() - before
	state, err := e.Snapshot(1)
	expect.NoError(t, err)
	t.Logf("%d files take %d bytes of memory, and %d bytes in a snapshot", state.Remembered(), used, len(state.Digests))
	if used > limit || len(state.Digests) > limit || state.Remembered() != files {
		t.Errorf("want %d files within %d bytes", files, limit)
	}
	for i := 0; i < files; i += 997 {
		if !e.seen.queued(fileAt(i)) {
			t.Fatalf("file %d is not remembered", i)
		}
	}
}

var writeGolden = flag.Bool("write-golden", false, "write the newest states in testdata")

func storedState(t *testing.T, name string) *connectortest.SourceSnapshot {
	data, err := os.ReadFile("testdata/enumeration-" + name + ".bin")
	expect.NoError(t, err)
	return &connectortest.SourceSnapshot{Enumerator: data}
}

// putFilesOfEarlierReleases writes the files of the states that earlier releases have stored. In all of them, in/read is
// forgotten and in/export is remembered. The states with notes have also skipped in/skipped and a second version of in/export.
func (w *watch) putFilesOfEarlierReleases() {
	w.put("export", "export", epoch)
	w.put("new", "new", epoch)
	w.put("read", "read", epoch.Add(-3*day))
	w.put("skipped", "skipped", epoch.Add(-3*day))
}

func TestUpgradeReadsNoFileThatMayHaveBeenRead(t *testing.T) {
	for name, lines := range map[string][]string{"plain": {"new"}, "notes": {"new", "skipped"}, "horizon": {"new", "skipped"}} {
		watching(t, func(t *testing.T, w *watch) {
			w.putFilesOfEarlierReleases()
			w.start(storedState(t, name))
			w.restart(func() {}) // This snapshot precedes the first listing.
			w.reads(lines...)
			w.put("read", "read", time.Now())
			w.put("moved", "moved", epoch.Add(-3*day))
			w.reads("moved")
			w.restart(func() {}, RereadChanged())
			if name != "plain" {
				w.reads("export")
			}
			w.quiet(3 * time.Second)
			w.warned(0, "WARN")
		})
	}
}

func TestWrapperThatRaisesTheHorizon(t *testing.T) {
	for _, name := range []string{"plain", "notes", "horizon"} {
		watching(t, func(t *testing.T, w *watch) {
			e, err := enumerationCodec{}.Decode(storedState(t, name).Enumerator)
			expect.NoError(t, err)
			e.Horizon = epoch.Add(-time.Hour)
			w.putFilesOfEarlierReleases()
			w.put("old", "old", epoch.Add(-3*time.Hour))
			w.start(snapshotOf(e))
			w.reads("new")
			w.restart(func() {})
			w.quiet(3 * time.Second)
		})
	}
}

func TestGoldenDigests(t *testing.T) {
	watching(t, func(t *testing.T, w *watch) {
		w.put("same", "same", epoch)
		w.put("touched", "touched", epoch)
		w.put("renamed", "renamed", epoch)
		if *writeGolden {
			w.start(nil)
			w.reads("renamed", "same", "touched")
			expect.NoError(t, os.WriteFile("testdata/enumeration-digests.bin", w.run.snapshot(1).Enumerator, 0o600))
		}
		w.put("touched", "touched", epoch.Add(time.Hour))
		w.rename("renamed", "elsewhere")
		w.put("new", "new", epoch)
		w.start(storedState(t, "digests"))
		w.reads("new")
	})
}
