//go:build long

package aggregates

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/stream"
)

// BenchmarkOperators runs a job in which an operation is one record.
func BenchmarkOperators(b *testing.B) {
	keys := make([]string, 10_000)
	for i := range keys {
		keys[i] = fmt.Sprint("key-", i)
	}
	for name, pipeline := range map[string]func(bids) bids{
		"Reduce":      func(in bids) bids { return highest(in) },
		"Dedupe":      func(in bids) bids { return stream.Dedupe(byKey(in), "dedupe", time.Hour) },
		"PartitionBy": byAmount,
		"RunningTop": func(in bids) bids {
			return stream.RunningTop(byKey(in), "top", 3, bid.score, func(_ string, top []bid) bid { return top[0] })
		},
	} {
		b.Run(name, func(b *testing.B) {
			r, in := rand.New(rand.NewPCG(1, 1)), make([]bid, b.N)
			for i := range in {
				in[i] = bid{keys[r.IntN(len(keys))], r.Int64N(1e6), "a note that is too long to be stored inline", int64(i)}
			}
			b.ResetTimer()
			jobtest.Run(b, local.Options{}, func(j *stream.Job) {
				stream.To(stream.Filter(pipeline(stream.FromSlice(j, "in", in)), func(bid) bool { return false }), "out", collect.New[bid]())
			})
		})
	}
}
