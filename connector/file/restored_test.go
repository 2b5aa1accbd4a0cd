//go:build long

package file

import (
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/internal/contract/ability"
	"github.com/weirstream/weir/internal/testutil/expect"
)

func snapshotOf(e Enumeration) *connectortest.SourceSnapshot {
	data, _ := enumerationCodec{}.Append(nil, e) // It has no error.
	return &connectortest.SourceSnapshot{Enumerator: data}
}

// A state without notes remembers the new version of a replaced file, but has queued the old one.
func TestFileThatWasReplacedInAStateWithoutNotesIsRead(t *testing.T) {
	watching(t, func(t *testing.T, w *watch) {
		now := time.Now()
		w.put("b", "new", now)
		old := Info{"in/b", 1, now.Add(-time.Minute)}
		w.start(snapshotOf(Enumeration{Started: true, Seen: []Info{{"in/b", 3, now}}, Unassigned: cut(old, 0)}))
		w.awaitRecord()
		want(t, w.run.Values(), "new")
	})
}

// awaitRecord runs the source until its first record, for at most a virtual minute.
func (w *watch) awaitRecord() {
	end := time.Now().Add(time.Minute)
	expect.NoError(w, w.run.Until(w.Context(), func() bool { return len(w.run.Records()) > 0 || time.Now().After(end) }))
}

// A snapshot during the listing after a restore holds the begun splits in the queue.
func TestBegunSplitsInARestoredQueueAreAssignedTogether(t *testing.T) {
	fsys := files("in/a", "1\n2\n", "in/b", "3\n4\n", "in/c", "5\n6\n")
	split := func(path string, next int64) Split { return Split{Info: Info{path, 4, epoch}, To: 4, Next: next} }
	r := start(t, Source("in", Lines(), In(FS(fsys))), 1,
		snapshotOf(Enumeration{Started: true, Unassigned: []Split{split("in/a", 2), split("in/b", 2), split("in/c", Begin)}}), nil)
	e := r.Enumerator().(*enumerator)
	expect.NoError(t, r.Until(deadline(t), func() bool { return len(e.unassigned) < 3 }))
	if slices.ContainsFunc(e.unassigned, func(s Split) bool { return s.Next != Begin }) {
		t.Errorf("a begun split still waits: %+v", e.unassigned)
	}
	want(t, slices.Sorted(slices.Values(r.toEnd())), "2", "4", "5", "6")
}

func TestCorrectedFileIsAwaitedWithQuietFor(t *testing.T) {
	for _, opts := range [][]Option{nil, {Watch(time.Second)}} {
		watching(t, func(t *testing.T, w *watch) {
			w.opts = append(opts, QuietFor(10*time.Second), ResumeChanged("a"))
			w.put("a", "1\n2\n", time.Now())
			cutOff := Info{"in/a", 3, time.Now().Add(-time.Hour)}
			w.start(snapshotOf(Enumeration{Started: true, Seen: []Info{cutOff}, Unassigned: []Split{{Info: cutOff, To: 3, Next: 2}}}))
			w.awaitRecord()
			want(t, w.run.Values(), "2")
		})
	}
}

func TestSourceThatEmbedsFilesKeepsItsSplitsWithTheReaders(t *testing.T) {
	src := Source("in", Lines())
	if embedding := struct{ *Files[string] }{src}; !ability.Of(src).ReassignSplits() || ability.Of(embedding).ReassignSplits() {
		t.Error("want only the file source itself to get its splits back")
	}
}
