//go:build long

package destinations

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

// memory is a user's write-ahead destination.
type memory struct {
	mu      sync.Mutex
	values  []string
	markers map[writeahead.Key]writeahead.Marker
}

func (m *memory) Marker(_ context.Context, key writeahead.Key) (writeahead.Marker, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.markers[key], nil
}

func (m *memory) Publish(ctx context.Context, b *writeahead.Batch[string]) error {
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

func (m *memory) Close() error { return nil }

func (m *memory) read() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.values)
}

func TestPublisherOfAUser(t *testing.T) {
	t.Parallel()
	cases := map[string]func(*fixture){}
	for _, name := range []string{"backup at another path", "backup at the same path"} {
		cases[name] = streamCases[name]
	}
	runCases(t, cases, inProcessBroker, func(f *fixture) {
		m := &memory{markers: map[writeahead.Key]writeahead.Marker{}}
		open := func(context.Context, connector.CommitterContext) (writeahead.Publisher[string], error) { return m, nil }
		f.build = func(j *stream.Job) { stream.To(f.source(j), "out", writeahead.New(codec.String(), open)) }
		f.read = m.read
	})
}
