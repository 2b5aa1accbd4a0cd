//go:build long

package operators

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/connector/kafka/kafkatest"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/stream"
)

// The sink is declared last, but encodes each record before the function gets it.
func TestFunctionBesideAKafkaSinkNeedsNoCopy(t *testing.T) {
	broker := kafkatest.Start(t)
	broker.CreateTopic("public", 1)
	originals := []*ticket{{0, map[string]int{}}, {1, map[string]int{}}}
	var copies atomic.Int64
	jobtest.Run(t, local.Options{Parallelism: 1}, func(j *stream.Job) {
		in := stream.FromSlice(j, "tickets", originals)
		annotated := stream.Map(in, func(v *ticket) int {
			if !slices.Contains(originals, v) {
				copies.Add(1)
			}
			return annotate(*v)
		})
		stream.To(annotated, "internal", connector.Discard[int]())
		stream.To(in, "public", kafka.Sink("public", codec.JSON[*ticket](), kafka.Brokers(broker.Addr())))
	})
	for _, r := range broker.Await("public", len(originals)) {
		if strings.Contains(r.Value, "changes") {
			t.Errorf("the record %s has the note of the other branch", r.Value)
		}
	}
	if n := copies.Load(); n > 0 {
		t.Errorf("the function has got %d copies", n)
	}
}
