package operators

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

func inEventTime(in recs, ttl time.Duration, opts ...stream.Option) recs {
	return stream.Dedupe(byKey(in), "in-event-time", ttl, append(opts, stream.DedupeInEventTime())...)
}

// A restore with a higher lateness must not admit the copy of a forgotten record.
func TestDedupeWithChangingLatenessAgainstModel(t *testing.T) {
	onBothBackends(t, compareWithDedupeModel)
}

func compareWithDedupeModel(t *testing.T, backend stream.StateBackend) {
	const ttl = 10
	rng := rand.New(rand.NewPCG(1, 32))
	var passed []rec
	var wm int64
	lateThrough, opts := int64(math.MinInt64), []streamtest.Option{}
	isRemembered := func(v rec) bool { return v.At+ttl-1 > lateThrough }
	restores := 30
	if backend == stream.LSM {
		restores = 6 // Each restore opens a database.
	}
	for range restores {
		lateness := rng.Int64N(4) * 10
		h := streamtest.New(t, func(in recs) recs {
			return inEventTime(in, ttl*time.Millisecond, stream.AllowedLateness(time.Duration(lateness)*time.Millisecond))
		}, append(opts, streamtest.Backend(backend), streamtest.Timestamps(rec.time), streamtest.Parallelism(1+rng.IntN(3)))...)
		for range 30 {
			v, before := rec{Key: fmt.Sprint(rng.IntN(4)), At: wm + 10 - rng.Int64N(50)}, len(passed)
			isOriginal := func(p rec) bool { return p.Key == v.Key && max(p.At-v.At, v.At-p.At) < ttl && isRemembered(p) }
			if isRemembered(v) && !slices.ContainsFunc(passed, isOriginal) {
				passed = append(passed, v)
			}
			h.Push(v)
			h.Expect(passed[before:]...)
			wm++
			h.Watermark(time.UnixMilli(wm))
			lateThrough = max(lateThrough, wm-lateness)
		}
		opts = []streamtest.Option{streamtest.From(h.Snapshot())}
		h.Close()
	}
}
