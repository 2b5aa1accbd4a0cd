//go:build long

package jetstream

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	natsjs "github.com/nats-io/nats.go/jetstream"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/connector/writeahead"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/jobcontext"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/natstest"
	"github.com/weirstream/weir/storage"
)

// sinkJob drives a sink as the attempts of one job do.
type sinkJob struct {
	t          *testing.T
	sink       *StreamSink[string]
	storage    storage.Blobs
	badRecords *jobcontext.BadRecords
	log        *slog.Logger
	checkpoint int64
	ctx        *connectortest.Context
	committer  connector.Committer[writeahead.Committable]
	writer     connector.Writer[string, writeahead.Committable]
}

func newSinkJob(t *testing.T, sink *StreamSink[string]) *sinkJob {
	return &sinkJob{t: t, sink: sink, storage: connectortest.NewStorage(), ctx: &connectortest.Context{}}
}

func (f *fixture) startSink(opts ...SinkOption) *sinkJob {
	j := newSinkJob(f.t, Sink("S", "s.out", codec.String(), append([]SinkOption{URL(f.url)}, opts...)...))
	expect.NoError(f.t, j.start())
	return j
}

// start begins an attempt, which first commits the restored committables.
func (j *sinkJob) start(restored ...writeahead.Committable) error {
	return j.startIn(deadline(j.t), restored...)
}

func (j *sinkJob) startIn(ctx context.Context, restored ...writeahead.Committable) error {
	if j.badRecords != nil {
		ctx = jobcontext.With(ctx, func(v *jobcontext.Values) { v.BadRecords = j.badRecords })
	}
	j.ctx = &connectortest.Context{Ctx: ctx, Log: j.log, LineageID: "lineage", OperatorID: "out", AttemptNumber: j.ctx.AttemptNumber + 1, Storage: j.storage, FirstCheckpointID: j.checkpoint + 1}
	committer, err := j.sink.NewCommitter(j.ctx)
	if err != nil {
		return err
	}
	j.committer = committer
	j.t.Cleanup(func() { _ = committer.Close() })
	if err := j.commit(restored); err != nil {
		return err
	}
	if err := committer.Sweep(ctx, func() error { return nil }); err != nil {
		return err
	}
	writer, err := j.sink.NewWriter(j.ctx)
	j.writer = writer
	if err == nil {
		j.t.Cleanup(func() { _ = writer.Close() })
	}
	return err
}

// write writes the records of one checkpoint.
func (j *sinkJob) write(values ...string) []writeahead.Committable {
	j.t.Helper()
	expect.NoError(j.t, j.writer.Write(values, make([]int64, len(values))))
	expect.NoError(j.t, j.writer.Flush(j.ctx.Ctx))
	j.checkpoint++
	committables, err := j.writer.PreCommit(j.checkpoint)
	expect.NoError(j.t, err)
	return committables
}

func (j *sinkJob) commit(committables []writeahead.Committable) error {
	return j.committer.Commit(j.ctx.Ctx, committables)
}

// followRemedy deletes the directory that an error names.
func (j *sinkJob) followRemedy(err error) {
	j.t.Helper()
	dir := newIntents(j.storage, markerID(sinkKey), 0)
	wantFatal(j.t, err, "delete the directory "+dir.location())
	expect.NoError(j.t, j.storage.List(j.t.Context(), dir.dir, func(name string, _ int64) error { return j.storage.Delete(j.t.Context(), name) }))
}

// publishInPart ends an attempt after the stream has become full in the middle of a checkpoint of 30 records.
func (f *fixture) publishInPart(opts ...SinkOption) (*sinkJob, []writeahead.Committable) {
	f.change(func(c *natsjs.StreamConfig) { c.MaxMsgs, c.Discard = 14, natsjs.DiscardNew })
	connections := make(chan *nats.Conn, 100)
	j := f.startSink(append(opts, BatchSize(6), Client(nats.ConnectHandler(func(nc *nats.Conn) { connections <- nc })))...)
	committables := j.write(numbers(0, 30)...)
	f.interruptCommit(j, committables, 8)
	// A batch that is still on its way would be stored once the test makes room. The stream answers the messages of
	// a connection in order, so it has refused that batch when it refuses this message.
	refused := &nats.Msg{Subject: "s.other", Header: nats.Header{natsjs.ExpectedLastSeqHeader: {"1000"}}}
	for len(connections) > 0 {
		if nc := <-connections; !nc.IsClosed() {
			_, err := nc.RequestMsgWithContext(deadline(f.t), refused)
			expect.NoError(f.t, err)
		}
	}
	expect.NoError(f.t, j.committer.Close())
	return j, committables
}

// interruptCommit cancels a commit that cannot finish, once the stream has n records.
func (f *fixture) interruptCommit(j *sinkJob, committables []writeahead.Committable, n int) {
	ctx, cancel := context.WithCancel(j.ctx.Ctx)
	ended := make(chan error)
	go func() { ended <- j.committer.Commit(ctx, committables) }()
	f.awaitValues(n)
	_, err := f.stream.GetLastMsgForSubject(ctx, "s.out") // It waits while the server is storing a batch.
	expect.NoError(f.t, err)
	cancel()
	expect.ErrorIs(f.t, <-ended, context.Canceled)
}

func (f *fixture) unlimit() { f.change(func(c *natsjs.StreamConfig) { c.MaxMsgs = -1 }) }

func (f *fixture) awaitValues(n int) {
	natstest.Await(f.t, func(ctx context.Context) error {
		info, err := f.stream.Info(ctx, natsjs.WithSubjectFilter("s.out"))
		if err != nil {
			return err
		}
		if got := int(info.State.Subjects["s.out"]); got < n {
			return fmt.Errorf("the stream has %d of %d records", got, n)
		}
		return nil
	})
}

func TestRealCheckpointContinuesAfterItsLastBatch(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	j, committables := f.publishInPart(LogOptions(writeahead.SegmentBytes(50)))
	f.unlimit()
	// The first batches of the next attempt are smaller than the published part.
	j.sink = Sink("S", "s.out", codec.String(), URL(f.url), LogOptions(writeahead.MaxBatchBytes(1)))
	expect.NoError(t, j.start(committables...))
	wantValues(t, f.Values("S", "s.out"), numbers(0, 30))
	got, err := readAll(t, f.source(Until(Latest())), nil)
	expect.NoError(t, err)
	wantValues(t, got, numbers(0, 30))
}

func TestRealAbandonedCheckpointHidesNoLaterRecords(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	j, _ := f.publishInPart()
	f.unlimit()
	expect.NoError(t, j.start())
	expect.NoError(t, j.commit(j.write("a", "b")))
	got := f.Values("S", "s.out")
	wantValues(t, got, append(numbers(0, len(got)-2), "a", "b"))
}

func TestRealDeletedMarker(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	j := f.startSink()
	expect.NoError(t, j.commit(j.write("1")))
	f.purge()
	second := j.write("2")
	expect.NoError(t, j.commit(second))
	wantValues(t, f.Values("S", "s.out"), []string{"2"})
	f.purge()
	expect.NoError(t, j.start(second...))
	expect.NoError(t, j.start(j.write("3")...))
	wantValues(t, f.Values("S", "s.out"), []string{"3"})
}

func TestRealExpiredMarker(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.change(func(c *natsjs.StreamConfig) { c.AllowMsgTTL, c.SubjectDeleteMarkerTTL = true, time.Hour })
	j := f.startSink()
	first := j.write("1")
	expect.NoError(t, j.commit(first))
	f.change(func(c *natsjs.StreamConfig) { c.MaxAge = time.Second })
	natstest.Await(t, func(ctx context.Context) error {
		if m, err := f.stream.GetLastMsgForSubject(ctx, "s._weir.*"); err != nil || !replacesMarker(m.Subject, m.Header) {
			return errors.New("the server has not replaced the marker")
		}
		return nil
	})
	f.change(func(c *natsjs.StreamConfig) { c.MaxAge = 0 })
	expect.NoError(t, j.start(first...))
	expect.NoError(t, j.commit(j.write("2")))
	got, err := readAll(t, f.source(Until(Latest())), nil)
	expect.NoError(t, err)
	wantValues(t, got, []string{"2"})

	// The server has also replaced the record, which only a function can recognize.
	got, err = readAll(t, SourceFunc("S", func(m *Message, emit func(string, int64)) error {
		emit(m.Header.Get(natsjs.MarkerReasonHeader)+string(m.Data), 0)
		return nil
	}, URL(f.url), Until(Latest())), nil)
	expect.NoError(t, err)
	wantValues(t, got, []string{"MaxAge", "2"})
}

// A purge makes room in a full stream, and deletes the marker in the middle of a checkpoint.
func TestRealPurgeOfAFullStream(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.change(func(c *natsjs.StreamConfig) { c.MaxMsgs, c.Discard = 14, natsjs.DiscardNew })
	j := f.startSink(BatchSize(6))
	committables, ended := j.write(numbers(0, 14)...), make(chan error)
	go func() { ended <- j.commit(committables) }()
	f.awaitValues(8)
	f.purge()
	expect.NoError(t, <-ended)
	wantValues(t, f.Values("S", "s.out"), numbers(8, 14))
}

func TestRealDeletedMarkerOfAPartialCheckpoint(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	j, committables := f.publishInPart()
	f.unlimit()
	f.purge()
	wantFatal(t, j.start(committables...), "has deleted the sink's marker")
	err := j.start(committables...) // The anchor of the first try proves nothing.
	wantValues(t, f.Values("S", "s.out"), nil)
	j.followRemedy(err)
	expect.NoError(t, j.start(committables...))
	wantValues(t, f.Values("S", "s.out"), numbers(0, 30))
}

func TestRealStartAtADeletedSequence(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.Put("s.in", numbers(0, 5)...)
	f.purge()
	_, err := readAll(t, f.source(StartAt(Sequence(3)), Until(Latest())), nil)
	wantFatal(t, err, "before sequence 6; correct jetstream.StartAt")
}

func TestRealSinkNoticesALostStream(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	j := f.startSink()
	expect.NoError(t, j.commit(j.write("1")))
	f.recreate()
	second := j.write("2")
	wantFatal(t, j.commit(second), "created again")
	j.followRemedy(j.start(second...))
	expect.NoError(t, j.start(second...))
	wantValues(t, f.Values("S", "s.out"), []string{"2"})

	restore := f.backUp()
	expect.NoError(t, j.commit(j.write("3")))
	restore()
	wantFatal(t, j.start(), "has gone backwards")
}

func TestRealServerLimitsTheBatchSize(t *testing.T) {
	t.Parallel()
	f := newFixture(t, "jetstream { limits { batch { max_msgs: 100 } } }")
	j := f.startSink()
	expect.NoError(t, j.commit(j.write(numbers(0, 2500)...)))
	wantValues(t, f.Values("S", "s.out"), numbers(0, 2500))
	if markers := len(f.Read("S", "s._weir.*")); markers < 50 {
		t.Errorf("%d batches, so the server has not applied its limit", markers)
	}
}

func TestRealMarkersPreferTheirOwnSubject(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.change(func(c *natsjs.StreamConfig) { c.Subjects = []string{"s.>", "_weir.S.*"} })
	j := f.startSink()
	expect.NoError(t, j.commit(j.write("1", "2")))
	wantValues(t, f.Values("S", "s.>"), []string{"1", "2"})
}

func TestRealSinkRefusals(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for want, change := range map[string]func(*natsjs.StreamConfig){
		"allow_atomic":              func(c *natsjs.StreamConfig) { c.AllowAtomicPublish = false },
		"limits retention":          func(c *natsjs.StreamConfig) { c.Retention = natsjs.InterestPolicy },
		"is not among its subjects": func(c *natsjs.StreamConfig) { c.Subjects = []string{"t.>"} },
		"add the subject _weir.S.*": func(c *natsjs.StreamConfig) { c.Subjects = []string{"s.out"} },
		"no room":                   func(c *natsjs.StreamConfig) { c.MaxMsgSize = 100 },
	} {
		config := f.config
		change(&config)
		expect.NoError(t, f.DeleteStream(t.Context(), "S"))
		f.Create(config)
		wantFatal(t, newSinkJob(t, Sink("S", "s.out", codec.String(), URL(f.url))).start(), want)
	}
	wantFatal(t, newSinkJob(t, Sink("S", "s.*", codec.String(), URL(f.url))).start(), "without wildcards")
}

func TestRealUnwritableRecords(t *testing.T) {
	t.Parallel()
	f := newFixture(t, "max_payload: 4096")
	bad := map[string]func(*Message){
		"has a wildcard":         func(m *Message) { m.Subject = "s.*" },
		"not among the subjects": func(m *Message) { m.Subject = "t.a" },
		"max_payload":            func(m *Message) { m.Data = make([]byte, 4096-batchHeaderBytes+1) },
		"is reserved":            func(m *Message) { m.Header = nats.Header{markerHeader: {"1"}} },
		"invalid name":           func(m *Message) { m.Header = nats.Header{"a b": {"1"}} },
		"line break":             func(m *Message) { m.Header = nats.Header{"a": {"1\r\n"}} },
	}
	encode := func(v string, m *Message) error {
		m.Data = []byte(v)
		if bad[v] != nil {
			bad[v](m)
		} else if len(v) == 1 {
			m.Subject, m.Header = "s."+v, nats.Header{"Trace": {v, "x"}}
		}
		return nil
	}
	var aside []string
	strict, skipping := newSinkJob(t, SinkFunc("S", "s.out", encode, URL(f.url))), newSinkJob(t, SinkFunc("S", "s.out", encode, URL(f.url), SkipUnwritable()))
	diverting := newSinkJob(t, strict.sink)
	diverting.badRecords = setAsideInto(&aside)
	expect.NoError(t, errors.Join(strict.start(), skipping.start(), diverting.start()))
	largest := strings.Repeat("x", 4096-batchHeaderBytes)
	values := []string{"a", largest}
	for v := range bad {
		wantFatal(t, strict.writer.Write([]string{v}, []int64{0}), v, "jetstream.SkipUnwritable")
		values = append(values, v)
	}
	diverting.write(values...)
	committables := skipping.write(append(values, "b")...)
	// The subject s.b leaves the stream after the record is in the log.
	f.change(func(c *natsjs.StreamConfig) { c.Subjects = []string{"s.a", "s.out", "s._weir.*"} })
	expect.NoError(t, skipping.commit(committables))
	if skipped := skipping.ctx.Counter(connector.SkippedCounter); len(aside) != len(bad) || int(skipped) != len(bad)+1 {
		t.Errorf("%d records are set aside and %d are skipped, want %d and one more", len(aside), skipped, len(bad))
	}
	got, err := readAll(t, SourceFunc("S", func(m *Message, emit func(string, int64)) error {
		emit(fmt.Sprint(m.Subject, m.Header, len(m.Data)), 0)
		return nil
	}, URL(f.url), Until(Latest())), nil)
	expect.NoError(t, err)
	wantValues(t, got, []string{"s.amap[Trace:[a x]] 1", fmt.Sprint("s.outmap[] ", len(largest))})
}

func TestRealForwardedHeaders(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	header := nats.Header{natsjs.MsgIDHeader: {"1"}, natsjs.ExpectedStreamHeader: {"IN"}, "Trace": {"7"}}
	j := newSinkJob(t, SinkFunc("S", "s.out", func(v string, m *Message) error {
		m.Data, m.Header = []byte(v), header
		return nil
	}, URL(f.url)))
	log := make(lines, 100)
	ctx := health.NewContext(deadline(t), health.NewMonitor(slog.New(slog.NewTextHandler(log, nil))))
	expect.NoError(t, j.startIn(ctx))
	expect.NoError(t, j.commit(j.write("a", "b")))
	log.await(t, `level=INFO msg="the JetStream sink leaves out the headers`)
	wantNext(t, SourceFunc("S", func(m *Message, emit func(string, int64)) error {
		emit(fmt.Sprint(string(m.Data), m.Header), 0)
		return nil
	}, URL(f.url)), nil, "amap[Trace:[7]]", "bmap[Trace:[7]]")
	if len(header) != 3 {
		t.Errorf("the sink has changed the record's headers to %v", header)
	}
}

// The sink warns of republish. The remedy is also the manual's way to fill a work queue.
func TestRealOutputIsCopiedBySources(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.change(func(c *natsjs.StreamConfig) { c.RePublish = &natsjs.RePublish{Source: "s.>", Destination: "copy.>"} })
	j := newSinkJob(t, Sink("S", "s.out", codec.String(), URL(f.url)))
	ctx, _, log := monitored(t)
	expect.NoError(t, j.startIn(ctx))
	log.await(t, "list S among the sources")
	expect.NoError(t, j.commit(j.write("a", "b")))
	queue := f.Create(natsjs.StreamConfig{Name: "Q", Retention: natsjs.WorkQueuePolicy, Sources: []*natsjs.StreamSource{{Name: "S", FilterSubject: "s.out"}}})
	for i, want := range []string{"a", "b"} {
		natstest.Await(t, func(ctx context.Context) error {
			m, err := queue.GetMsg(ctx, uint64(i+1))
			if err == nil && string(m.Data) != want {
				t.Errorf("the queue has %q, want %q", m.Data, want)
			}
			return err
		})
	}
}
