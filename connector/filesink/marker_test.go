//go:build long

package filesink

import (
	"context"
	"errors"
	"math"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/internal/jobcontext"
	"github.com/weirstream/weir/internal/testutil/expect"
)

const (
	hourly     = "2006-01-02/15"
	hourMillis = 3_600_000
)

// wantMarked checks the last elements of the folders that have a marker.
func (o output) wantMarked(want ...string) {
	o.t.Helper()
	var got []string
	for _, name := range o.names(false) {
		if path.Base(name) == markerName {
			got = append(got, path.Base(path.Dir(name)))
		}
	}
	if !slices.Equal(got, want) {
		o.t.Fatalf("the folders %q are marked, want %q", got, want)
	}
}

// markingAttempt has two writers, whose files stay open. It uses the committer of the first.
type markingAttempt struct {
	*attempt[string]
	writers    [2]*writer[string]
	times      [2]jobcontext.SinkTime
	checkpoint int64
}

func startMarking(out output, lineage string, number int64) *markingAttempt {
	m := &markingAttempt{}
	sink := New(out.to, Lines(), FolderByTime(hourly), SuccessMarkers(), RollAge(time.Hour))
	for _, i := range []int{1, 0} {
		ctx := contextOf(out.t, lineage, number)
		ctx.JobName, ctx.SubtaskIndex, ctx.SubtaskCount = "job", i, 2
		//nolint:fatcontext // Each writer has its own ctx.
		ctx.Ctx = jobcontext.With(ctx.Ctx, func(v *jobcontext.Values) { v.SinkTime = &m.times[i] })
		m.attempt = startIn(out.t, sink, ctx)
		m.writers[i] = m.writer
	}
	return m
}

func (m *markingAttempt) write(subtask int, hours ...int64) {
	for _, hour := range hours {
		check(m.t, m.writers[subtask].Write([]string{"a"}, []int64{hour * hourMillis}))
	}
}

// barrierAt returns the committables of both writers at their event times.
func (m *markingAttempt) barrierAt(first, second jobcontext.SinkTime) (all []Committable) {
	m.times = [2]jobcontext.SinkTime{first, second}
	m.checkpoint++
	for _, w := range m.writers {
		check(m.t, w.Flush(m.t.Context()))
		for _, c := range must(w.PreCommit(m.checkpoint)) {
			all = append(all, must(committableCodec{}.Decode(must(committableCodec{}.Append(nil, c)))))
		}
	}
	return all
}

// until returns the event time that completes the hours before an hour.
func until(hour int64) jobcontext.SinkTime {
	return jobcontext.SinkTime{Watermark: hour*hourMillis - 1}
}

var (
	idleTime  = jobcontext.SinkTime{Watermark: math.MinInt64, Idle: true}
	endedTime = jobcontext.SinkTime{Watermark: math.MinInt64, Idle: true, Ended: true}
)

func TestMarkerWaitsForAllActiveSubtasks(t *testing.T) {
	onBothStores(t, func(t *testing.T, newOutput func(testing.TB) output) {
		out := newOutput(t)
		m := startMarking(out, "L", 1)
		m.write(0, 0, 1, 2, 3)
		m.write(1, 0, 1)
		m.commit(m.barrierAt(until(2), jobcontext.SinkTime{Watermark: hourMillis - 2}))
		out.wantMarked()
		m.commit(m.barrierAt(until(2), until(1)))
		out.wantMarked("00")
		m.commit(m.barrierAt(until(2), idleTime))
		out.wantFinal("", "a\n", "a\n", "", "a\n", "a\n")
		m.commit(m.barrierAt(jobcontext.SinkTime{Watermark: 3 * hourMillis, Idle: true}, endedTime))
		out.wantMarked("00", "01", "02")
		m.commit(m.barrierAt(endedTime, endedTime))
		out.wantMarked("00", "01", "02", "03")
		out.wantNothingStaged()
		if got := read(t, source(out, file.Lines())); len(got) != 6 {
			t.Errorf("the file source reads %q", got)
		}
	})
}

func TestOnlyTheNewestBarrierMarks(t *testing.T) {
	out := localOutput(t)
	m := startMarking(out, "L", 1)
	m.write(0, 0)
	first := m.barrierAt(until(1), idleTime)
	m.write(1, 0)
	m.commit(append(first, m.barrierAt(until(1), until(0))...))
	out.wantMarked()
}

func TestRecordsAfterTheMarkerAreCountedOnce(t *testing.T) {
	out := localOutput(t)
	m := startMarking(out, "L", 1)
	m.write(0, 0)
	m.commit(m.barrierAt(until(1), idleTime))
	m.write(0, 0, 0)
	m.write(1, 0) // This subtask wakes up behind the marker, and its file stays open.
	late := m.barrierAt(until(1), until(0))
	m.commit(late)
	next := startMarking(out, "L", 2).recover(late)
	out.wantFinal("", "a\n", "a\na\n", "a\n")
	if a, b := m.ctx.Counter("recordsAfterMarker"), next.ctx.Counter("recordsAfterMarker"); a != 2 || b != 1 {
		t.Errorf("the attempts have counted %d and %d records, want 2 and 1", a, b)
	}
}

func (s *interruptedStore) putBeside(ctx context.Context, f *fileState, name string, data []byte) error {
	if err := s.step(); err != nil {
		return err
	}
	return s.store.putBeside(ctx, f, name, data)
}

func (s *interruptedStore) touch(ctx context.Context, name string) error {
	if err := s.step(); err != nil {
		return err
	}
	return s.store.touch(ctx, name)
}

// The first attempt crashes at each step, or pauses there while its successor recovers.
func TestRecoveryWritesTheMissingMarker(t *testing.T) {
	onBothStores(t, func(t *testing.T, newOutput func(testing.TB) output) {
		for _, crash := range []error{errors.New("crash"), nil} {
			for step, reached := 0, true; reached; step++ {
				out := newOutput(t)
				m := startMarking(out, "L", 1)
				m.write(1, 0)
				restored := m.barrierAt(until(1), until(1))
				s := interruptAt(m.committer, step, func() error {
					if len(out.names(false)) < 2 {
						out.wantMarked()
					}
					startMarking(out, "L", 2).recover(restored)
					return crash
				})
				if err := m.committer.Commit(t.Context(), restored); err != nil && !errors.Is(err, crash) {
					t.Fatalf("step %d: %v", step, err)
				}
				out.wantFinal("", "a\n")
				out.wantNothingStaged()
				reached = s.reached()
			}
		}
	})
}

func TestRepeatedDrainLeavesLaterFoldersOpen(t *testing.T) {
	out := localOutput(t)
	drain := startMarking(out, "L", 1).barrierAt(endedTime, endedTime)
	newest := startMarking(out, "L", 3)
	newest.write(0, 0)
	newest.commit(newest.barrierAt(until(0), until(0)))
	startMarking(out, "L", 2).commit(drain)
	out.wantMarked()
}

func TestLostFileHoldsMarkersUntilTheJobGoesOn(t *testing.T) {
	out := localOutput(t)
	m := startMarking(out, "L", 1)
	m.write(0, 0)
	m.write(1, 0)
	restored := m.barrierAt(until(1), until(1))
	out.remove(restored[0].file.stagedName(dataSuffix))
	expect.ErrorIs(t, m.committer.Commit(t.Context(), restored), connector.ErrTransactionUnknown)
	out.wantMarked()
	m = startMarking(out, "L", 2)
	m.commit(m.barrierAt(until(1), until(1)))
	out.wantMarked("00")
}

func TestEndsOfFolders(t *testing.T) {
	at := time.Date(1968, time.January, 1, 3, 4, 5, 0, time.UTC).UnixMilli()
	for layout, want := range map[string]string{
		"2006": "1969-01-01 00:00:00", "2006/Jan": "1968-02-01 00:00:00", "2006/002": "1968-01-02 00:00:00",
		"20060102/PM": "1968-01-01 12:00:00", "day=06-01-02/hour=15": "1968-01-01 04:00:00",
		"2006/1/2/15-04": "1968-01-01 03:05:00",
	} {
		check(t, New(Local("out"), Lines(), SuccessMarkers(), FolderByTime(layout)).err)
		end := time.UnixMilli(lastOfFolder(layout, unitOfLayout(layout), at) + 1)
		if got := end.UTC().Format(time.DateTime + ".999"); got != want {
			t.Errorf("the folder of %q ends at %s, want %s", layout, got, want)
		}
	}
	for _, layout := range []string{"15", "01-02", "2006/02", "2006-01/Mon", "2006-01-02/03", "2006-01-02/04"} {
		expect.Error(t, New(Local("out"), Lines(), SuccessMarkers(), FolderByTime(layout)).err, "recur")
	}
	expect.Error(t, New(Local("out"), Lines(), SuccessMarkers()).err, "add filesink.FolderByTime")
}

// The hour 00 has only a note, and the restored file is in the hour 01. The job no longer has the option.
func TestVersion3IsRestored(t *testing.T) {
	out := localOutput(t)
	var restored []Committable
	for line := range strings.Lines(string(must(os.ReadFile("testdata/v3/committables.jsonl")))) {
		restored = append(restored, must(committableCodec{}.Decode([]byte(line))))
	}
	check(t, os.CopyFS(out.to.name, os.DirFS("testdata/v3/out")))
	ctx := contextOf(t, "L", 2)
	ctx.JobName = "job"
	startIn(t, openLines(out), ctx).recover(restored)
	out.wantMarked("00", "01")
	out.wantNothingStaged()
}

func FuzzFolderNote(f *testing.F) {
	f.Add([]byte(`{"version":1,"folder":"a/b","due":1,"lineage":"L","attempt":1}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		if note, err := parseFolderNote(data); err == nil && !filepath.IsLocal(path.Join(note.Folder, markerName)) {
			t.Fatalf("%+v leaves the destination", note)
		}
	})
}
