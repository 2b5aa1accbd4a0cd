package main

import (
	"testing"

	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

// ownDedupe is the function that earlier releases of this job had in place of stream.Dedupe.
type ownDedupe struct{ seen state.Value[bool] }

func (d *ownDedupe) Process(_ *stream.Ctx[string, click], _ click) error { return d.seen.Set(true) }

func TestDedupeRestoresTheRequestsOfEarlierReleases(t *testing.T) {
	before := streamtest.New(t, func(in stream.Stream[click]) stream.Stream[click] {
		return stream.Process(stream.KeyBy(in, click.RequestID), "dedupe", func(r *state.Registry) *ownDedupe {
			return &ownDedupe{state.ValueIn[bool](r, "seen", state.TTL(dedupeTTL))}
		})
	})
	before.Push(click{ID: "a"})
	h := streamtest.New(t, func(in stream.Stream[click]) stream.Stream[click] {
		return stream.Dedupe(stream.KeyBy(in, click.RequestID), "dedupe", dedupeTTL)
	}).Restore(before.Snapshot())
	h.Push(click{ID: "a"}, click{ID: "b"})
	h.Expect(click{ID: "b"})
}
