package jetstream

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	natsjs "github.com/nats-io/nats.go/jetstream"
)

func TestQuietStreamIsDescribedLessOften(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var requests, last, growth uint64
		w := newStreamWatch(func(context.Context) (*natsjs.StreamInfo, error) {
			requests, last = requests+1, last+growth
			return &natsjs.StreamInfo{State: natsjs.StreamState{LastSeq: last}}, nil
		})
		wantRate := func(state string, want uint64) {
			for range 3 { // The last second counts.
				requests = 0
				for range 100 {
					<-time.After(10 * time.Millisecond)
					if _, _, err := w.since(t.Context(), time.Time{}); err != nil {
						t.Fatal(err)
					}
				}
			}
			if requests != want {
				t.Errorf("a stream that is %s causes %d requests per second, want %d", state, requests, want)
			}
		}
		wantRate("quiet", 1)
		w.expect(2)
		wantRate("awaited", 5)
		growth = 1
		wantRate("growing", 5)
	})
}
