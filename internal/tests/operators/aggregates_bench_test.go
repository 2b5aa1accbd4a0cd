//go:build long

package operators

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
	for name, pipeline := range map[string]func(recs) recs{
		"Reduce":      func(in recs) recs { return highest(in) },
		"Dedupe":      func(in recs) recs { return stream.Dedupe(byKey(in), "dedupe", time.Hour) },
		"PartitionBy": byAmount,
		"RunningTop": func(in recs) recs {
			return stream.RunningTop(byKey(in), "top", 3, rec.score, func(_ string, top []rec) rec { return top[0] })
		},
	} {
		b.Run(name, func(b *testing.B) {
			r, in := rand.New(rand.NewPCG(1, 1)), make([]rec, b.N)
			for i := range in {
				in[i] = rec{Key: keys[r.IntN(len(keys))], N: r.Int64N(1e6), Text: "a note that is too long to be stored inline", At: int64(i)}
			}
			b.ResetTimer()
			jobtest.Run(b, local.Options{}, func(j *stream.Job) {
				stream.To(stream.Filter(pipeline(stream.FromSlice(j, "in", in)), func(rec) bool { return false }), "out", collect.New[rec]())
			})
		})
	}
}
