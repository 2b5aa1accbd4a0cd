//go:build long

package jetstream

import (
	"context"
	"testing"

	natsjs "github.com/nats-io/nats.go/jetstream"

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

func TestRealRereadingWithoutCheckpointsWarns(t *testing.T) {
	t.Parallel()
	ctx, logger, log := monitored(t)
	ctx = jobcontext.With(ctx, func(v *jobcontext.Values) { v.Forgetful = true })
	run, err := connectortest.StartSource(newFixture(t).source(), 1, nil, &connectortest.Context{Ctx: ctx, Log: logger})
	expect.NoError(t, err)
	defer run.Close()
	log.await(t, "reads all messages again at each start")
}
