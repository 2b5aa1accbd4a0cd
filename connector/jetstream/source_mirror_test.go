//go:build long

package jetstream

import (
	"context"
	"testing"

	natsjs "github.com/nats-io/nats.go/jetstream"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/natstest"
)

func TestRealMirrorWithAFilter(t *testing.T) {
	eachFilter(t, func(t *testing.T, f *fixture, subjects SourceOption) {
		mirror := f.Create(natsjs.StreamConfig{Name: "M", Mirror: &natsjs.StreamSource{Name: "S", FilterSubject: "s.a.1"}})
		var last uint64
		putAfterAGap := func(value string) {
			f.Put("s.other", "x", "y")
			f.Put("s.a.1", value)
			last += 3
			natstest.Await(t, func(ctx context.Context) error { _, err := mirror.GetMsg(ctx, last); return err })
		}
		source := Source("M", codec.String(), URL(f.url), subjects)
		run, log := startWithLog(t, source, nil)
		awaitCaughtUp(t, run, source)
		putAfterAGap("1")
		putAfterAGap("2")
		expect.NoError(t, run.Count(deadline(t), 2))
		log.await(t, "mirror with a filter")

		// The mirror loses only messages that the source has read.
		awaitCaughtUp(t, run, source)
		expect.NoError(t, mirror.Purge(t.Context()))
		putAfterAGap("3")
		expect.NoError(t, run.Count(deadline(t), 3))
		wantValues(t, run.Values(), numbers(1, 4))
		snapshot, err := run.Snapshot(1)
		expect.NoError(t, err)
		putAfterAGap("4")
		putAfterAGap("5")
		wantNext(t, source, snapshot, "4", "5")

		expect.NoError(t, mirror.Purge(t.Context(), natsjs.WithPurgeKeep(1)))
		_, err = readAll(t, source, snapshot)
		wantFatal(t, err, "has deleted", "the mirror's filter")
	})
}
