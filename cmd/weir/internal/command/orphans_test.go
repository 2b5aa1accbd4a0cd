package command

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/state/snapshot"
)

func TestOrphans(t *testing.T) {
	home := newDir(t)
	other := newDir(t)
	saved := newDir(t)
	save := func(id int64, home string, completed int64) string {
		name := fmt.Sprintf("team/savepoint-0a1b2c-%012d-weir", id)
		m := &snapshot.Metadata{Job: "pages", Lineage: "earlier", Attempt: 1, ID: id, Kind: snapshot.Savepoint, Completed: completed, Home: home}
		if err := snapshot.Store(t.Context(), saved.blobs, name, m); err != nil {
			t.Fatal(err)
		}
		return filepath.Join(saved.root, name)
	}
	orphan, neededByOther := save(1, home.root, 1), save(2, home.root, 1)
	needed, young := save(3, home.root, 1), save(4, home.root, time.Now().UnixMilli())
	moved := save(5, filepath.Join(home.root, "unmounted"), 1)
	referenced, corrupt := save(6, home.root, 1), save(7, home.root, 1)
	err := errors.Join(saved.blobs.PutIfAbsent(t.Context(), "team/savepoint-0a1b2c-000000000006/_metadata", []byte("Flink")),
		os.WriteFile(filepath.Join(corrupt, snapshot.MetadataName), nil, 0o600))
	if err != nil {
		t.Fatal(err)
	}
	home.start(recovery.StartOptions{RestorePath: needed})
	other.start(recovery.StartOptions{RestorePath: neededByOther})
	before := saved.tree() + home.tree()

	r := weir(t, "", "savepoint", "--orphans", saved.root)
	r.want(t, exitDone, needed+": a restart of job pages", young+": it is less than an hour", moved+": cannot determine", "keep "+corrupt)
	r.wantNot(t, referenced)
	if want := orphan + "\n" + neededByOther + "\n"; r.out != want {
		t.Errorf("listed %q, want %q", r.out, want)
	}
	r = weir(t, "", "savepoint", "--orphans", "file:"+saved.root, "--checkpoint-dir", other.root)
	if want := orphan + "\n" + moved + "\n"; r.out != want {
		t.Errorf("with --checkpoint-dir: listed %q, want %q\n%s", r.out, want, r.err)
	}
	weir(t, "", "savepoint", "--orphans", home.root, "--output", "json").want(t, exitDone, `"orphans": []`)
	weir(t, "", "savepoint", "--orphans", filepath.Join(saved.root, "absent")).want(t, exitFailed, "absent")
	weir(t, "", "savepoint", "--orphans", saved.root, "--dispose", orphan).want(t, exitUsage, "only reads")
	if saved.tree()+home.tree() != before {
		t.Error("the command has changed files")
	}
}
