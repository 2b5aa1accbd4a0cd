//go:build long

package file

import (
	"bytes"
	"flag"
	"fmt"
	"os"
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

func (w *watch) remove(name string) { w.tree.change(func(f tree) { delete(f, "in/"+name) }) }

func TestOldFilesThatAppearWhileTheJobIsDown(t *testing.T) {
	watching(t, func(t *testing.T, w *watch) {
		now := time.Now()
		for _, name := range []string{"a", "b", "c"} {
			w.put(name, name, now.Add(-3*day))
		}
		w.put("new", "new", now)
		w.start(nil)
		w.reads("a", "b", "c", "new")
		w.restart(func() { w.remove("a") })
		w.quiet(3 * time.Second)
		w.warned(0, "WARN")

		w.restart(func() {
			w.remove("b")
			w.put("x", "x", now.Add(-3*day))
			w.put("y", "y", now.Add(-40*day))
		})
		w.quiet(3 * time.Second)
		w.warned(1, "WARN", "while the job was down", "files=2", "in/x in/y", "pass a longer time to file.Remember")
		w.restart(func() {})
		w.quiet(3 * time.Second)
		w.warned(0, "WARN")

		w.restart(func() {}, Remember(30*day))
		w.reads("x")
		w.restart(func() {}, Remember(60*day))
		w.reads("y")
		w.restart(func() {})
		w.quiet(3 * time.Second)
		w.warned(0, "WARN")
	})
}

func TestRaisingRememberReadsNoFileThatMayHaveBeenRead(t *testing.T) {
	watching(t, func(t *testing.T, w *watch) {
		old := time.Now().Add(-3 * day)
		w.put("read", "read", old)
		w.put("today", "today", time.Now())
		w.start(nil)
		w.reads("read", "today")
		w.remove("read")
		w.put("skipped", "skipped", old)
		w.quiet(3 * time.Second)
		w.warned(1, "WARN", "in/skipped", "pass a longer time to file.Remember")
		w.put("read", "read", old)
		w.quiet(3 * time.Second)
		w.warned(1, "WARN", "in/read", "touch")
		w.restart(func() {}, Remember(30*day))
		w.reads("skipped")
		w.put("read", "read", time.Now())
		w.reads("read")
	})
}

// stateOf returns a restored copy of m with the given window, and the size of the stored state.
func stateOf(t *testing.T, m *seenFiles, window time.Duration) (*seenFiles, []byte) {
	var e Enumeration
	m.store(&e)
	data, _ := enumerationCodec{}.Append(nil, e)
	e, err := enumerationCodec{}.Decode(data)
	expect.NoError(t, err)
	restored := newSeenFiles(window)
	restored.restore(&e)
	return &restored, data
}

func manyFiles(prefix string, n int, at time.Time) (files []Info) {
	for i := range n {
		files = append(files, Info{Path: fmt.Sprint(prefix, i), ModTime: at})
	}
	return files
}

func TestStateIsBoundedWithManyOldFiles(t *testing.T) {
	old := epoch.Add(-3 * day)
	first := newSeenFiles(day)
	found := append(manyFiles("read", 25_000, old), Info{Path: "new", ModTime: epoch})
	first.take(found, epoch)
	m, _ := stateOf(t, &first, day)
	found = append(found, manyFiles("moved", 5000, old)...)
	fresh, odd := m.take(found, epoch)
	if len(fresh) != 0 || len(odd) != 1 || odd[0].attrs[1] != 5000 {
		t.Fatalf("%d files are read, with the warnings %v", len(fresh), odd)
	}
	m, data := stateOf(t, m, 30*day)
	if len(data) > 64<<10 {
		t.Errorf("the state has %d bytes", len(data))
	}
	// The filter is crowded, so it takes a few of the unread files for read ones.
	fresh, _ = m.take(found, epoch)
	if len(fresh) < 4500 || strings.Contains(fmt.Sprint(fresh), "read") {
		t.Errorf("%d files are read: %s", len(fresh), show(fresh))
	}

	// The deletion of the old files rebuilds the filter. If one of them returns, it is reported and not read.
	m.take(found[25_000:25_001], epoch)
	if len(m.forgotten.filter) != 0 {
		t.Error("the filter still holds the deleted files")
	}
	m, _ = stateOf(t, m, 30*day)
	if fresh, odd = m.take(found[:1], epoch); len(fresh) != 0 || len(odd) != 1 || !strings.Contains(odd[0].what, "touch") {
		t.Errorf("%v are read, with the warnings %v", fresh, odd)
	}
}

func TestReplacedFile(t *testing.T) {
	watching(t, func(t *testing.T, w *watch) {
		w.put("export", "one", time.Now().Add(-2*day))
		w.start(nil)
		w.reads("one")
		w.remove("export")
		w.put("other", "other", time.Now().Add(-2*day))
		w.reads("other")
		w.put("export", "two", time.Now())
		w.quiet(5 * time.Second)
		w.warned(1, "WARN", "was replaced", "in/export", "file.RereadChanged")

		w.restart(func() {}, RereadChanged())
		w.reads("two")
		w.put("export", "six", time.Now())
		w.reads("six")
		w.restart(func() { w.put("export", "three", time.Now()) })
		w.reads("three")
		w.restart(func() {})
		w.quiet(3 * time.Second)
		w.warned(0, "WARN")
	})
}

var writeGolden = flag.Bool("write-golden", false, "write the newest states in testdata")

// In all stored states, in/read is forgotten and in/export is remembered. The states with notes have also skipped
// in/skipped and a second version of in/export.
func TestGoldenEnumerations(t *testing.T) {
	old := epoch.Add(-3 * day)
	if *writeGolden {
		m := newSeenFiles(day)
		m.take([]Info{{"in/export", 3, epoch}, {"in/read", 4, old}}, epoch)
		m.take([]Info{{"in/export", 6, epoch}, {"in/read", 4, old}, {"in/skipped", 7, old}}, epoch)
		_, data := stateOf(t, &m, day)
		expect.NoError(t, os.WriteFile("testdata/enumeration-horizon.bin", data, 0o600))
	}
	all := []string{"export", "new", "skipped"}
	for name, lines := range map[string][]string{"plain": {"new"}, "notes": all, "horizon": all} {
		data, err := os.ReadFile("testdata/enumeration-" + name + ".bin")
		expect.NoError(t, err)
		fsys := files("in/export", "export", "in/new", "new")
		put(fsys, "in/read", "read", old)
		put(fsys, "in/skipped", "skipped", old)
		var log bytes.Buffer
		src := Source("in", Lines(), In(FS(fsys)), Watch(time.Hour), Remember(30*day), RereadChanged())
		r := start(t, src, 1, &connectortest.SourceSnapshot{Enumerator: data}, &connectortest.Context{Log: logTo(&log)})
		e := r.Enumerator().(*enumerator)
		expect.NoError(t, r.Until(deadline(t), func() bool { return len(r.Records()) > 0 && len(e.waiting) == 1 }))
		want(t, r.Values(), lines...)
		if log.Len() > 0 {
			t.Errorf("%s: %s", name, &log)
		}
	}
}

func TestWrapperThatRaisesTheHorizon(t *testing.T) {
	for _, name := range []string{"plain", "notes", "horizon"} {
		data, err := os.ReadFile("testdata/enumeration-" + name + ".bin")
		expect.NoError(t, err)
		e, err := enumerationCodec{}.Decode(data)
		expect.NoError(t, err)
		e.Horizon = epoch.Add(-time.Hour)
		m := newSeenFiles(30 * day)
		m.restore(&e)
		found := []Info{{"in/skipped", 7, epoch.Add(-3 * day)}, {"in/old", 1, epoch.Add(-3 * time.Hour)},
			{"in/new", 1, epoch}}
		if fresh, odd := m.take(found, epoch); len(fresh) != 1 || fresh[0].Path != "in/new" || len(odd) > 0 {
			t.Errorf("%s: %v are read, with the warnings %v", name, fresh, odd)
		}
		later, _ := stateOf(t, &m, 60*day)
		if fresh, _ := later.take(append(found, Info{"in/moved", 1, epoch.Add(-2 * time.Hour)}), epoch); len(fresh) > 0 {
			t.Errorf("%s: %v are read after another restore", name, fresh)
		}
	}
}
