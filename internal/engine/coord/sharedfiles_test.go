package coord

import (
	"context"
	"errors"
	"io"
	"path"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
)

// answerShared acknowledges a checkpoint for all tasks. The part of sink0 refers to shared files,
// and the files in wrote are written first.
func (j *job) answerShared(id int64, refers []string, wrote ...string) {
	j.t.Helper()
	for _, task := range j.Tasks() {
		a := j.part(task, id)
		if task == sink0 {
			a.Operators[0].Subtasks[0].Native = &snapshot.Native{Format: "model/1"}
			a.Operators[0].Subtasks[0].File = ""
			for _, name := range slices.Concat(refers, wrote) {
				f := putShared(j.t, j.blobs, name)
				sub := &a.Operators[0].Subtasks[0]
				sub.Native.Files = append(sub.Native.Files, snapshot.NativeFile{Local: path.Base(name), File: f.Name})
				a.Files = append(a.Files, f)
			}
		}
		j.c.Ack(a)
	}
	synctest.Wait()
}

func putShared(t *testing.T, blobs storage.Blobs, name string) snapshot.File {
	t.Helper()
	err := blobs.Put(t.Context(), path.Join("job/shared", name), func(w io.Writer) error {
		_, err := io.WriteString(w, name)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	f := snapshot.File{Name: "../shared/" + name, Size: int64(len(name))}
	// Compute the checksum as Upload does.
	up := snapshot.NewUploads(snapshot.Writer{}, nil).Begin(1, blobs, "job/x", false)
	got, err := up.PutAs(t.Context(), "sum", func(w io.Writer) error { _, err := io.WriteString(w, name); return err })
	if err := errors.Join(err, up.Abandon(t.Context())); err != nil {
		t.Fatal(err)
	}
	f.CRC = got.CRC
	return f
}

// begin requests a checkpoint that no task answers yet.
func (j *job) begin() {
	go func() { _, _ = j.trigger(Request{Kind: snapshot.Checkpoint}) }()
	synctest.Wait()
}

func allSilent() []stage.TaskID { return []stage.TaskID{source, sink0, sink1} }

func TestSharedFilesAreDeletedWithTheirLastSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		blobs := newStore()
		j := launch(t, blobs, checkpoint.Options{MaxConcurrent: 2, Retained: 1, TolerableFailures: 1}, allSilent()...)
		shared := func(what string, want ...string) {
			t.Helper()
			synctest.Wait()
			wantStrings(t, what, files(t, blobs, "job/shared"), want...)
		}
		j.begin()
		j.answerShared(1, nil, "L-a1-rows-0-1", "L-a1-rows-0-2")
		shared("after 1", "L-a1-rows-0-1", "L-a1-rows-0-2")
		j.begin()
		j.begin()
		j.answerShared(2, []string{"L-a1-rows-0-2"}, "L-a1-rows-0-3")
		wantStrings(t, "directories", directoriesOf(t, blobs), "chk-2", "ledger", "shared")
		shared("while 3 is under way", "L-a1-rows-0-1", "L-a1-rows-0-2", "L-a1-rows-0-3")
		j.answerShared(3, []string{"L-a1-rows-0-3"}, "L-a1-rows-0-4")
		shared("after 3", "L-a1-rows-0-3", "L-a1-rows-0-4")
		// A failed checkpoint deletes the files that only it refers to, including files
		// acknowledged late.
		j.begin()
		a := j.part(sink0, 4)
		a.Files = append(a.Files, putShared(t, blobs, "L-a1-rows-0-5"), putShared(t, blobs, "L-a1-rows-0-4"))
		j.c.Ack(a)
		synctest.Wait()
		shared("acknowledged", "L-a1-rows-0-3", "L-a1-rows-0-4", "L-a1-rows-0-5")
		j.c.Decline(sink1, 4, errors.New("disk full"))
		shared("after 4 failed", "L-a1-rows-0-3", "L-a1-rows-0-4")
		a = j.part(source, 4)
		a.Files = append(a.Files, putShared(t, blobs, "L-a1-src-0-1"))
		j.c.Ack(a)
		shared("after the late part", "L-a1-rows-0-3", "L-a1-rows-0-4")
		j.crash()
		// The next attempt keeps using the shared files.
		j = launch(t, blobs, checkpoint.Options{Retained: 1}, allSilent()...)
		if !j.attempt.Share || j.attempt.Restored.ID != 3 {
			t.Errorf("restored %d, its files are shared: %v", j.attempt.Restored.ID, j.attempt.Share)
		}
		j.begin()
		j.answerShared(j.attempt.NextID, []string{"L-a1-rows-0-4"}, "L-a2-rows-0-1")
		shared("after the first of attempt 2", "L-a1-rows-0-4", "L-a2-rows-0-1")
		j.crash()
	})
}

func directoriesOf(t *testing.T, blobs storage.Blobs) []string {
	var dirs []string
	for _, name := range files(t, blobs, "job") {
		dir, _, _ := strings.Cut(name, "/")
		dirs = append(dirs, dir)
	}
	return slices.Compact(dirs)
}

// The files of a crashed process are swept after the next attempt's first checkpoint. Files that a
// snapshot refers to, or that another ledger's attempts wrote, are kept.
func TestSharedFilesAreSwept(t *testing.T) {
	for _, unreadable := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			blobs := newStore()
			j := launch(t, blobs, checkpoint.Options{Retained: 1}, allSilent()...)
			j.begin()
			j.answerShared(1, nil)
			j.begin()
			j.answerShared(2, nil, "L-a1-rows-0-1")
			void := j.load("job/chk-2")
			j.crash()
			void.ID, void.Operators, void.Files = 9, nil, []snapshot.File{putShared(t, blobs, "L-a1-rows-0-2")}
			if err := snapshot.Store(t.Context(), blobs, "job/my-copy", void); err != nil {
				t.Fatal(err)
			}
			for _, name := range []string{"L-a1-rows-0-3", "other-a1-rows-0-1", "L-a9-rows-0-1", "notes.txt"} {
				putShared(t, blobs, name)
			}
			left := []string{"L-a1-rows-0-2", "L-a2-rows-0-1", "L-a9-rows-0-1", "notes.txt", "other-a1-rows-0-1"}
			if unreadable {
				if err := blobs.PutIfAbsent(t.Context(), "job/chk-1/_metadata", []byte("{")); err != nil {
					t.Fatal(err)
				}
				left = append([]string{"L-a1-rows-0-1"}, left...)
				left = slices.Insert(left, 2, "L-a1-rows-0-3")
			}
			j = launch(t, blobs, checkpoint.Options{Retained: 1}, allSilent()...)
			j.begin()
			j.answerShared(j.attempt.NextID, nil, "L-a2-rows-0-1")
			wantStrings(t, "left", files(t, blobs, "job/shared"), left...)
			j.crash()
		})
	}
}

// A sweep that learns that the job was started elsewhere deletes nothing.
func TestFencedSweepsNoSharedFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		blobs := newStore()
		j := launch(t, blobs, checkpoint.Options{Retained: 1}, allSilent()...)
		j.crash()
		putShared(t, blobs, "L-a1-rows-0-1")
		hooked := &onList{Blobs: blobs}
		j = prepare(t, hooked, checkpoint.Options{})
		hooked.lists = func() { prepare(t, blobs, checkpoint.Options{}) }
		l, err := recovery.ListJob(t.Context(), blobs, "job")
		if err != nil {
			t.Fatal(err)
		}
		d := newDriver(j.c)
		if err := d.sweepShared(t.Context(), l, 2); !errors.Is(err, recovery.ErrFenced) {
			t.Errorf("error %v", err)
		}
		wantStrings(t, "left", files(t, blobs, "job/shared"), "L-a1-rows-0-1")
	})
}

// onList runs a callback after the ledger is listed.
type onList struct {
	storage.Blobs
	lists func()
}

func (o *onList) List(ctx context.Context, prefix string, fn func(string, int64) error) error {
	err := o.Blobs.List(ctx, prefix, fn)
	if strings.HasSuffix(prefix, "ledger/") && o.lists != nil {
		do := o.lists
		o.lists = nil
		defer do()
	}
	return err
}

// A canceled job deletes its checkpoints with their shared files, including files that an upload
// has just written.
func TestCancelDeletesSharedFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		blobs := newStore()
		j := launch(t, blobs, checkpoint.Options{Retention: checkpoint.DeleteAtEnd}, allSilent()...)
		j.begin()
		j.answerShared(1, nil, "L-a1-rows-0-1")
		j.begin()
		putShared(t, blobs, "L-a1-rows-0-2")
		j.c.Cancel()
		if err := <-j.result; err != nil {
			t.Error(err)
		}
		wantStrings(t, "left", files(t, blobs, "job/shared"))
		wantStrings(t, "directories", directoriesOf(t, blobs), "ledger")
	})
}
