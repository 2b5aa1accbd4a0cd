//go:build long

package promises

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/engine/master"
	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/engine/worker"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/tests/upgrade/shapes"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// storedSnapshot is a snapshot whose metadata a test changes.
type storedSnapshot struct {
	*snapshot.Metadata
	t   *testing.T
	dir string
}

func loadSnapshot(t *testing.T, dir string) storedSnapshot {
	m := must(snapshot.DecodeMetadata(must(os.ReadFile(filepath.Join(dir, snapshot.MetadataName)))))
	return storedSnapshot{m, t, dir}
}

func ofNextRelease(t *testing.T, dir string) storedSnapshot {
	s := loadSnapshot(t, dir)
	s.Release++
	return s
}

func (s storedSnapshot) operator(id string) *snapshot.Operator {
	return &s.Operators[slices.IndexFunc(s.Operators, func(op snapshot.Operator) bool { return op.ID == id })]
}

func (s storedSnapshot) write(name string, data []byte) {
	if err := os.WriteFile(filepath.Join(s.dir, name), data, 0o600); err != nil {
		s.t.Fatal(err)
	}
}

// store writes _metadata without the validation of this release.
func (s storedSnapshot) store() {
	body := append(must(json.Marshal(s.Metadata)), '\n')
	s.write(snapshot.MetadataName, fmt.Appendf(body, "crc32c %08x\n", crc32.Checksum(body, castagnoli)))
}

func (s storedSnapshot) raiseDataFileVersion() {
	file := &s.Files[0]
	data := must(os.ReadFile(filepath.Join(s.dir, file.Name)))
	data[8] = snapshot.Version + 1
	binary.LittleEndian.PutUint32(data[12:], crc32.Checksum(data[:12], castagnoli))
	file.CRC = crc32.Checksum(data, castagnoli)
	s.write(file.Name, data)
}

// counting has a source of Weir, keyed state and a sink.
func counting(gate *jobtest.Gate) func(*stream.Job) {
	return func(j *stream.Job) {
		in := jobtest.Script(j, "in", jobtest.R[int64](1, 1), jobtest.Hold[int64](gate))
		counts := stream.AggregateAll(in, "count", window.Tumbling(time.Second), agg.DistinctExact(func(n int64) string { return fmt.Sprint(n) }),
			func(_ window.Span, n int64) string { return fmt.Sprint(n) })
		stream.To(stream.Union(counts, stream.FromSlice(j, "slice", []string{"a"})), "out", collect.New[string]())
	}
}

func TestEachPartOfANewerSnapshotIsRefusedAsSuch(t *testing.T) {
	gate := jobtest.NewGate()
	original := jobtest.StopAtGate(t, local.Options{Parallelism: 1}, gate, counting(gate))
	gate.Open()
	restoring := func(t *testing.T, change func(storedSnapshot)) local.Options {
		dir := t.TempDir()
		expect.ErrorIs(t, os.CopyFS(dir, os.DirFS(original)), nil)
		s := ofNextRelease(t, dir)
		change(s)
		s.store()
		return local.Options{Parallelism: 1, RestorePath: dir, Checkpoint: checkpoint.Options{Dir: checkpoint.Memory}, Restart: checkpoint.None{}}
	}
	t.Run("nothing new", func(t *testing.T) { jobtest.Run(t, restoring(t, func(storedSnapshot) {}), counting(gate)) })
	for name, change := range map[string]func(storedSnapshot){
		"metadata version": func(s storedSnapshot) { s.FormatVersion = snapshot.MetadataVersion + 1 },
		"metadata content": func(s storedSnapshot) { s.Files[0].Name = "../elsewhere/file" },
		"data file":        storedSnapshot.raiseDataFileVersion,
		"LSM files": func(s storedSnapshot) {
			sub := &s.operator("count").Subtasks[0]
			sub.File, sub.Native = "", &snapshot.Native{Format: "pebble/99", Files: []snapshot.NativeFile{{Local: "MANIFEST-1", File: sub.File}}}
		},
		"key hash":           func(s storedSnapshot) { s.KeyHash = "next" },
		"key format":         func(s storedSnapshot) { s.operator("count").KeyFormat.Version++ },
		"operator":           func(s storedSnapshot) { s.operator("count").ID = "count-next" },
		"split version":      func(s storedSnapshot) { s.operator("slice").SplitFormat.Version++ },
		"split format":       func(s storedSnapshot) { s.operator("slice").SplitFormat.ID = "weir.next" },
		"split content":      func(s storedSnapshot) { s.operator("slice").Subtasks[0].Splits = [][]byte{{0xff}} },
		"enumerator version": func(s storedSnapshot) { s.operator("slice").EnumeratorFormat.Version++ },
		"enumerator content": func(s storedSnapshot) { s.operator("slice").Enumerator = []byte{0xff} },
	} {
		t.Run(name, func(t *testing.T) {
			o := restoring(t, change)
			err := jobtest.Job(t, o, counting(gate)).Run(t.Context())
			expect.Newer(t, err)
			if !recovery.Fatal(err) {
				t.Errorf("the job would restart after: %v", err)
			}
			expect.Newer(t, checkRestore(t.Context(), o, counting(gate)))
		})
	}
}

// checkRestore returns the refusals of the command check.
func checkRestore(ctx context.Context, o local.Options, build func(*stream.Job)) error {
	j := stream.NewJob("test")
	build(j)
	result, err := local.CheckRestore(ctx, must(j.Build()), o)
	if err != nil {
		return err
	}
	return errors.New(strings.Join(result.Refusals, "\n"))
}

func TestNewerStateOfEachOperatorIsRefusedAsSuch(t *testing.T) {
	gate := jobtest.NewGate()
	build := func(j *stream.Job) {
		numbers := jobtest.Script(j, "in", jobtest.R[int64](0, 0), jobtest.Hold[int64](gate))
		stream.To(shapes.All(shapes.Input{Numbers: numbers, Keys: 1, Describe: shapes.Record.Kept, Pending: func(int64) bool { return true }}), "out", collect.New[string]())
	}
	s := ofNextRelease(t, jobtest.StopAtGate(t, local.Options{Parallelism: 1, MaxParallelism: 2}, gate, build))
	j := stream.NewJob("test")
	build(j)
	g := must(j.Build())
	for i := range s.Operators {
		op := &s.Operators[i]
		if !strings.HasPrefix(op.ID, "plain-") {
			continue
		}
		wantRefusal := func(change string) {
			t.Run(op.ID+"/"+change, func(t *testing.T) {
				o := master.PlanOptions{Parallelism: 1, RestoreOptions: worker.RestoreOptions{AllowNonRestoredState: true}}
				_, _, err := master.Plan(g, s.Metadata, o, slog.New(slog.DiscardHandler))
				expect.Newer(t, err, op.ID)
			})
		}
		changeFormat := func(name string, f *codec.Format) {
			stored := *f
			f.Version++
			wantRefusal("version of " + name)
			*f = codec.Format{ID: "next", Version: 1}
			wantRefusal("encoding of " + name)
			*f = stored
		}
		for k, state := range op.States {
			changeFormat(state.Name, &op.States[k].Format)
		}
		for k, list := range op.Subtasks[0].Lists {
			changeFormat(list.Name, &op.Subtasks[0].Lists[k].Format)
		}
		known := op.States
		op.States = append(op.States, snapshot.State{Name: "next", Kind: "value", Format: codec.Int64().Format()})
		wantRefusal("unknown state")
		op.States = known
	}
}
