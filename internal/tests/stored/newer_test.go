//go:build long

package stored

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/state/snapshot"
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

// ofThisRelease returns change for a snapshot that has the number of this release.
func ofThisRelease(change func(storedSnapshot)) func(storedSnapshot) {
	return func(s storedSnapshot) {
		s.Release = snapshot.Release
		change(s)
	}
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

func TestEverySnapshotOfALaterReleaseIsRefusedAsSuch(t *testing.T) {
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
	for name, change := range map[string]func(storedSnapshot){
		"nothing new":      func(storedSnapshot) {},
		"metadata version": func(s storedSnapshot) { s.FormatVersion = snapshot.MetadataVersion + 1 },
		"metadata content": func(s storedSnapshot) { s.Files[0].Name = "../elsewhere/file" },
		"data file":        storedSnapshot.raiseDataFileVersion,
		"key hash":         func(s storedSnapshot) { s.KeyHash = "next" },
		"operator":         func(s storedSnapshot) { s.operator("count").ID = "count-next" },
		"split format":     func(s storedSnapshot) { s.operator("slice").SplitFormat.ID = "weir.next" },
		// The commits between two releases have the same number, so only the versions of the formats distinguish them.
		"LSM files of a later commit": ofThisRelease(func(s storedSnapshot) {
			sub := &s.operator("count").Subtasks[0]
			sub.File, sub.Native = "", &snapshot.Native{Format: "pebble/99", Files: []snapshot.NativeFile{{Local: "MANIFEST-1", File: sub.File}}}
		}),
		"splits of a later commit":     ofThisRelease(func(s storedSnapshot) { s.operator("slice").SplitFormat.Version++ }),
		"enumerator of a later commit": ofThisRelease(func(s storedSnapshot) { s.operator("slice").EnumeratorFormat.Version++ }),
	} {
		t.Run(name, func(t *testing.T) {
			o := restoring(t, change)
			o.AllowNonRestoredState = true
			err := jobtest.Job(t, o, counting(gate)).Run(t.Context())
			expect.Newer(t, err)
			if !recovery.Fatal(err) {
				t.Errorf("the job would restart after: %v", err)
			}
			expect.Newer(t, checkRestore(t.Context(), o, counting(gate)))
		})
	}
}

func TestJobRollsBackFromALaterReleaseToItsSavepoint(t *testing.T) {
	o := local.Options{Parallelism: 1, Checkpoint: checkpoint.Options{Dir: t.TempDir()}, Restart: checkpoint.None{}}
	stop := func() string {
		gate := jobtest.NewGate()
		return jobtest.StopAtGate(t, o, gate, counting(gate))
	}
	beforeUpgrade := stop()
	afterUpgrade := stop()
	checkpoints := must(filepath.Glob(filepath.Join(o.Checkpoint.Dir, "test", "chk-*")))
	for _, dir := range append(checkpoints, afterUpgrade) {
		ofNextRelease(t, dir).store()
	}
	open := jobtest.NewGate()
	open.Open()
	expect.Newer(t, jobtest.Job(t, o, counting(open)).Run(t.Context()), "-s PATH --rewind")

	o.RestorePath, o.Rewind = beforeUpgrade, true
	jobtest.Run(t, o, counting(open))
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
