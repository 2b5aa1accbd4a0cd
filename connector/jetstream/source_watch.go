package jetstream

import (
	"context"
	"sync/atomic"
	"time"

	natsjs "github.com/nats-io/nats.go/jetstream"
)

// quietInterval is how long a description serves once the stream has not grown for as long.
const quietInterval = time.Second

// streamWatch shares the descriptions of a stream among the splits of a reader, because each request returns the
// whole configuration and causes an audit advisory. It is safe for concurrent use. Callers must not change a description.
type streamWatch struct {
	describe func(context.Context) (*natsjs.StreamInfo, error)
	// expected is an end that the stream is known to have reached.
	expected atomic.Int64

	// turn has an element while a caller uses the fields below.
	turn chan struct{}
	info *natsjs.StreamInfo
	err  error
	// asked and answered are the times of the last request, and grown is when a request last found another end.
	asked, answered, grown time.Time
}

func newStreamWatch(describe func(context.Context) (*natsjs.StreamInfo, error)) *streamWatch {
	return &streamWatch{describe: describe, turn: make(chan struct{}, 1)}
}

// expect keeps the stream from counting as quiet until a description has this end. It does not block.
func (w *streamWatch) expect(end int64) { w.expected.Store(end) }

// since returns a recent description that was requested after t, and the time of that request.
func (w *streamWatch) since(ctx context.Context, t time.Time) (*natsjs.StreamInfo, time.Time, error) {
	called := time.Now()
	select {
	case w.turn <- struct{}{}:
		defer func() { <-w.turn }()
	case <-ctx.Done():
		return nil, time.Time{}, ctx.Err()
	}
	if w.err != nil && w.answered.After(called) { // Otherwise the callers would wait for their timeouts one after another.
		return nil, time.Time{}, w.err
	}
	if w.err == nil && w.asked.After(t) && called.Sub(w.answered) < w.lifetime() {
		return w.info, w.asked, nil
	}
	asked := time.Now()
	info, err := w.describe(ctx)
	if err != nil && ctx.Err() != nil { // This error concerns no other caller.
		return nil, time.Time{}, err
	}
	w.asked = asked
	w.answered = time.Now()
	w.err = err
	if err != nil {
		return nil, time.Time{}, err
	}
	if w.info == nil || endOf(info) != endOf(w.info) {
		w.grown = asked
	}
	w.info = info
	return info, asked, nil
}

// lifetime returns how long the last description serves.
func (w *streamWatch) lifetime() time.Duration {
	if w.asked.Sub(w.grown) < quietInterval || w.expected.Load() > endOf(w.info) {
		return probeInterval
	}
	return quietInterval
}
