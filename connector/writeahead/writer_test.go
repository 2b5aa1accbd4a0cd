package writeahead

import (
	"context"
	"errors"
	"io"
	"math"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/connector/internal/segmentlog"
	"github.com/weirstream/weir/storage"
)

func TestWriterBlocksWhilePublishingIsBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := newJob(t, MaxBacklog(2))
		a := j.start()
		// Checkpoints that have failed do not count: only a later barrier can get them committed.
		held := slices.Concat(a.barrier(1), a.barrier(2), a.barrier(3))
		j.check(a.writer.CheckpointComplete(3))
		held = append(held, a.barrier(4)...)
		j.check(a.writer.CheckpointComplete(4))

		written := make(chan error, 1)
		go func() { written <- a.writer.Write([]int{5}, []int64{5}) }()
		j.check(a.commit(held[:2]))
		synctest.Wait()
		if len(written) > 0 {
			t.Fatal("the writer continues although checkpoint 3 is not published")
		}
		j.check(a.commit(held[2:3]))
		j.check(<-written)
	})
}

// The engine stops its checkpoints before the writer has a committable that could block it.
func TestWriterWithoutCommittablesSlowsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newJob(t).start()
		write := func() time.Duration {
			begin := time.Now() // The clock is virtual.
			a.check(a.writer.Write([]int{1}, []int64{1}))
			return time.Since(begin)
		}
		for id := range int64(16) {
			a.check(a.writer.CheckpointComplete(id + 1))
		}
		behind := write()
		a.check(a.writer.Committed(15))
		if caughtUp := write(); behind != time.Second || caughtUp != 0 {
			t.Errorf("a batch takes %v while commits are behind, and %v afterwards", behind, caughtUp)
		}
	})
}

func TestBlockedWriterEndsWithTheAttempt(t *testing.T) {
	j := newJob(t, MaxBacklog(1))
	a := j.start()
	a.barrier(1)
	j.check(a.writer.CheckpointComplete(1))
	ctx, cancel := context.WithCancel(t.Context())
	a.ctx.Ctx = ctx
	cancel()
	if err := a.writer.Write([]int{2}, []int64{2}); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}

// hookedStorage runs a function before each Put.
type hookedStorage struct {
	storage.Blobs
	beforePut func(context.Context) error
}

func (s hookedStorage) Put(ctx context.Context, name string, write func(io.Writer) error) error {
	if err := s.beforePut(ctx); err != nil {
		return err
	}
	return s.Blobs.Put(ctx, name, write)
}

func TestSlowStorageBoundsTheWritersMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := newJob(t, SegmentBytes(twoRecords))
		waiting, proceed := make(chan struct{}, 100), make(chan struct{})
		j.blobs = hookedStorage{j.blobs, func(context.Context) error {
			waiting <- struct{}{}
			<-proceed
			return nil
		}}
		a := j.start()
		written := make(chan error, 1)
		go func() { written <- a.writer.Write(make([]int, 40), make([]int64, 40)) }()
		synctest.Wait()
		if len(waiting) != segmentlog.MaxUploads || len(written) > 0 {
			t.Errorf("%d uploads are in progress, and Write has returned: %v", len(waiting), len(written) > 0)
		}
		close(proceed)
		j.check(<-written)
		j.check(a.commit(a.barrier()))
		j.wantRows(make([]int, 40)...)
	})
}

func TestFailedUploadIsNeverPreCommitted(t *testing.T) {
	j := newJob(t)
	j.blobs = hookedStorage{j.blobs, failing(1, syscall.ENOSPC)}
	a := j.start()
	j.check(a.writer.Write([]int{1}, []int64{1}))
	if err := a.writer.Flush(t.Context()); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("Flush returned %v", err)
	}
	if held, err := a.writer.PreCommit(1); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("PreCommit returned %v, %v", held, err)
	}
}

func TestCloseKeepsOnlyPreCommittedSegments(t *testing.T) {
	j := newJob(t, SegmentBytes(twoRecords))
	a := j.start()
	a.barrier(1)
	j.check(a.writer.Write(make([]int, 9), make([]int64, 9)))
	j.check(a.writer.Close())
	if got := j.stored(logDir); !slices.Equal(got, []string{"log/lin-a1-0-0"}) {
		t.Errorf("the log holds %v", got)
	}
}

type reading struct {
	Sensor string
	Value  float64
}

func TestRecordThatCannotBeEncoded(t *testing.T) {
	records, times := []reading{{"a", 1}, {"b", math.NaN()}, {"c", 3}}, []int64{1000, 2000, 3000}
	open := func(db *database[reading], opts ...Option) (*Sink[reading], *Writer[reading], *connectortest.Context) {
		ctx := &connectortest.Context{Ctx: t.Context()}
		sink := New(codec.JSON[reading](), db.open, opts...).WithKey(func(r reading) string { return r.Sensor })
		w, err := sink.OpenWriter(ctx)
		if err != nil {
			t.Fatal(err)
		}
		return sink, w, ctx
	}
	db := newDatabase[reading]()
	_, w, _ := open(db)
	wantFatal(t, w.Write(records, times), `key "b"`, "1970-01-01T00:00:02Z", "writeahead.DeadLetter")

	_, w, _ = open(db, DeadLetter(func(context.Context, *connector.RecordError) error { return errors.New("queue full") }))
	if err := w.Write(records, times); err == nil || errors.Is(err, connector.ErrFatal) || !strings.Contains(err.Error(), "queue full") {
		t.Errorf("a failed dead letter gave %v", err)
	}

	var dead []string
	sink, w, ctx := open(db, DeadLetter(func(_ context.Context, e *connector.RecordError) error {
		dead = append(dead, e.Key)
		return nil
	}))
	if err := w.Write(records, times); err != nil {
		t.Fatal(err)
	}
	held, err := w.PreCommit(1)
	if err != nil {
		t.Fatal(err)
	}
	if err := commitWith(t, sink, ctx, held); err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(db.rows, []reading{{"a", 1}, {"c", 3}}) || !slices.Equal(dead, []string{"b"}) || ctx.Counter(connector.DeadLetteredCounter) != 1 {
		t.Errorf("rows %v, dead letters %v", db.rows, dead)
	}
}

// remoteCodec asks a service before it encodes or decodes a number.
type remoteCodec struct {
	codec.Codec[int]
	ask func(context.Context) error
}

func (c remoteCodec) Append(dst []byte, v int) ([]byte, error) {
	dst, err := c.Codec.Append(dst, v)
	return dst, errors.Join(err, c.ask(context.Background()))
}

func (c remoteCodec) Decode(src []byte) (int, error) {
	v, err := c.Codec.Decode(src)
	return v, errors.Join(err, c.ask(context.Background()))
}

func TestUnavailableCodecDoesNotRejectRecords(t *testing.T) {
	j := newJob(t)
	j.sink = New(remoteCodec{codec.Int(), failing(1, codec.ErrUnavailable)}, j.db.open, DeadLetter(func(_ context.Context, e *connector.RecordError) error {
		t.Errorf("dead letter: %v", e)
		return nil
	}))
	if err := j.start().writer.Write([]int{1}, []int64{1}); !errors.Is(err, codec.ErrUnavailable) || errors.Is(err, connector.ErrFatal) {
		t.Errorf("got %v, want an error that restarts the job", err)
	}
	held := j.start().barrier(1)
	j.sink = New(remoteCodec{codec.Int(), failing(1, codec.ErrUnavailable)}, j.db.open)
	j.check(j.start().commit(held))
	j.wantRows(1)
}

func TestWrappersOfTheContextsKeepTheStorage(t *testing.T) {
	j := newJob(t)
	ctx := &connectortest.Context{Ctx: t.Context()}
	writer, err := j.sink.OpenWriter(struct{ connector.SinkContext }{ctx})
	j.check(err)
	committer, err := j.sink.NewCommitter(struct{ connector.CommitterContext }{ctx})
	j.check(err)
	a := &attempt{job: j, ctx: ctx, writer: writer, committer: committer}
	j.check(a.commit(a.barrier(1, 2)))
	j.check(errors.Join(writer.Close(), committer.Close()))
	j.wantRows(1, 2)
}

func commitWith[T any](t *testing.T, sink *Sink[T], ctx *connectortest.Context, held []Committable) error {
	t.Helper()
	committer, err := sink.NewCommitter(ctx)
	if err != nil {
		t.Fatal(err)
	}
	return errors.Join(committer.Commit(t.Context(), held), committer.Close())
}

func TestRecordTypeChangesWhileRecordsAreInTheLog(t *testing.T) {
	ctx := &connectortest.Context{Ctx: t.Context()}
	w, err := New(codec.Int32(), newDatabase[int32]().open).OpenWriter(ctx)
	if err != nil {
		t.Fatal(err)
	}
	if err := w.Write([]int32{-7}, []int64{0}); err != nil {
		t.Fatal(err)
	}
	held, err := w.PreCommit(1)
	if err != nil {
		t.Fatal(err)
	}
	wantFatal(t, commitWith(t, New(codec.String(), newDatabase[string]().open), ctx, held), "int32", "previous version of the job")
	wider := newDatabase[int64]()
	if err := commitWith(t, New(codec.Int64(), wider.open), ctx, held); err != nil || !slices.Equal(wider.rows, []int64{-7}) {
		t.Errorf("got %v, %v", wider.rows, err)
	}
}

func TestSubtasksWithDifferentFormats(t *testing.T) {
	ctx := &connectortest.Context{Ctx: t.Context()}
	narrow, err1 := New(codec.Int32(), newDatabase[int32]().open).OpenWriter(ctx)
	db := newDatabase[int64]()
	sink := New(codec.Int64(), db.open)
	wide, err2 := sink.OpenWriter(&connectortest.Context{Ctx: t.Context(), SubtaskIndex: 1, Storage: ctx.Storage})
	if err := errors.Join(err1, err2, narrow.Write([]int32{1}, []int64{0}), wide.Write([]int64{2}, []int64{0})); err != nil {
		t.Fatal(err)
	}
	first, err1 := narrow.PreCommit(1)
	second, err2 := wide.PreCommit(1)
	if err := errors.Join(err1, err2, commitWith(t, sink, ctx, append(first, second...))); err != nil || !slices.Equal(db.rows, []int64{1, 2}) {
		t.Errorf("got %v, %v", db.rows, err)
	}
}

func TestInvalidOptions(t *testing.T) {
	open := newDatabase[int]().open
	for says, sink := range map[string]*Sink[int]{
		"MaxBacklog":    New(codec.Int(), open, MaxBacklog(0)),
		"MaxBatchBytes": New(codec.Int(), open, MaxBatchBytes(-1)),
		"SegmentBytes":  New(codec.Int(), open, SegmentBytes(0)),
		"codec":         New(nil, open),
		"function":      Idempotent(codec.Int(), nil),
	} {
		_, err := sink.NewCommitter(new(connectortest.Context))
		wantFatal(t, err, says)
		_, err = sink.NewWriter(new(connectortest.Context))
		wantFatal(t, err, says)
	}
}
