//go:build long

package starts

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/writeahead"
	"github.com/weirstream/weir/stream"
)

// memoryPublisher is a user's write-ahead destination.
type memoryPublisher struct {
	mu      sync.Mutex
	values  []string
	markers map[writeahead.Key]writeahead.Marker
}

func (m *memoryPublisher) Marker(_ context.Context, key writeahead.Key) (writeahead.Marker, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.markers[key], nil
}

func (m *memoryPublisher) Publish(ctx context.Context, b *writeahead.Batch[string]) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.markers[b.Key] != b.Previous {
		return errors.New("the marker has moved")
	}
	values := slices.Clone(m.values)
	err := b.Records(ctx, func(v string, _ int64) error {
		values = append(values, v)
		return nil
	})
	if err == nil {
		m.values, m.markers[b.Key] = values, b.Marker
	}
	return err
}

func (m *memoryPublisher) Close() error { return nil }

func (m *memoryPublisher) read() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.values)
}

func TestPublisherOfAUser(t *testing.T) {
	t.Parallel()
	cases := map[string]func(*destinationJob){}
	for _, name := range []string{"backup at another path", "backup at the same path"} {
		cases[name] = streamCases[name]
	}
	runDestinationCases(t, cases, inProcessBroker, func(f *destinationJob) {
		m := &memoryPublisher{markers: map[writeahead.Key]writeahead.Marker{}}
		open := func(context.Context, connector.CommitterContext) (writeahead.Publisher[string], error) { return m, nil }
		f.build = func(j *stream.Job) { stream.To(f.source(j), "out", writeahead.New(codec.String(), open)) }
		f.read = m.read
	})
}
