//go:build long

package file

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/testutil/expect"
)

func (w *watch) rename(from, to string) {
	w.tree.change(func(f tree) {
		f["in/"+to] = f["in/"+from]
		delete(f, "in/"+from)
	})
}

// refuses runs the source until it ends with a ChangedError, and checks that it emits nothing before.
func (w *watch) refuses(parts ...string) {
	w.Helper()
	before := len(w.run.Records())
	err := w.run.Run(deadline(w))
	expect.Error(w, err, parts...)
	if changed := new(*ChangedError); !errors.As(err, changed) || !errors.Is(err, connector.ErrFatal) {
		w.Errorf("got %v, want a fatal ChangedError", err)
	}
	want(w, w.run.Values()[before:])
}

func TestGrowingFileIsReadWhenItIsComplete(t *testing.T) {
	for name, modified := range map[string]func() time.Time{"new": time.Now, "old": func() time.Time { return epoch.AddDate(-40, 0, 0) }} {
		t.Run(name, func(t *testing.T) {
			watching(t, func(_ *testing.T, w *watch) {
				w.put("empty", "", modified())
				w.start(nil)
				for n := range 20 {
					w.put("copied", numbered(0, n+1), modified())
					w.quiet(700 * time.Millisecond)
				}
				w.reads(strings.Fields(numbered(0, 20))...)
				w.put("empty", "filled", modified())
				w.reads("filled")
				w.warned(0, "WARN")
			})
		})
	}
}

func TestChangedContentEndsTheJob(t *testing.T) {
	for name, content := range map[string]string{"appended": "1\n2\n3\n", "same size": "1\n9\n", "shorter": "1\n"} {
		t.Run(name, func(t *testing.T) {
			watching(t, func(_ *testing.T, w *watch) {
				w.put("b", "1\n2\n", time.Now())
				w.start(nil)
				w.reads("1", "2")
				snap := w.run.snapshot(1)
				w.tree.change(func(f tree) {
					put(f, "in/a", "other", time.Now())
					put(f, "in/b", content, time.Now())
				})
				w.refuses("in/b changed after it was read", "file.RereadChanged()", "file.Ignore", "file.QuietFor")
				w.start(snap)
				w.refuses("in/b changed after it was read")

				w.opts = []Option{Watch(time.Second), Ignore("b")}
				w.start(snap)
				w.reads("other")
				w.opts = []Option{Watch(time.Second), RereadChanged()}
				w.start(snap)
				w.reads(strings.Fields("other " + content)...)
				w.warned(0, "WARN")
			})
		})
	}
}

func TestFileThatKeepsGrowingAfterItWasReadEndsTheJob(t *testing.T) {
	watching(t, func(_ *testing.T, w *watch) {
		w.opts = append(w.opts, QuietFor(time.Hour))
		w.put("log", "1\n", time.Now().Add(-day))
		w.start(nil)
		w.reads("1")
		w.put("log", "1\n2\n", time.Now())
		w.refuses("in/log changed after it was read")
	})
}

func TestUnchangedContentIsReadOnce(t *testing.T) {
	for name, steps := range map[string][]func(w *watch){
		"touched":        {func(w *watch) { w.put("a", "1\n", time.Now()) }},
		"renamed":        {func(w *watch) { w.rename("a", "done/a") }, func(w *watch) { w.rename("done/a", "b") }},
		"hidden a while": {func(w *watch) { w.rename("a", ".a") }, func(w *watch) { w.rename(".a", "b") }},
		"uploaded again": {func(w *watch) { w.remove("a") }, func(w *watch) { w.put("a", "1\n", time.Now()) }},
	} {
		for _, opts := range [][]Option{nil, {RereadChanged()}} {
			for _, whileDown := range []bool{false, true} {
				t.Run(name, func(t *testing.T) {
					watching(t, func(_ *testing.T, w *watch) {
						w.opts = append(w.opts, opts...)
						w.put("a", "1\n", time.Now())
						w.put("z", "2\n", time.Now())
						w.start(nil)
						w.reads("1", "2")
						for _, step := range steps {
							if whileDown {
								w.restart(func() { step(w) })
							} else {
								step(w)
							}
							w.quiet(4 * time.Second)
						}
						w.warned(0, "WARN")
					})
				})
			}
		}
	}
}

func TestRotatedLogsAreReadOnce(t *testing.T) {
	watching(t, func(_ *testing.T, w *watch) {
		w.put("log.1", "0", time.Now())
		w.start(nil)
		w.reads("0")
		for n := 1; n < 4; n++ {
			w.tree.change(func(f tree) {
				for i := n; i > 0; i-- {
					f[fmt.Sprint("in/log.", i+1)] = f[fmt.Sprint("in/log.", i)]
				}
				put(f, "in/log.1", fmt.Sprint(n), time.Now())
			})
			w.reads(fmt.Sprint(n))
		}
	})
}

func TestSimilarFilesAreNoRenames(t *testing.T) {
	watching(t, func(_ *testing.T, w *watch) {
		w.put("a", "1", epoch)
		w.start(nil)
		w.reads("1")
		w.put("copy", "1", epoch)
		w.reads("1")
		w.restart(func() {
			w.remove("a")
			w.put("other content", "2", epoch)
			w.put("other time", "1", time.Now())
		})
		w.reads("2", "1")
	})
}

// The scan computes the digests of one batch, and the others follow in the background.
func TestBacklogCanBeTouched(t *testing.T) {
	watching(t, func(_ *testing.T, w *watch) {
		lines := strings.Fields(numbered(1000, 1000+3*batchFiles))
		write := func() {
			for _, line := range lines {
				w.put(line, line, time.Now())
			}
		}
		write()
		w.start(nil)
		w.reads(lines...)
		w.restart(write)
		w.quiet(4 * time.Second)
	})
}

func TestUnfinishedFileContinuesAfterATouchOrARename(t *testing.T) {
	content := numbered(0, 3000)
	for name, change := range map[string]func(w *watch){
		"touched": func(w *watch) { w.put("a", content, time.Now()) },
		"renamed": func(w *watch) { w.rename("a", "b") },
	} {
		t.Run(name, func(t *testing.T) {
			watching(t, func(t *testing.T, w *watch) {
				w.opts = append(w.opts, SplitSize(5000), SkipVanished())
				w.put("a", content, time.Now())
				w.start(nil)
				w.awaitRecord()
				before := len(w.run.Records())
				if before == 3000 {
					t.Fatal("the file is finished")
				}
				w.restart(func() { change(w) })
				w.reads(strings.Fields(content)[before:]...)
				w.warned(0, "WARN")
			})
		})
	}
}

func TestRenamedFileThatAReaderHasSkippedIsRead(t *testing.T) {
	watching(t, func(_ *testing.T, w *watch) {
		w.opts = append(w.opts, SkipVanished())
		w.put("a", "a", time.Now())
		w.put("b", "b", time.Now())
		w.start(nil)
		w.awaitRecord()
		w.rename("b", "c")
		w.reads("b")
	})
}

func TestUnreadFileThatKeepsGrowingDelaysNoOtherFile(t *testing.T) {
	watching(t, func(t *testing.T, w *watch) {
		w.opts = append(w.opts, QuietFor(time.Hour))
		queued := Info{"in/a", 1, time.Now().Add(-day)}
		w.put("a", "growing", time.Now())
		w.put("b", "b", queued.ModTime)
		w.start(snapshotOf(Enumeration{Started: true, Seen: []Info{queued}, Unassigned: cut(queued, 0)}))
		w.awaitRecord()
		want(t, w.run.Values(), "b")
		w.reads("growing")
	})
}

func TestObjectsThatAreUploadedAgainOrRenamed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBucket(t, "in/a", "a", "in/tick1", "tick", "in/tick2", "tick")
		w := &watch{T: t, run: start(t, Source("in", Lines(), b.at(""), Watch(time.Second)), 1, nil, nil)}
		defer w.stop()
		replace := func(old, name, content string) {
			<-time.After(100 * time.Millisecond) // No scan is due at this time.
			b.put(t, name, content)
			expect.NoError(t, b.Delete(t.Context(), old))
		}
		w.reads("a", "tick", "tick")
		b.put(t, "in/a", "a")
		w.quiet(3 * time.Second)
		replace("in/a", "in/done/a", "a")
		w.quiet(3 * time.Second)
		replace("in/tick1", "in/tick3", "tick") // This producer repeats its content.
		w.reads("tick")
		b.put(t, "in/done/a", "b")
		w.refuses("in/done/a changed after it was read")
	})
}

func TestOverwrittenFileGivesNoRecordOfTheNewContent(t *testing.T) {
	const lines = 500_000
	synctest.Test(t, func(t *testing.T) {
		path, b := filepath.Join(t.TempDir(), "a"), newBucket(t)
		write := func(line string) {
			content := strings.Repeat(line+"\n", lines)
			f, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY, 0o600)
			expect.NoError(t, err)
			_, err = f.WriteString(content)
			expect.NoError(t, errors.Join(err, f.Close(), os.Chtimes(path, time.Time{}, <-time.After(time.Second))))
			b.put(t, "a", content)
		}
		for _, src := range []*Files[string]{Source(path, Lines()), Source("a", Lines(), b.at(""))} {
			write("111111")
			r := start(t, src, 1, nil, nil)
			expect.NoError(t, r.Count(t.Context(), 1))
			synctest.Wait()
			write("222222")
			expect.Error(t, r.Run(t.Context()), "changed before it was completely read")
			want(t, slices.Compact(r.Values()), "111111")
			r.close()
		}
	})
}
