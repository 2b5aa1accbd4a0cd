package worker

import (
	"errors"
	"log/slog"
	"testing"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/engine/coord"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage/mem"
)

// emptyPart is frozen keyed state without entries.
type emptyPart struct {
	encodeErr error
	released  bool
}

func (*emptyPart) States() []snapshot.State                     { return nil }
func (*emptyPart) KeyFormat() codec.Format                      { return codec.Format{} }
func (*emptyPart) Groups() keygroup.Range                       { return keygroup.RangeOf(0, 1, 1) }
func (*emptyPart) FlushDirty(bool) error                        { return nil }
func (p *emptyPart) EncodeGroup(int, stage.SectionWriter) error { return p.encodeErr }
func (p *emptyPart) Release()                                   { p.released = true }

// recorder records the responses to barriers, and the failure.
type recorder struct {
	Reporter
	acks, declines int
	failure        error
}

func (r *recorder) Ack(coord.Ack)                      { r.acks++ }
func (r *recorder) Opening(coord.Opening)              {}
func (r *recorder) Restored() <-chan struct{}          { return nil }
func (r *recorder) Decline(stage.TaskID, int64, error) { r.declines++ }
func (r *recorder) Fail(err error)                     { r.failure = err }

func TestSubtaskAnswersEachBarrierOnce(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		aborted     int64
		encodeErr   error
		acks, files int
		fails       bool
	}{
		"written":                 {acks: 1, files: 1},
		"another one was aborted": {aborted: 6, acks: 1, files: 1},
		"aborted":                 {aborted: 7},
		"a codec fails":           {encodeErr: errors.New("no encoding"), fails: true},
	} {
		st := &graph.Stage{ID: "op", Nodes: []*graph.Node{{ID: "op"}}, Parallelism: 1, MaxParallelism: 1}
		w, err := New(Config{Plan: &graph.Plan{Stages: []*graph.Stage{st}}, Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		id, got := stage.TaskID{Stage: "op"}, &recorder{}
		s := &Subtask{Task: &stage.Task{}, ctx: t.Context(), worker: w, stage: st, reporter: got, files: w.filesOf(id, nil)}
		s.ID = id
		s.files.abort(c.aborted)
		b := &stage.Barrier{ID: 7, Kind: snapshot.Savepoint}
		b.Target.Blobs, b.Target.Dir = mem.New(), "target"
		part := &emptyPart{encodeErr: c.encodeErr}
		taskHost{s}.Snapshot(id, b, []stage.Part{{Operator: "op", Keyed: part}}, 0)
		s.WaitForSnapshots()

		files := 0
		if err := b.Target.Blobs.List(t.Context(), "target/", func(string, int64) error { files++; return nil }); err != nil {
			t.Fatal(err)
		}
		if got.acks != c.acks || got.declines != 1-c.acks || files != c.files || FailsAttempt(got.failure) != c.fails || !part.released {
			t.Errorf("%s: reports %+v, %d files in the target, released: %t", name, got, files, part.released)
		}
	}
}
