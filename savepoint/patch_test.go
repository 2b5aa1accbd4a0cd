//go:build long

package savepoint_test

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/savepoint"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

var writeGolden = flag.Bool("write-golden", false, "write the snapshots with patches where there are none")

// pageCount is enough entries for a map to be large.
const pageCount = 2100

// catalog is a keyed function with a large map. Each record is a command.
type catalog struct{ pages state.Map[string, int32] }

func newCatalog(r *state.Registry) *catalog { return &catalog{state.MapIn[string, int32](r, "pages")} }

func (c *catalog) Process(ctx *stream.Ctx[string, string], command string) (err error) {
	switch command {
	case "fill":
		for i := range int32(pageCount) {
			err = errors.Join(err, c.pages.Put(strconv.Itoa(int(i)), i))
		}
	case "change":
		err = errors.Join(c.pages.Remove("1"), c.pages.Put("2", -2), c.pages.Put("new", 7))
	case "print":
		ctx.Emit(fmt.Sprint(maps.Collect(c.pages.All())))
	}
	return err
}

func catalogJob(out *collect.Sink[string], filled, changed *jobtest.Gate) func(*stream.Job) {
	return func(j *stream.Job) {
		in := jobtest.Script(j, "in", jobtest.R("fill", 0), jobtest.Hold[string](filled),
			jobtest.R("change", 0), jobtest.Hold[string](changed), jobtest.R("print", 0))
		stream.To(stream.Process(stream.KeyBy(in, func(string) string { return "k" }), "catalog", newCatalog), "out", out)
	}
}

func catalogOptions(t *testing.T, backend local.Backend) local.Options {
	o := local.Options{StateBackend: backend, Parallelism: 1, MaxParallelism: 4,
		Checkpoint: checkpoint.Options{Dir: t.TempDir(), Interval: time.Hour, Incremental: true, Retained: 1}}
	if backend == local.LSM {
		o.LSMMemory, o.LSMDir = 1000, t.TempDir() // The map spills.
	}
	return o
}

// writeCatalog copies the job's final snapshot to the directory to. idle checkpoints follow the
// change.
func writeCatalog(t *testing.T, to string, backend local.Backend, idle int) {
	o := catalogOptions(t, backend)
	filled := jobtest.NewGate()
	changed := jobtest.NewGate()
	j := jobtest.Job(t, o, catalogJob(collect.New[string](), filled, changed))
	done := make(chan error, 1)
	go func() { done <- j.Run(context.WithoutCancel(t.Context())) }()
	<-filled.Reached()
	_, err := j.Checkpoint(t.Context())
	check(t, err)
	filled.Open()
	<-changed.Reached()
	for range idle {
		_, err := j.Checkpoint(t.Context())
		check(t, err)
	}
	j.Suspend()
	check(t, <-done)
	changed.Open()
	for _, name := range []string{fmt.Sprint("chk-", 2+idle), "shared"} {
		check(t, os.CopyFS(filepath.Join(to, name), os.DirFS(filepath.Join(o.Checkpoint.Dir, "test", name))))
	}
}

// hasFileWith reports whether a file below dir contains text.
func hasFileWith(t *testing.T, dir, text string) bool {
	names, err := filepath.Glob(filepath.Join(dir, "*", "*"))
	check(t, err)
	return slices.ContainsFunc(names, func(name string) bool {
		b, err := os.ReadFile(name)
		return err == nil && bytes.Contains(b, []byte(text))
	})
}

// changedPages returns the map of a catalog after its change.
func changedPages() map[string]int32 {
	want := map[string]int32{"new": 7}
	for i := range int32(pageCount) {
		want[strconv.Itoa(int(i))] = i
	}
	want["2"] = -2
	delete(want, "1")
	return want
}

// Snapshots with large maps, new and checked in, are verified, read and restored into either backend.
// The checked-in files are written once per version and never rewritten.
func TestGoldenPatches(t *testing.T) {
	t.Parallel()
	want := changedPages()
	for _, c := range []struct {
		name, version string
		backend       local.Backend
		idle          int
	}{
		{"data3", "WEIRDATA\x03", local.Heap, 0},
		{"pebble3", `"pebble/3"`, local.LSM, 4},
		{"pebble4", `"pebble/4"`, local.LSM, 0},
		{"pebble5", `"pebble/5"`, local.LSM, 4},
		{"pebble6", `"pebble/6"`, local.LSM, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			golden := filepath.Join("testdata", "golden", c.name)
			fresh := t.TempDir()
			copied := t.TempDir()
			writeCatalog(t, fresh, c.backend, c.idle)
			if _, err := os.Stat(golden); os.IsNotExist(err) && *writeGolden {
				check(t, os.CopyFS(golden, os.DirFS(fresh)))
			}
			check(t, os.CopyFS(copied, os.DirFS(golden)))
			dirs := []string{copied, fresh}
			if c.name == "pebble3" || c.name == "pebble4" { // Only a map that stays in memory gets patches.
				dirs = dirs[:1]
			}
			for _, dir := range dirs {
				if !hasFileWith(t, dir, c.version) {
					t.Fatalf("%s has no file with %q", dir, c.version)
				}
				wantCatalog(t, filepath.Join(dir, fmt.Sprint("chk-", 2+c.idle)), want)
			}
		})
	}
}

func wantCatalog(t *testing.T, path string, want map[string]int32) {
	t.Helper()
	if r := intact(t, path); len(r.Unread) > 0 {
		t.Errorf("%+v", r)
	}
	s, err := savepoint.Open(t.Context(), path)
	check(t, err)
	got := map[string]any{}
	for e, err := range s.Entries(t.Context(), "catalog", "pages") {
		check(t, err)
		got[fmt.Sprint(e.MapKey)] = e.Value
	}
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("%s has %d entries, want %d, or they differ", path, len(got), len(want))
	}
	for _, backend := range []local.Backend{local.Heap, local.LSM} {
		o := catalogOptions(t, backend)
		out := collect.New[string]()
		open := jobtest.NewGate()
		o.RestorePath = path
		open.Open()
		jobtest.Run(t, o, catalogJob(out, open, open))
		if !slices.Equal(out.Values(), []string{fmt.Sprint(want)}) {
			t.Errorf("%s restored into %s has other entries", path, backend)
		}
	}
}

func TestVerifyExplainsACopyWithoutSharedFiles(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "chk-2")
	check(t, os.CopyFS(dir, os.DirFS(filepath.Join("testdata", "golden", "data3", "chk-2"))))
	r, err := savepoint.Verify(t.Context(), dir, nil)
	check(t, err)
	const advice = "copy the job's whole directory"
	if len(r.Damage) != 2 || !strings.Contains(r.Damage[0], advice) || strings.Contains(r.Damage[1], advice) {
		t.Errorf("damage: %q", r.Damage)
	}
}

// Each file is intact, but the first file of the chain is empty, so the patch has no map to apply to.
func TestVerifyFindsAPatchWithoutItsMap(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	check(t, os.CopyFS(dir, os.DirFS(filepath.Join("testdata", "golden", "data3"))))
	name := filepath.Join(dir, "chk-2", snapshot.MetadataName)
	b, err := os.ReadFile(name)
	check(t, err)
	m, err := snapshot.DecodeMetadata(b)
	check(t, err)
	var empty bytes.Buffer
	size, crc, err := snapshot.NewFileWriter(&empty, snapshot.None).Close()
	check(t, err)
	base := &m.Files[slices.IndexFunc(m.Files, func(f snapshot.File) bool { return strings.HasSuffix(f.Name, "-0-1") })]
	base.Size, base.CRC = size, crc
	check(t, os.WriteFile(filepath.Join(dir, "chk-2", base.Name), empty.Bytes(), 0o600))
	b, err = snapshot.EncodeMetadata(m)
	check(t, err)
	check(t, os.WriteFile(name, b, 0o600))

	r, err := savepoint.Verify(t.Context(), filepath.Dir(name), nil)
	check(t, err)
	if len(r.Damage) != 1 || !strings.Contains(r.Damage[0], "patch") {
		t.Errorf("damage: %q", r.Damage)
	}
}
