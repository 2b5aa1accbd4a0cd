//go:build long

package file

import (
	"context"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/internal/testutil/expect"
)

func TestRestoredBoundedSourceWarnsOfOtherInput(t *testing.T) {
	const otherFiles = "files of in were added, modified or removed"
	for name, c := range map[string]struct {
		change  func(w *watch)
		warning string
	}{
		"nothing":        {func(*watch) {}, ""},
		"failed listing": {func(w *watch) { w.tree.change(func(f tree) { clear(f) }) }, ""},
		"new file":       {func(w *watch) { w.put("c", "3\n", epoch) }, otherFiles},
		"edited file":    {func(w *watch) { w.put("a", "9\n", epoch.Add(time.Second)) }, otherFiles},
	} {
		t.Run(name, func(t *testing.T) {
			watching(t, func(_ *testing.T, w *watch) {
				finished := w.readBounded()
				c.change(w)
				w.start(finished)
				synctest.Wait()
				w.quiet(time.Second)
				if c.warning == "" {
					w.warned(0, "WARN")
				} else {
					w.warned(1, c.warning, "--fresh")
				}
			})
		})
	}
}

// The snapshot is that of an earlier release, which has no description of the input.
func TestOtherInputOfAFinishedSource(t *testing.T) {
	stored, err := os.ReadFile("testdata/enumeration-first.bin")
	expect.NoError(t, err)
	watching(t, func(t *testing.T, w *watch) {
		w.readBounded()
		wantChange := func(path, want string) {
			t.Helper()
			s := Source(path, Lines(), In(FS(only{w.tree})))
			if got, err := (inputCodec{config: &s.config}).InputChange(t.Context(), stored); got != want || err != nil {
				t.Errorf("got %q, %v; want %q", got, err, want)
			}
		}
		wantChange("in", "")
		wantChange("in/a", "the paths have changed from in to in/a")
		w.put("c", "3\n", epoch)
		wantChange("in", "files of in were added, modified or removed")
		w.tree.change(func(f tree) { clear(f) })
		wantChange("in", "")
	})
}

// hanging is a storage whose listing ignores its context until the channel is closed.
type hanging struct {
	Storage
	returns chan struct{}
}

func (h hanging) List(context.Context, string, bool, func(Info) error) error {
	<-h.returns
	return nil
}

// If the source waited for the listing, synctest would report a deadlock.
func TestHangingListingDoesNotDelayAFinishedSource(t *testing.T) {
	watching(t, func(t *testing.T, w *watch) {
		finished := w.readBounded()
		storage := hanging{FS(files("in/a", "1\n")), make(chan struct{})}
		defer close(storage.returns)
		r := start(t, Source("in", Lines(), In(storage)), 1, finished, nil)
		<-time.After(time.Second)
		want(t, r.toEnd())
		r.close()
	})
}

// readBounded reads two files without Watch, and returns the final snapshot.
func (w *watch) readBounded() *connectortest.SourceSnapshot {
	w.opts = nil
	w.put("a", "1\n", epoch)
	w.put("b", "2\n", epoch)
	w.start(nil)
	want(w, w.run.toEnd(), "1", "2")
	return w.run.snapshot(1)
}

func TestCorrectedFileIsNoOtherInput(t *testing.T) {
	watching(t, func(t *testing.T, w *watch) {
		w.opts = nil
		old := Info{"in/a", 1, epoch}
		var m seenFiles
		m.first = firstListing{paths: "in", digest: digestOf(old)}
		state := Enumeration{Started: true, Unassigned: cut(old, 0)}
		m.store(&state)
		data, err := enumerationCodec{}.Append(nil, state)
		expect.NoError(t, err)
		w.put("a", "1\n", epoch)
		w.start(&connectortest.SourceSnapshot{Enumerator: data})
		want(t, w.run.toEnd(), "1")
		w.warned(1, "INFO", "only its new content is read")
	})
}

func TestGoldenFirstListing(t *testing.T) {
	const path = "testdata/enumeration-first.bin"
	watching(t, func(t *testing.T, w *watch) {
		if finished := w.readBounded(); *writeGolden {
			expect.NoError(t, os.WriteFile(path, finished.Enumerator, 0o600))
		}
		data, err := os.ReadFile(path)
		expect.NoError(t, err)
		for warnings := range 2 {
			w.start(&connectortest.SourceSnapshot{Enumerator: data})
			w.quiet(time.Second)
			w.warned(warnings, "were added")
			w.put("c", "3\n", epoch)
		}
	})
}
