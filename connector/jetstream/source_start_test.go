//go:build long

package jetstream

import (
	"context"
	"testing"

	natsjs "github.com/nats-io/nats.go/jetstream"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/internal/jobcontext"
	"github.com/weirstream/weir/internal/testutil/expect"
)

func TestRealStartIsResolvedOnce(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.Put("s.a", "old")
	source, checkpoints := f.source(StartAt(Latest())), 0
	ctx, logger, log := monitored(t)
	ctx = jobcontext.With(ctx, func(v *jobcontext.Values) {
		v.Resolved = jobcontext.NewResolvedStarts()
		v.CheckpointStart = func() { checkpoints++ }
	})
	attempt := func(ctx context.Context, want ...string) {
		t.Helper()
		run, err := connectortest.StartSource(source, 1, nil, &connectortest.Context{Ctx: ctx, Log: logger})
		expect.NoError(t, err)
		defer run.Close()
		awaitCaughtUp(t, run, source)
		wantValues(t, run.Values(), want)
	}
	attempt(ctx)
	if checkpoints != 1 {
		t.Errorf("the source has requested %d checkpoints, want 1", checkpoints)
	}
	f.Put("s.a", "1", "2")
	attempt(ctx, "1", "2")
	attempt(deadline(t))
	f.purge(natsjs.WithPurgeKeep(1))
	attempt(ctx, "2")
	log.await(t, "has deleted the messages at which the job started")
}

// startWith starts a source in a job with the given values, and runs it until it has read everything.
func startWith(
	t *testing.T, s *StreamSource[string], from *connectortest.SourceSnapshot, job jobcontext.SourceStart,
) (*sourceRun, lines) {
	t.Helper()
	ctx, logger, log := monitored(t)
	job.CheckpointStart = func() {}
	ctx = jobcontext.With(ctx, func(v *jobcontext.Values) { v.SourceStart = job })
	run, err := connectortest.StartSource(s, 1, from, &connectortest.Context{Ctx: ctx, Log: logger})
	expect.NoError(t, err)
	t.Cleanup(func() { _ = run.Close() })
	awaitCaughtUp(t, run, s)
	return run, log
}

func TestRealRestartAtLatestWarnsThatItRepeatsItsInput(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	source := f.source(StartAt(Latest()))
	job := jobcontext.SourceStart{Resolved: jobcontext.NewResolvedStarts(), OnRestart: jobcontext.KeepStartOrCommitted}
	run, log := startWith(t, source, nil, job)
	f.Put("s.a", "1")
	expect.NoError(t, run.FailReader(0))
	log.await(t, jobcontext.RepeatedInputWarning)
	run, log = startWith(t, source, nil, job)
	log.await(t, jobcontext.RepeatedInputWarning)
	wantValues(t, run.Values(), []string{"1"})
}

func TestRealCorrectedSourceAppliesItsStartAfterOnlyAnEarlyCheckpoint(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.Create(natsjs.StreamConfig{Name: "T", Subjects: []string{"t.>"}})
	f.Put("s.right", "old")
	onlyEarly, latest := jobcontext.SourceStart{NoProgress: true}, StartAt(Latest())
	snapshotOf := func(s *StreamSource[string], from *connectortest.SourceSnapshot) *connectortest.SourceSnapshot {
		run, _ := startWith(t, s, from, onlyEarly)
		wantValues(t, run.Values(), nil)
		snapshot, err := run.Snapshot(1)
		expect.NoError(t, err)
		return snapshot
	}
	wantRead := func(s *StreamSource[string], from *connectortest.SourceSnapshot, job jobcontext.SourceStart, v string) {
		t.Helper()
		run, _ := startWith(t, s, from, job)
		wantValues(t, run.Values(), []string{v})
	}
	right := f.source(latest, Subjects("s.right"))
	wrongFilter := snapshotOf(f.source(latest, Subjects("s.wrong")), nil)
	wantRead(right, wrongFilter, jobcontext.SourceStart{}, "old")
	wantRead(f.source(latest, Subjects("s.right", "s.wrong")), wrongFilter, onlyEarly, "old")

	wrongStream := snapshotOf(Source("T", codec.String(), URL(f.url), latest), nil)
	unfiltered := snapshotOf(f.source(latest), nil)
	corrected := []*connectortest.SourceSnapshot{
		snapshotOf(right, wrongFilter), snapshotOf(right, wrongStream), snapshotOf(right, unfiltered),
	}
	f.Put("s.right", "new")
	for _, from := range corrected {
		wantRead(right, from, onlyEarly, "new")
	}
}
