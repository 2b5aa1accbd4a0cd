package recovery

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/storage/file"
	"github.com/weirstream/weir/internal/storage/mem"
)

// TestLedgerDeletedWhileRunning deletes the job's directory under a running attempt. The attempt
// completes no more checkpoints, and a restart does not start from scratch.
func TestLedgerDeletedWhileRunning(t *testing.T) {
	for name, replaced := range map[string]bool{"deleted": false, "replaced": true} {
		t.Run(name, func(t *testing.T) {
			blobs := mem.New()
			start := func(pid int, after int64) (*Attempt, error) {
				return Start(t.Context(), StartOptions{Job: "job", Blobs: blobs, Host: "h", PID: pid, After: after, Now: func() int64 { return int64(pid) }})
			}
			var a *Attempt
			for after := range int64(2) {
				var err error
				if a, err = start(1, after); err != nil {
					t.Fatal(err)
				}
			}
			if err := a.StillNewest(t.Context()); err != nil {
				t.Fatalf("while the ledger exists: %v", err)
			}
			for n := range 4 {
				if err := blobs.Delete(t.Context(), fmt.Sprintf("job/ledger/%010d", n+1)); err != nil {
					t.Fatal(err)
				}
			}
			if replaced {
				for range 2 {
					if _, err := start(2, 0); err != nil {
						t.Fatal(err)
					}
				}
			}
			if err := a.StillNewest(t.Context()); !errors.Is(err, ErrLedgerGone) {
				t.Errorf("checking the claim: %v", err)
			}
			if err := a.RecordEnd(t.Context(), StoppingRecord, nil, ""); !errors.Is(err, ErrLedgerGone) {
				t.Errorf("appending: %v", err)
			}
			if replaced {
				return
			}
			if _, err := start(1, a.Number); !errors.Is(err, ErrRefused) {
				t.Errorf("restart: %v", err)
			}
			if err := blobs.List(t.Context(), "job/", func(name string, _ int64) error { return errors.New(name) }); err != nil {
				t.Errorf("written: %v", err)
			}
		})
	}
}

// A restored snapshot also counts as missing if a parent directory has become a file: the start is
// refused and not retried. If access is denied, the snapshot remains the restore point, and Inspect
// still reports everything else.
func TestExternalSnapshotIsMissing(t *testing.T) {
	root := t.TempDir()
	elsewhere := filepath.Join(root, "backup", "chk-2")
	blobs := file.New(filepath.Join(root, "weir"))
	start := func(path string) error {
		_, err := Start(t.Context(), StartOptions{Job: "job", Blobs: blobs, RestorePath: path, OpenPath: OpenLocal, ExactlyOnceSinks: true})
		return err
	}
	m := &snapshot.Metadata{Job: "other", Lineage: "M", Attempt: 1, ID: 2, Kind: snapshot.Final}
	if err := errors.Join(snapshot.Store(t.Context(), file.New(filepath.Dir(elsewhere)), "chk-2", m), start(elsewhere)); err != nil {
		t.Fatal(err)
	}
	look := func(open func(string) (storage.Blobs, string, error)) *Timeline {
		t.Helper()
		line, err := Inspect(t.Context(), InspectOptions{Job: "job", Blobs: blobs, OpenPath: open})
		if err != nil {
			t.Fatal(err)
		}
		return line
	}
	locked := look(func(string) (storage.Blobs, string, error) { return nil, "", fs.ErrPermission })
	if n := locked.Next; n.Step != Undetermined || n.From.Path != elsewhere || len(locked.Attempts) != 1 {
		t.Errorf("with access denied: %+v", n)
	}

	if err := errors.Join(os.RemoveAll(filepath.Dir(elsewhere)), os.WriteFile(filepath.Dir(elsewhere), nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	wantRefusal(t, start(""), "the ledger names "+elsewhere, "but it is missing", "put it back")
	wantRefusal(t, start(filepath.Join(root, "backup")), "not a snapshot")
	if n := look(OpenLocal).Next; n.Step != IsRefused || !strings.Contains(n.Reason, "it is missing") {
		t.Errorf("next start: %+v", n)
	}
}

// The checkpoints are corrupt, and the snapshot that their attempt restored was since deleted
// normally. The refusal reports the corruption, not the deleted snapshot.
func TestCorruptionIsReportedBeforeMissingSnapshot(t *testing.T) {
	blobs := mem.New()
	start := func() (*Attempt, error) { return Start(t.Context(), StartOptions{Job: "job", Blobs: blobs}) }
	for id := range int64(2) {
		a, err := start()
		if err != nil {
			t.Fatal(err)
		}
		m := &snapshot.Metadata{Job: "job", Lineage: a.Lineage, Attempt: a.Number, ID: id + 1, Kind: snapshot.Checkpoint}
		if id > 0 {
			m.Files = []snapshot.File{{Name: "lost", Size: 1}}
		}
		if err := snapshot.Store(t.Context(), blobs, snapshot.CheckpointDir("job", id+1), m); err != nil {
			t.Fatal(err)
		}
	}
	if err := blobs.Delete(t.Context(), "job/chk-1/_metadata"); err != nil {
		t.Fatal(err)
	}
	_, err := start()
	wantRefusal(t, err, "none of the job's snapshots can be used: job/chk-2", "lost", "restore its files from a backup")
}

// The same holds if the path now holds a different snapshot: a restart does not help.
func TestCorruptionIsReportedBeforeReplacedSnapshot(t *testing.T) {
	blobs, elsewhere := mem.New(), mem.New()
	start := func(path string) (*Attempt, error) {
		return Start(t.Context(), StartOptions{Job: "job", Blobs: blobs, RestorePath: path, OpenPath: func(path string) (storage.Blobs, string, error) {
			return elsewhere, path, nil
		}})
	}
	for id := range int64(2) {
		m := &snapshot.Metadata{Job: "other", Lineage: "M", Attempt: 1, ID: id + 1, Kind: snapshot.Savepoint}
		if err := errors.Join(elsewhere.Delete(t.Context(), "saved/_metadata"), snapshot.Store(t.Context(), elsewhere, "saved", m)); err != nil {
			t.Fatal(err)
		}
		if id > 0 {
			break
		}
		a, err := start("saved")
		if err != nil {
			t.Fatal(err)
		}
		m = &snapshot.Metadata{Job: "job", Lineage: a.Lineage, Attempt: a.Number, ID: a.NextID, Kind: snapshot.Checkpoint, Files: []snapshot.File{{Name: "lost", Size: 1}}}
		if err := snapshot.Store(t.Context(), blobs, snapshot.CheckpointDir("job", m.ID), m); err != nil {
			t.Fatal(err)
		}
	}
	_, err := start("")
	wantRefusal(t, err, "none of the job's snapshots can be used: job/chk-2", "lost", "the path now holds a different snapshot")
}
