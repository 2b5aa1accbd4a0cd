//go:build long

package jetstream

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"testing"

	natsjs "github.com/nats-io/nats.go/jetstream"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/writeahead"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/natstest"
)

var (
	sinkKey        = writeahead.Key{Lineage: "lineage", Operator: "out"}
	closingSubject = "s._weir." + markerID(sinkKey)
	openingSubject = closingSubject + "-open"
)

// newFullFixture takes most of a server's storage with another stream, and returns more values than it has room for.
func newFullFixture(t *testing.T) (f *fixture, values []string) {
	f = newFixture(t, "jetstream { max_file_store: 1MB }")
	f.Create(natsjs.StreamConfig{Name: "FILLER", Subjects: []string{"filler"}})
	f.Put("filler", strings.Repeat("x", 900<<10))
	for _, n := range numbers(0, 400) {
		values = append(values, n+strings.Repeat(" ", 1000))
	}
	return f, values
}

// fill lets a commit store a part of its n records, and then makes room.
func (f *fixture) fill(j *sinkJob, committables []writeahead.Committable, n int) {
	f.interruptCommit(j, committables, 100)
	expect.NoError(f.t, j.committer.Close())
	expect.NoError(f.t, f.DeleteStream(f.t.Context(), "FILLER"))
	if stored := len(f.Values("S", "s.out")); stored >= n {
		f.t.Fatalf("the server has stored %d records, so its storage was not full", stored)
	}
}

// fillStorage returns a job whose first checkpoint ends in a partial batch.
func fillStorage(t *testing.T, opts ...SinkOption) (f *fixture, j *sinkJob, values []string, committables []writeahead.Committable) {
	f, values = newFullFixture(t)
	j = f.startSink(opts...)
	committables = j.write(values...)
	f.fill(j, committables, len(values))
	return f, j, values, committables
}

func TestRealPartialBatchIsContinued(t *testing.T) {
	t.Parallel()
	for name, meanwhile := range map[string]func(*fixture){
		"nothing":           func(*fixture) {},
		"another publisher": func(f *fixture) { f.Put("s.other", numbers(0, 50)...) },
		"a restart":         func(f *fixture) { f.server.Kill(); f.server.Restart() },
	} {
		t.Run(name, func(t *testing.T) {
			f, j, values, committables := fillStorage(t)
			meanwhile(f)
			expect.NoError(t, j.start(committables...))
			expect.NoError(t, j.commit(j.write("next")))
			wantValues(t, f.Values("S", "s.out"), append(values, "next"))
		})
	}
}

func TestRealPartialBatchWithDeletedRecords(t *testing.T) {
	t.Parallel()
	f, j, values, committables := fillStorage(t)
	f.purge(natsjs.WithPurgeSubject("s.out"))
	wantFatal(t, j.start(committables...), "only a part of a batch", "delete the message 2 ")
	expect.NoError(t, f.stream.DeleteMsg(t.Context(), 2))
	expect.NoError(t, j.start(committables...))
	wantValues(t, f.Values("S", "s.out"), values)
}

// The deleted markers may have hidden a gap as well, so the error must offer the remedy that loses nothing.
func TestRealUnconfirmedBatchesWithDeletedOpeningMarkers(t *testing.T) {
	t.Parallel()
	f, j, _, committables := fillStorage(t, BatchSize(50))
	f.purge(natsjs.WithPurgeSubject(openingSubject))
	wantFatal(t, j.start(committables...), "unknown whether that batch was complete", "publish the whole checkpoint again")
}

func TestRealPartialBatchWithADeletedOpeningMarker(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ earlier, expired, alone, refused bool }{
		"the first batch":                    {},
		"a later batch":                      {earlier: true, refused: true},
		"after the anchor has expired":       {earlier: true, expired: true},
		"the earlier opening marker remains": {earlier: true, alone: true},
	} {
		t.Run(name, func(t *testing.T) {
			f, values := newFullFixture(t)
			j := f.startSink()
			if c.earlier {
				expect.NoError(t, j.commit(j.write("earlier")))
			}
			committables := j.write(values...)
			f.fill(j, committables, len(values))
			if c.expired {
				f.purge(natsjs.WithPurgeSequence(2))
			}
			if c.alone {
				opening, err := f.stream.GetLastMsgForSubject(t.Context(), openingSubject)
				expect.NoError(t, err)
				expect.NoError(t, f.stream.DeleteMsg(t.Context(), opening.Sequence))
			} else {
				f.purge(natsjs.WithPurgeSubject(openingSubject))
			}
			stored := f.Values("S", "s.out")
			wantWarning := j.captureLog()
			err := j.start(committables...)
			if c.refused {
				f.publishAgain(j, err)
				err = j.start(committables...)
			}
			expect.NoError(t, err)
			wantValues(t, f.Values("S", "s.out"), append(stored, values...))
			wantWarning("may publish records again")
		})
	}
}

// captureLog returns a function that ends the last attempt, and checks the log of the attempts since this call.
func (j *sinkJob) captureLog() func(want ...string) {
	var log strings.Builder
	j.log = slog.New(slog.NewTextHandler(&log, nil))
	return func(want ...string) {
		j.t.Helper()
		expect.NoError(j.t, j.committer.Close())
		for _, part := range want {
			if !strings.Contains(log.String(), part) {
				j.t.Errorf("the log lacks %q:\n%s", part, &log)
			}
		}
	}
}

// publishAgain follows an error's remedy for publishing the whole checkpoint again.
func (f *fixture) publishAgain(j *sinkJob, err error) {
	f.t.Helper()
	wantFatal(f.t, err, "remove all messages on the subjects "+closingSubject+" and "+openingSubject)
	f.purge(natsjs.WithPurgeSubject(closingSubject))
	f.purge(natsjs.WithPurgeSubject(openingSubject))
	j.followRemedy(err)
}

func TestRealIntentsFollowTheReplicas(t *testing.T) {
	t.Parallel()
	f := newFixtureOn(t, natstest.Cluster(t)[0], 1)
	j := f.startSink()
	for _, replicas := range []int{1, 3, 1} {
		f.change(func(c *natsjs.StreamConfig) { c.Replicas = replicas })
		expect.NoError(t, j.commit(j.write("a")))
		announced := newIntents(j.storage, markerID(sinkKey), 0)
		expect.NoError(t, announced.load(t.Context()))
		if got := slices.Collect(maps.Values(announced.known)); len(got) == 0 || got[0].Replicated != (replicas > 1) {
			t.Errorf("with %d replicas, the intents are %+v", replicas, got)
		}
	}
}

// The stream has lost its replicas after the intent was written.
func TestRealPartialBatchAfterTheReplicasAreRemoved(t *testing.T) {
	t.Parallel()
	f, j, _, committables := fillStorage(t, BatchSize(50))
	announced := newIntents(j.storage, markerID(sinkKey), 0)
	expect.NoError(t, announced.load(t.Context()))
	for name, i := range announced.known {
		i.Replicated = true
		expect.NoError(t, j.storage.Put(t.Context(), name, func(w io.Writer) error { return json.NewEncoder(w).Encode(i) }))
	}
	f.purge(natsjs.WithPurgeSubject(openingSubject))
	wantFatal(t, j.start(committables...), "unknown whether that batch was complete")
}

func TestRealOnlyEarlierReplicasExcludeAPartialBatch(t *testing.T) {
	t.Parallel()
	for _, replicas := range []int{1, 3} {
		t.Run(fmt.Sprint(replicas), func(t *testing.T) {
			f := newFixtureOn(t, natstest.Cluster(t)[0], replicas)
			j, committables := f.publishUnconfirmedBatch()
			f.change(func(c *natsjs.StreamConfig) { c.Replicas = 3 })
			err := j.start(committables...)
			if replicas == 1 {
				wantFatal(t, err, "unknown whether that batch was complete")
			} else {
				expect.NoError(t, err)
				wantValues(t, f.Values("S", "s.out"), numbers(8, 30))
			}
		})
	}
}

// The replicas may have been removed and added again while the sink was publishing.
func TestRealPurgeOfOpeningMarkersWithReplicasWarns(t *testing.T) {
	t.Parallel()
	f := newFixtureOn(t, natstest.Cluster(t)[0], 3)
	j, committables := f.publishInPart()
	f.unlimit()
	f.Put("s.other", "from another publisher", "and another")
	f.purge(natsjs.WithPurgeSubject(openingSubject))
	wantWarning := j.captureLog()
	expect.NoError(t, j.start(committables...))
	wantValues(t, f.Values("S", "s.out"), numbers(0, 30))
	wantWarning("may publish records again", "records may be missing or repeated")
}

func TestRealRemedyForAStreamThatDeniesDeletions(t *testing.T) {
	t.Parallel()
	f, j, values, committables := fillStorage(t)
	f.change(func(c *natsjs.StreamConfig) { c.DenyDelete = true })
	f.purge(natsjs.WithPurgeSubject("s.out"))
	f.publishAgain(j, j.start(committables...))
	expect.NoError(t, j.start(committables...))
	wantValues(t, f.Values("S", "s.out"), values)
}

func TestRealRemedyForAStreamThatDeniesPurgesToo(t *testing.T) {
	t.Parallel()
	f, j, values, committables := fillStorage(t)
	f.purge(natsjs.WithPurgeSubject("s.out"))
	f.change(func(c *natsjs.StreamConfig) { c.DenyDelete, c.DenyPurge = true, true })
	err := j.start(committables...)
	wantFatal(t, err, "move the stream's subjects to a new stream", "keep it")
	f.change(func(c *natsjs.StreamConfig) { c.Subjects = []string{"unused"} })
	f.Create(natsjs.StreamConfig{Name: "NEW", Subjects: []string{"s.>"}, AllowAtomicPublish: true})
	j.sink = Sink("NEW", "s.out", codec.String(), URL(f.url))
	j.followRemedy(err)
	expect.NoError(t, j.start(committables...))
	wantValues(t, f.Values("NEW", "s.out"), values)
}

// publishUnconfirmedBatch deletes the beginning of a complete batch that the job has not confirmed, as the stream's limits may.
func (f *fixture) publishUnconfirmedBatch() (*sinkJob, []writeahead.Committable) {
	j, committables := f.publishInPart()
	f.unlimit()
	last, err := f.stream.GetLastMsgForSubject(f.t.Context(), closingSubject)
	expect.NoError(f.t, err)
	f.purge(natsjs.WithPurgeSequence(last.Sequence))
	return j, committables
}

func TestRealRemedyForAnUnconfirmedBatch(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	j, committables := f.publishUnconfirmedBatch()
	err := j.start(committables...)
	wantFatal(t, err, "unknown whether that batch was complete", "otherwise that may lose records")
	j.followRemedy(err)
	wantWarning := j.captureLog()
	expect.NoError(t, j.start(committables...))
	wantValues(t, f.Values("S", "s.out"), numbers(8, 30))
	wantWarning("records may be missing or repeated")
}

const smallAccount = "accounts { A { jetstream { max_file: 2MB }, users [{user: a, password: a}] } }\nno_auth_user: a"

// newFullAccount returns an account that has room for the small values and the markers, but not for all large values between them.
func newFullAccount(t *testing.T) (f *fixture, values []string) {
	f = newFixture(t, smallAccount)
	f.Put("s.filler", slices.Repeat([]string{strings.Repeat("x", 50_000)}, 37)...)
	values = numbers(0, 23)
	for i := 10; i < 13; i++ {
		values[i] += strings.Repeat(" ", 150_000)
	}
	return f, values
}

// fillAccount lets a commit store a part of its batch. NATS 2.12 completes the batch instead.
func fillAccount(t *testing.T) (f *fixture, j *sinkJob, values []string, committables []writeahead.Committable) {
	f, values = newFullAccount(t)
	if f.oldest() {
		t.Skip("NATS 2.12 leaves no partial batch here")
	}
	j = f.startSink()
	committables = j.write(values...)
	f.interruptCommit(j, committables, 1)
	expect.NoError(t, j.committer.Close())
	return f, j, values, committables
}

// NATS 2.12 leaves out the records for which the account has no room, and confirms the batch.
func TestOldestServerConfirmsABatchWithAGap(t *testing.T) {
	t.Parallel()
	for name, size := range map[string]int{"the last batch": 25, "an earlier batch": 20} {
		t.Run(name, func(t *testing.T) {
			f, values := newFullAccount(t)
			if !f.oldest() {
				t.Skip("the server is not NATS 2.12")
			}
			j := f.startSink(BatchSize(size))
			committables, last := j.write(values...), uint64(36+size)
			wantFatal(t, j.commit(committables), "lacks 2 records of an atomic batch", fmt.Sprint("delete the messages 39 to ", last))
			f.purge(natsjs.WithPurgeSubject("s.filler"))
			for sequence := uint64(39); sequence <= last; sequence++ {
				expect.NoError(t, f.stream.DeleteMsg(t.Context(), sequence))
			}
			expect.NoError(t, j.start(committables...))
			wantValues(t, f.Values("S", "s.out"), values)
		})
	}
}

// awaitTry calls commit on another goroutine, and returns when that has sent a marker.
func (f *fixture) awaitTry(commit func() error) <-chan error {
	tries, err := f.Conn().SubscribeSync("s._weir.*")
	expect.NoError(f.t, errors.Join(err, f.Conn().Flush()))
	ended := make(chan error, 1)
	go func() { ended <- commit() }()
	_, err = tries.NextMsgWithContext(deadline(f.t))
	expect.NoError(f.t, errors.Join(err, tries.Unsubscribe()))
	return ended
}

func TestRealGapAfterARestartOfAFullServer(t *testing.T) {
	t.Parallel()
	f, j, values, committables := fillAccount(t)
	// A second try records its intent, which must not count the records of the batch that the remedy deletes.
	ctx, cancel := context.WithCancel(t.Context())
	ended := f.awaitTry(func() error { return j.startIn(ctx, committables...) })
	cancel()
	expect.ErrorIs(t, <-ended, context.Canceled)
	expect.NoError(t, j.committer.Close())
	announced := newIntents(j.storage, markerID(sinkKey), 0)
	expect.NoError(t, announced.load(t.Context()))
	for name, i := range announced.known {
		if i.From != (place{}) {
			t.Errorf("the intent %s gives the anchor the place %+v", name, i.From)
		}
	}
	f.server.Kill()
	f.server.Restart()
	f.awaitValues(20)
	f.purge(natsjs.WithPurgeSubject("s.filler"))
	wantFatal(t, j.start(committables...), "lacks 2 records of an atomic batch", "delete the messages 39 to 61 ")
	expect.NoError(t, f.stream.DeleteMsg(t.Context(), 39)) // The stream's limits may do this too.
	wantFatal(t, j.start(committables...), "unknown whether that batch was complete")
	for sequence := uint64(40); sequence <= 61; sequence++ {
		expect.NoError(t, f.stream.DeleteMsg(t.Context(), sequence))
	}
	expect.NoError(t, j.start(committables...))
	wantValues(t, f.Values("S", "s.out"), values)
}

// The process has counted the partial batch before a purge of its records makes room.
func TestRealPurgeOfAFullAccount(t *testing.T) {
	t.Parallel()
	f, j, values, committables := fillAccount(t)
	stored := len(f.Values("S", "s.out"))
	ended := f.awaitTry(func() error { return j.start(committables...) })
	f.purge(natsjs.WithPurgeSubject("s.out"))
	f.purge(natsjs.WithPurgeSubject("s.filler"))
	expect.NoError(t, <-ended)
	wantValues(t, f.Values("S", "s.out"), values[stored:])
}

// countPartialBatch returns a publisher that has read the chain, as if it had sent the partial batch.
func (j *sinkJob) countPartialBatch() (*publisher, *chain) {
	p := newPublisher(j.ctx, &sinkConfig{clientConfig: j.sink.config.clientConfig})
	j.t.Cleanup(func() { _ = p.Close() })
	p.UseRecordedMarkers(func(context.Context, writeahead.Key) (writeahead.Marker, error) { return 0, nil })
	c := p.chain(sinkKey)
	expect.NoError(j.t, errors.Join(p.readChain(j.ctx.Ctx, c), c.intents.load(j.ctx.Ctx)))
	for name := range c.intents.known {
		c.intents.own[name] = true
	}
	return p, c
}

func TestRealCountOfAPartialBatchSurvivesAPurge(t *testing.T) {
	t.Parallel()
	for _, subject := range []string{"s.out", openingSubject} {
		f, j, _, _ := fillStorage(t)
		stored := int64(len(f.Values("S", "s.out")))
		p, c := j.countPartialBatch()
		f.purge(natsjs.WithPurgeSubject(subject))
		for range 2 {
			f.Put("s.other", "from another publisher")
			expect.NoError(t, p.readChain(j.ctx.Ctx, c))
			if c.place.Records != stored {
				t.Errorf("after a purge of %s, %d records count as published, want %d", subject, c.place.Records, stored)
			}
		}
	}
}

// A restart of the server extends the partial batch that the process has counted, and then its records are deleted.
func TestRealCountOfAPartialBatchExpires(t *testing.T) {
	t.Parallel()
	for _, purge := range [][]natsjs.StreamPurgeOpt{nil, {natsjs.WithPurgeSubject("s.out")}} {
		f, j, _, _ := fillAccount(t)
		p, c := j.countPartialBatch()
		f.Put("s.out", "a further record")
		f.purge(purge...)
		wantFatal(t, p.readChain(j.ctx.Ctx, c), "unknown which of its records")
	}
}
