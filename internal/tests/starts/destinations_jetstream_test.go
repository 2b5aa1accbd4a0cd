//go:build long

package starts

import (
	"testing"

	natsjs "github.com/nats-io/nats.go/jetstream"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/jetstream"
	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/testutil/natstest"
	"github.com/weirstream/weir/stream"
)

// Each kind of wildcard gives the markers other subjects.
func TestRealJetStream(t *testing.T) {
	t.Parallel()
	for _, subjects := range []string{"s.>", "s.*"} {
		t.Run(subjects, func(t *testing.T) {
			runDestinationCases(t, streamCases, inProcessBroker, func(f *destinationJob) {
				url := natstest.Start(f.T).URL()
				client := natstest.Connect(f.T, url)
				client.Create(natsjs.StreamConfig{Name: "S", Subjects: []string{subjects}, AllowAtomicPublish: true})
				f.build = func(j *stream.Job) {
					stream.To(f.source(j), "out", jetstream.Sink("S", "s.out", codec.String(), jetstream.URL(url)))
				}
				f.read = func() []string {
					backoff.Sleep(f.Context(), pollInterval) // Callers poll.
					return client.Values("S", "s.out")
				}
			})
		})
	}
}
