//go:build long

package local_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/connector/writeahead"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/stream"
)

// markedTable is the destination of a write-ahead sink.
type markedTable struct {
	mu      sync.Mutex
	rows    []string
	markers map[writeahead.Key]writeahead.Marker
	// down makes Publish end the job.
	down bool
}

func (m *markedTable) sink() *writeahead.Sink[string] {
	return writeahead.New(codec.String(), func(context.Context, connector.CommitterContext) (writeahead.Publisher[string], error) {
		return m, nil
	})
}

func (m *markedTable) Marker(_ context.Context, key writeahead.Key) (writeahead.Marker, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.markers[key], nil
}

func (m *markedTable) Publish(ctx context.Context, b *writeahead.Batch[string]) error {
	if m.down {
		return connector.Fatal(errors.New("the table is down"))
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	rows := slices.Clone(m.rows)
	if err := b.Records(ctx, func(row string, _ int64) error { rows = append(rows, row); return nil }); err != nil {
		return err
	}
	if m.markers[b.Key] != b.Previous {
		return errors.New("the marker has moved")
	}
	m.rows, m.markers[b.Key] = rows, b.Marker
	return nil
}

func (m *markedTable) Close() error { return nil }

// unpublished is a job that has failed while the record "a" of checkpoint 1 was in its log.
type unpublished struct {
	dir   string
	table *markedTable
	gate  *jobtest.Gate
}

func newUnpublished(t *testing.T) unpublished {
	t.Helper()
	u := unpublished{filepath.Join(t.TempDir(), "checkpoints"), &markedTable{markers: map[writeahead.Key]writeahead.Marker{}, down: true}, jobtest.NewGate()}
	r := launch(t, u.dir, local.Options{}, u.build)
	r.reach(u.gate)
	r.checkpoint()
	expect.Error(t, r.result(), "the table is down")
	u.table.down = false
	return u
}

func (u unpublished) input(j *stream.Job) stream.Stream[string] {
	return jobtest.Script(j, "in", jobtest.R("a", 1), jobtest.Hold[string](u.gate), jobtest.R("b", 2))
}

func (u unpublished) build(j *stream.Job) { stream.To(u.input(j), "out", u.table.sink()) }

// finish runs the job in a directory to its end, and checks the output and that the log is empty.
func (u unpublished) finish(t *testing.T, dir string, o local.Options, rows ...string) {
	t.Helper()
	u.gate.Open()
	launch(t, dir, o, u.build).end()
	want(t, "rows", u.table.rows, rows...)
	if left := u.segments(t, dir); len(left) > 0 {
		t.Errorf("the log still holds %v", left)
	}
}

func (u unpublished) segments(t *testing.T, dir string) []string {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(dir, "test", "sinks", "out", "log", "*"))
	if err != nil {
		t.Fatal(err)
	}
	return names
}

func TestWriteAheadLogMovesWithTheDirectory(t *testing.T) {
	t.Parallel()
	u := newUnpublished(t)
	if err := os.Rename(u.dir, u.dir+"-moved"); err != nil {
		t.Fatal(err)
	}
	u.finish(t, u.dir+"-moved", local.Options{}, "a", "b")
}

func TestSavepointNeedsNoWriteAheadLog(t *testing.T) {
	t.Parallel()
	u := newUnpublished(t)
	r := launch(t, u.dir, local.Options{}, u.build)
	r.wait(local.Started)
	path, err := r.job.TakeSavepoint(r.ctx, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	r.kill()
	if err := os.RemoveAll(u.dir); err != nil {
		t.Fatal(err)
	}
	u.finish(t, t.TempDir(), local.Options{RestorePath: path}, "a", "b")
}

func TestLostWriteAheadLogNeedsADecision(t *testing.T) {
	t.Parallel()
	u := newUnpublished(t)
	segment := u.segments(t, u.dir)[0]
	if err := os.Remove(segment); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		expect.Error(t, launch(t, u.dir, local.Options{}, u.build).result(), "1 lost", filepath.Base(segment), "--accept-loss 1")
	}
	u.finish(t, u.dir, local.Options{AcceptLoss: 1}, "b")
}

func TestCommittablesOfAnotherKindOfSinkAreRefused(t *testing.T) {
	t.Parallel()
	u := newUnpublished(t)
	changed := func(j *stream.Job) { stream.To(u.input(j), "out", collect.NewExactlyOnce[string]()) }
	expect.Error(t, launch(t, u.dir, local.Options{}, changed).result(), "format weir.writeahead version 2", "weir.collect.committable", "previous sink")
	u.finish(t, u.dir, local.Options{}, "a", "b")
}

func TestNewerCommittablesAreRefused(t *testing.T) {
	t.Parallel()
	for want, change := range map[string]func(*snapshot.Metadata){
		"later release":             func(m *snapshot.Metadata) { m.Release++ },
		"weir.writeahead version 3": func(m *snapshot.Metadata) { snapshot.NewIndex(m).Operator("out").CommittableFormat.Version = 3 },
	} {
		u := newUnpublished(t)
		name := filepath.Join(u.dir, "test", "chk-1", snapshot.MetadataName)
		data, err := os.ReadFile(name)
		expect.ErrorIs(t, err, nil)
		m, err := snapshot.DecodeMetadata(data)
		expect.ErrorIs(t, err, nil)
		change(m)
		data, err = snapshot.EncodeMetadata(m)
		expect.ErrorIs(t, err, nil)
		expect.ErrorIs(t, os.WriteFile(name, data, 0o600), nil)
		expect.Newer(t, launch(t, u.dir, local.Options{}, u.build).result(), want)
	}
}
