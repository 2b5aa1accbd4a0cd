//go:build long

package local_test

import (
	"bytes"
	"flag"
	"os"
	"path/filepath"
	"testing"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage/file"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/state"
)

var writeGolden = flag.Bool("write-golden", false, "write the snapshots of the present format versions where there are none")

// golden is the directory of the snapshots in the current format versions. They are written once,
// with -write-golden, and never again. Only large maps need version 3 of data files; package
// savepoint has those snapshots. Only large operator state needs version 5 of _metadata; see TestGoldenListFiles
// in internal/host/remote.
const golden = "testdata/golden/data2-metadata4"

// goldenItems returns the job's records: those before the snapshot and one after it.
func goldenItems(gate *jobtest.Gate) []jobtest.Item[string] {
	return script(records("a", "b", "a"), hold(gate), records("a"))
}

// goldenIncrements returns the same records with an earlier checkpoint, on which the job's
// incremental checkpoint is based.
func goldenIncrements(first, second *jobtest.Gate) []jobtest.Item[string] {
	return script(records("a"), hold(first), records("b", "a"), hold(second), records("a"))
}

func goldenOptions(t *testing.T, backend string) local.Options {
	if backend == "heap" {
		return local.Options{StateBackend: local.Heap, Checkpoint: checkpoint.Options{Incremental: true}}
	}
	return local.Options{StateBackend: local.LSM, LSMMemory: 1000, LSMDir: t.TempDir()}
}

// packingOptions returns options with which a job packs its files, as version 4 of _metadata requires.
func packingOptions(t *testing.T, backend string, incremental bool) local.Options {
	o := goldenOptions(t, backend)
	o.Parallelism = 9
	o.LSMMemory = 0
	o.Checkpoint.Incremental = incremental
	return o
}

// A job restores the snapshot of each format version, in either backend, both as the stored type
// and as a later version of that type.
func TestGoldenSnapshotsRestore(t *testing.T) {
	t.Parallel()
	for _, backend := range []string{"heap", "lsm"} {
		if dir := filepath.Join(golden, backend); *writeGolden && !exists(dir) {
			writeSnapshot(t, dir, backend)
		}
		if !exists(filepath.Join(golden, backend, "chk-1", "_metadata")) {
			t.Errorf("%s has no snapshot of the present versions: go test -tags long ./internal/host/local -run TestGolden -write-golden", filepath.Join(golden, backend))
		}
	}
	stored, err := filepath.Glob("testdata/golden/*[0-9]/*")
	if err != nil || len(stored) < 2 {
		t.Fatalf("%v, %v", stored, err)
	}
	for _, dir := range stored {
		for _, into := range []string{"heap", "lsm"} {
			t.Run(filepath.Base(filepath.Dir(dir))+" "+filepath.Base(dir)+" into "+into, func(t *testing.T) {
				restoreGoldens(t, dir, into, goldenItems(opened()))
			})
		}
	}
}

// TestGoldenIncrementsRestore checks the same for a checkpoint that refers to files of an earlier
// checkpoint.
func TestGoldenIncrementsRestore(t *testing.T) {
	t.Parallel()
	for _, backend := range []string{"heap", "lsm"} {
		dir := filepath.Join(golden+"-increments", backend)
		if *writeGolden && !exists(dir) {
			writeIncrements(t, dir, packingOptions(t, backend, true))
		}
		m, err := snapshot.Load(t.Context(), file.New(dir), "chk-2")
		if err != nil {
			t.Fatalf("no snapshot of the present versions: go test -tags long ./internal/host/local -run TestGolden -write-golden: %v", err)
		}
		shared := 0
		for _, f := range m.Files {
			if snapshot.IsShared(f.Name) {
				shared++
			}
		}
		if shared < 2 {
			t.Errorf("%s shares %d files, want those of two checkpoints", dir, shared)
		}
	}
	stored, err := filepath.Glob("testdata/golden/*-increments/*")
	if err != nil || len(stored) < 2 {
		t.Fatalf("%v, %v", stored, err)
	}
	for _, dir := range stored {
		for _, into := range []string{"heap", "lsm"} {
			t.Run(filepath.Base(filepath.Dir(dir))+" "+filepath.Base(dir)+" into "+into, func(t *testing.T) {
				restoreGoldens(t, dir, into, goldenIncrements(opened(), opened()))
			})
		}
	}
}

// TestGoldenOverlayRestores checks the same for the format pebble/2, in which the key that changed
// twice is stored in the overlay.
func TestGoldenOverlayRestores(t *testing.T) {
	t.Parallel()
	const dir = "testdata/golden/pebble2-overlay"
	if *writeGolden && !exists(dir) {
		writeIncrements(t, dir, goldenOptions(t, "lsm"))
	}
	if b, err := os.ReadFile(dir + "/chk-2/_metadata"); err != nil || !bytes.Contains(b, []byte(`"pebble/2"`)) {
		t.Fatalf("%s does not have that format; error %v", dir, err)
	}
	for _, into := range []string{"heap", "lsm"} {
		restoreGoldens(t, dir, into, goldenIncrements(opened(), opened()))
	}
}

func opened() *jobtest.Gate {
	g := jobtest.NewGate()
	g.Open()
	return g
}

func exists(name string) bool {
	_, err := os.Stat(name)
	return err == nil
}

func writeSnapshot(t *testing.T, to, backend string) {
	dir, gate := t.TempDir(), jobtest.NewGate()
	r := launch(t, dir, packingOptions(t, backend, false), totalJob(collect.NewExactlyOnce[string](), goldenItems(gate), newTotaller[totalV1]()))
	r.reach(gate)
	r.suspend()
	gate.Open()
	keepSnapshot(t, dir, "chk-1", to)
}

// writeIncrements uses a sink without committables, because the golden snapshot has no commit
// marker.
func writeIncrements(t *testing.T, to string, o local.Options) {
	dir, gates := t.TempDir(), []*jobtest.Gate{jobtest.NewGate(), jobtest.NewGate()}
	r := launch(t, dir, o, totalJob(collect.New[string](), goldenIncrements(gates[0], gates[1]), newTotaller[totalV1]()))
	for _, g := range gates {
		r.reach(g)
		r.checkpoint()
		g.Open()
	}
	r.kill()
	keepSnapshot(t, dir, "chk-2", to)
}

// keepSnapshot copies a checkpoint of the only job in a directory, with any shared files.
func keepSnapshot(t *testing.T, dir, name, to string) {
	jobs, err := filepath.Glob(filepath.Join(dir, "*", name))
	if err != nil || len(jobs) != 1 {
		t.Fatalf("%v, %v", jobs, err)
	}
	for _, part := range []string{name, "shared"} {
		if from := filepath.Join(filepath.Dir(jobs[0]), part); exists(from) {
			if err := os.CopyFS(filepath.Join(to, part), os.DirFS(from)); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// restoreGoldens restores a snapshot as the stored type and as a later version of that type.
func restoreGoldens(t *testing.T, stored, into string, items []jobtest.Item[string]) {
	t.Helper()
	restoreGolden(t, stored, into, items, newTotaller[totalV1](),
		"a {Euros:3 Seen:true} [{Euros:1 Seen:true} {Euros:2 Seen:true} {Euros:3 Seen:true}] {Euros:3 Seen:true} {Euros:3 Seen:true}")
	restoreGolden(t, stored, into, items, newTotaller[totalV2](),
		"a {Note:none Total:3} [{Note:none Total:1} {Note:none Total:2} {Note:none Total:3}] {Note:none Total:3} {Note:none Total:3}")
}

func restoreGolden[T adder[T]](t *testing.T, stored, into string, items []jobtest.Item[string], newP func(*state.Registry) *totaller[T], result string) {
	t.Helper()
	copied, out := t.TempDir(), collect.NewExactlyOnce[string]()
	if err := os.CopyFS(copied, os.DirFS(stored)); err != nil {
		t.Fatal(err)
	}
	snapshots, err := filepath.Glob(filepath.Join(copied, "chk-*"))
	if err != nil || len(snapshots) != 1 {
		t.Fatalf("%v, %v", snapshots, err)
	}
	o := goldenOptions(t, into)
	o.RestorePath = snapshots[0]
	launch(t, t.TempDir(), o, totalJob(out, items, newP)).end()
	want(t, "what is emitted after the restore", out.Values(), result)
}
