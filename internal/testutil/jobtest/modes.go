package jobtest

import (
	"fmt"
	"slices"
	"testing"

	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/stream"
)

// SameInBatch runs a job in streaming mode and in batch mode. Both must produce the same non-empty
// results, in any order.
func SameInBatch[T any](t *testing.T, build func(*stream.Job) stream.Stream[T]) {
	t.Helper()
	results := func(m stream.RuntimeMode) (texts []string) {
		out := collect.New[T]()
		o := local.Options{RuntimeMode: m}
		o.Checkpoint.Dir = t.TempDir()
		Run(t, o, func(j *stream.Job) { stream.To(build(j), "out", out) })
		for _, v := range out.Values() {
			texts = append(texts, fmt.Sprint(v))
		}
		slices.Sort(texts)
		return texts
	}
	streaming, batch := results(stream.Streaming), results(stream.Batch)
	if len(streaming) == 0 || !slices.Equal(streaming, batch) {
		t.Errorf("streaming gives %q, batch %q", streaming, batch)
	}
}
