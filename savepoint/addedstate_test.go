//go:build long

package savepoint_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/savepoint"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// journal is a catalog that has gained a list, which it declares before the map.
type journal struct {
	commands state.List[string]
	*catalog
}

func (j *journal) Process(ctx *stream.Ctx[string, string], command string) error {
	if command == "note" {
		return j.commands.Add(command)
	}
	ctx.Emit(fmt.Sprint(slices.Collect(j.commands.All())))
	return j.catalog.Process(ctx, command)
}

// journalJob continues the input of catalogJob after its change.
func journalJob(out *collect.Sink[string], noted, again *jobtest.Gate) func(*stream.Job) {
	open := jobtest.NewGate()
	open.Open()
	return func(j *stream.Job) {
		in := jobtest.Script(j, "in", jobtest.R("fill", 0), jobtest.Hold[string](open), jobtest.R("change", 0),
			jobtest.Hold[string](open), jobtest.R("note", 0), jobtest.Hold[string](noted),
			jobtest.R("note", 0), jobtest.Hold[string](again), jobtest.R("print", 0))
		keyed := stream.KeyBy(in, func(string) string { return "k" })
		stream.To(stream.Process(keyed, "catalog", func(r *state.Registry) *journal {
			return &journal{state.ListIn[string](r, "commands"), newCatalog(r)}
		}), "out", out)
	}
}

// copyOfGolden returns the path of a copy of a checked-in checkpoint.
func copyOfGolden(t *testing.T, name string) string {
	dir := t.TempDir()
	check(t, os.CopyFS(dir, os.DirFS(filepath.Join("testdata", "golden", name))))
	paths, err := filepath.Glob(filepath.Join(dir, "chk-*"))
	check(t, err)
	return paths[0]
}

// addJournal restores a catalog as a journal, and returns the path of a native savepoint after idle checkpoints.
func addJournal(t *testing.T, from string, idle int) string {
	o, noted, again := catalogOptions(t, local.LSM), jobtest.NewGate(), jobtest.NewGate()
	o.RestorePath, o.Checkpoint.Dir = from, checkpoint.Memory
	j := jobtest.Job(t, o, journalJob(collect.New[string](), noted, again))
	done := make(chan error, 1)
	go func() { done <- j.Run(context.WithoutCancel(t.Context())) }()
	select {
	case <-noted.Reached():
	case err := <-done:
		t.Fatal(err)
	}
	_, err := j.Checkpoint(t.Context())
	check(t, err)
	noted.Open()
	<-again.Reached() // A key that changes in consecutive intervals goes to an overlay.
	for range idle {
		_, err := j.Checkpoint(t.Context())
		check(t, err)
	}
	path, err := j.SavepointWith(t.Context(), local.SavepointOptions{Dir: t.TempDir(), Stop: true, Native: true})
	check(t, err)
	check(t, <-done)
	return path
}

// The checkpoints of released versions gain a state. If their map has spilled, that needs a newer format.
func TestGoldenAddedState(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		from, format string
		idle         int
	}{{"pebble3", "", 0}, {"pebble4", "", 0}, {"pebble5", "pebble/7", 4}, {"pebble6", "pebble/8", 0}} {
		t.Run(c.from, func(t *testing.T) {
			fresh := addJournal(t, copyOfGolden(t, c.from), c.idle)
			wantJournal(t, fresh, c.format)
			if c.format == "" {
				return
			}
			golden, copied := filepath.Join("testdata", "golden", strings.ReplaceAll(c.format, "/", "")), t.TempDir()
			if _, err := os.Stat(golden); os.IsNotExist(err) && *writeGolden {
				check(t, os.CopyFS(golden, os.DirFS(fresh)))
			}
			check(t, os.CopyFS(copied, os.DirFS(golden)))
			wantJournal(t, copied, c.format)
		})
	}
}

// wantJournal verifies, reads and restores a snapshot whose format begins with a text.
func wantJournal(t *testing.T, path, format string) {
	data, err := os.ReadFile(filepath.Join(path, "_metadata"))
	check(t, err)
	m, err := snapshot.DecodeMetadata(data)
	check(t, err)
	op := m.Operators[slices.IndexFunc(m.Operators, func(op snapshot.Operator) bool { return op.ID == "catalog" })]
	if n := op.Subtasks[0].Native; !strings.HasPrefix(n.Format, format) || n.States[0].Name != "pages" {
		t.Fatalf("the rows have the format %s and the states %v", n.Format, n.States)
	}
	if r := intact(t, path); len(r.Unread) > 0 {
		t.Errorf("%+v", r)
	}
	s, err := savepoint.Open(t.Context(), path)
	check(t, err)
	for name, want := range map[string]int{"pages": pageCount, "commands": 2} {
		got := 0
		for _, err := range s.Entries(t.Context(), "catalog", name) {
			check(t, err)
			got++
		}
		if got != want {
			t.Errorf("the state %s has %d entries, want %d", name, got, want)
		}
	}
	for _, backend := range []local.Backend{local.Heap, local.LSM} {
		o, out, open := catalogOptions(t, backend), collect.New[string](), jobtest.NewGate()
		o.RestorePath = path
		open.Open()
		jobtest.Run(t, o, journalJob(out, open, open))
		if got := out.Values(); !slices.Equal(got, []string{"[note note]", fmt.Sprint(changedPages())}) {
			t.Errorf("%s restores %.100q", backend, got)
		}
	}
}
