//go:build long

package file

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/internal/testutil/expect"
)

// lastSnapshot runs a source until it fails, and returns its last snapshot with the records before it.
func lastSnapshot(t *testing.T, src *Files[string], parallelism int) (snap *connectortest.SourceSnapshot, before []string) {
	t.Helper()
	r := start(t, src, parallelism, nil, nil)
	defer r.close()
	err := r.Until(deadline(t), func() bool {
		snap, before = r.snapshot(1), r.Values()
		return r.Ended()
	})
	if err == nil {
		t.Fatal("the source has not failed")
	}
	return snap, before
}

func wantLines(t *testing.T, got []string, text string) {
	t.Helper()
	want(t, slices.Sorted(slices.Values(got)), slices.Sorted(strings.FieldsSeq(text))...)
}

// onEachStorage runs a test with a file system and with an object storage. Its clock is virtual, so each version of a
// file has another time.
func onEachStorage(t *testing.T, test func(t *testing.T, in Option, upload func(name, content string))) {
	synctest.Test(t, func(t *testing.T) {
		fsys := tree{}
		test(t, In(FS(fsys)), func(name, content string) { put(fsys, name, content, <-time.After(time.Second)) })
		b := newBucket(t)
		test(t, b.at(""), func(name, content string) {
			<-time.After(time.Second)
			b.put(t, name, content)
		})
	})
}

func TestUnreadFileIsCorrected(t *testing.T) {
	const archive = "PK\x03\x04"
	for _, c := range []struct{ name, corrupt, corrected string }{
		{"in/b.gz", "<html>Service unavailable</html>", gzipped(numbered(100, 900))},
		{"in/b", archive + numbered(0, 2000), numbered(100, 900)}, // Each of its ranges fails.
	} {
		for _, parallelism := range []int{1, 2, 16} {
			onEachStorage(t, func(t *testing.T, in Option, upload func(name, content string)) {
				upload("in/a", numbered(0, 100))
				upload(c.name, c.corrupt)
				upload("in/c", numbered(900, 1000))
				src := Source("in", Lines(), in, SplitSize(500))
				snap, before := lastSnapshot(t, src, parallelism)
				upload(c.name, c.corrected)
				wantLines(t, append(before, start(t, src, 3, snap, nil).toEnd()...), numbered(0, 1000))
			})
		}
	}
}

func TestCutOffFileIsUploadedAgain(t *testing.T) {
	whole := gzipped(numbered(0, 5000))
	for _, c := range []struct{ name, cutOff, whole string }{
		{"in/a.gz", whole[:len(whole)*9/10], whole},
		{"in/a", numbered(0, 4000) + strings.Repeat("\x00", 100), numbered(0, 5000)}, // Its last line is too long.
	} {
		onEachStorage(t, func(t *testing.T, in Option, upload func(name, content string)) {
			source := func(opts ...Option) *Files[string] {
				return Source("in", Lines(blockOf(64), MaxLine(50)), append(opts, in, SplitSize(5000))...)
			}
			upload(c.name, c.cutOff)
			snap, before := lastSnapshot(t, source(), 1)
			upload(c.name, c.whole)

			err := start(t, source(ResumeChanged("other")), 2, snap, nil).Run(deadline(t))
			expect.Error(t, err, "up to position", `file.ResumeChanged("`+c.name+`")`, "file.RereadChanged()")
			expect.ErrorIs(t, err, connector.ErrFatal)

			for _, parallelism := range []int{1, 16} {
				var log strings.Builder
				logged := &connectortest.Context{Log: logTo(&log)}
				resumed := start(t, source(ResumeChanged(c.name), RereadChanged()), parallelism, snap, logged).toEnd()
				wantLines(t, slices.Concat(before, resumed), numbered(0, 5000))
				wantLines(t, start(t, source(RereadChanged()), parallelism, snap, logged).toEnd(), numbered(0, 5000))
				if got := log.String(); !strings.Contains(got, "continues at its stored positions") || !strings.Contains(got, "records may repeat") {
					t.Errorf("a warning is missing:\n%s", got)
				}
			}
		})
	}
}

func TestResumeIsRefusedIfAFinishedRangeHasMoved(t *testing.T) {
	f := Info{"a", 300, epoch}
	for _, c := range []struct {
		rest []Split
		size int64
		want bool
	}{
		{cut(f, 100)[:1], 300, true},
		{cut(f, 100)[:1], 301, false},
		{cut(f, 100)[2:], 400, true},
		{cut(f, 100)[2:], 150, false},
	} {
		v := &oldVersion{Info{"a", c.size, time.Time{}}, c.rest}
		if offered := strings.Contains(v.refuse().Error(), "ResumeChanged"); v.resumable() != c.want || offered != c.want {
			t.Errorf("%+v: resumable is %t, and offered is %t", c, v.resumable(), offered)
		}
	}
}

// A watching source reads the new version once, also if it has forgotten the file or has already queued that version.
func TestQueuedFileIsReplaced(t *testing.T) {
	for _, age := range []time.Duration{0, 3 * day} {
		for _, opts := range [][]Option{nil, {RereadChanged()}} {
			watching(t, func(t *testing.T, w *watch) {
				w.opts = append(w.opts, opts...)
				w.put("a", "a", time.Now())
				w.put("b", "old", time.Now().Add(-age))
				w.start(nil)
				expect.NoError(t, w.run.Count(t.Context(), 1))
				w.restart(func() { w.put("b", "new", time.Now().Add(time.Second)) })
				w.reads("new")
				w.warned(1, "INFO", "before any of its records was read")
			})
		}
	}
}

// The enumerator outlives a failed reader, so it must restart the job to see the correction.
func TestFileIsCorrectedWhileItsReaderRestarts(t *testing.T) {
	fsys := &shared{tree: files("in/a", "a")}
	r := start(t, Source("in", Lines(), In(FS(only{fsys})), Watch(time.Hour)), 1, nil, nil)
	expect.NoError(t, r.Count(deadline(t), 1))
	fsys.change(func(f tree) { put(f, "in/a", "corrected", epoch) })
	expect.NoError(t, r.FailReader(0))
	err := r.Run(deadline(t))
	var changed *ChangedError
	if !errors.As(err, &changed) || errors.Is(err, connector.ErrFatal) {
		t.Errorf("got %v, want an error that restarts the job", err)
	}
}
