//go:build long

package tables

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
)

// tailedSource adds a Tail to the readers of a source.
type tailedSource[T any, S connector.Split, E any] struct {
	connector.Source[T, S, E]
	tail connector.Tail
}

func withTail[T any, S connector.Split, E any](s connector.Source[T, S, E], tail connector.Tail) tailedSource[T, S, E] {
	return tailedSource[T, S, E]{s, tail}
}

func (s tailedSource[T, S, E]) NewReader(ctx connector.ReaderContext) (connector.Reader[T, S], error) {
	connector.TrackTail(ctx.Context(), s.tail)
	return s.Source.NewReader(ctx)
}

// heldTail always answers with one end, which is not reached until the test says so.
type heldTail struct {
	end           any
	ends, queries atomic.Int64
	reached       atomic.Bool
}

func (t *heldTail) End(context.Context) (any, error) { t.ends.Add(1); return t.end, nil }
func (t *heldTail) Reached(any) bool                 { t.queries.Add(1); return t.reached.Load() }

func TestSyncWaitsForAnyEndOfAUsersSource(t *testing.T) {
	for name, end := range map[string]any{"nil": nil, "not comparable": map[string]int{"split": 1}} {
		t.Run(name, func(t *testing.T) {
			tail, view := &heldTail{end: end}, table.NewView[place, good]()
			serveOverHTTP(t, func(j *stream.Job) {
				source := datagen.Source(-1, func(int64) good { return good{} }, datagen.Rate(200))
				serveGoods(stream.From(j, "in", withTail(source, tail)), view)
			})
			synced := make(chan error, 2)
			for calls := range int64(cap(synced)) {
				go func() { synced <- view.Sync(t.Context()) }()
				jobtest.Await(t, "a call of End", func() bool { return tail.ends.Load() > calls })
			}
			before := tail.queries.Load()
			jobtest.Await(t, "further calls of Reached", func() bool { return tail.queries.Load() > before+10 || len(synced) > 0 })
			if len(synced) > 0 {
				t.Fatalf("Sync has returned before the end was reached: %v", <-synced)
			}
			tail.reached.Store(true)
			expect.NoError(t, <-synced)
			expect.NoError(t, <-synced)
		})
	}
}

type panickingTail struct{ connector.Tail }

func TestSyncReportsAFaultyOrUnreachedTail(t *testing.T) {
	for want, tail := range map[string]connector.Tail{
		"connector.TrackTail": nil,
		"panic: ":             panickingTail{},
		"to read <nil>":       &heldTail{end: (*time.Time)(nil)}, // Its method String panics.
		"to read its input":   &heldTail{end: map[string]int{"split": 1}},
	} {
		view := table.NewView[place, good]()
		serveOverHTTP(t, func(j *stream.Job) {
			source := datagen.Source(-1, func(int64) good { return good{} }, datagen.Rate(200))
			serveGoods(stream.From(j, "in", withTail(source, tail)), view)
		})
		ctx, cancel := context.WithCancel(t.Context())
		synced := make(chan error)
		go func() { synced <- view.Sync(ctx) }()
		if held, ok := tail.(*heldTail); ok {
			jobtest.Await(t, "a call of Reached", func() bool { return held.queries.Load() > 0 })
			cancel()
		}
		expect.Error(t, <-synced, want)
		cancel()
	}
}
