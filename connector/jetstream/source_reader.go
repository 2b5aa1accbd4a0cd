package jetstream

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	natsjs "github.com/nats-io/nats.go/jetstream"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/splitreader"
)

// splitReader is the part of a splitreader.Reader that does not depend on the type of the records.
type splitReader interface {
	Start() error
	AddSplits(splits []Split) error
	NoMoreSplits() error
	HandleEvent(event any) error
	Snapshot(checkpoint int64) ([]Split, error)
	CheckpointComplete(checkpoint int64) error
	PauseSplits(pause, resume []string) error
	CaughtUp(split string) (time.Time, bool)
	Close() error
}

// reader adds the progress of the splits to a splitReader. Its fetchers share one connection, with its
// window and its descriptions of the stream.
type reader struct {
	splitReader
	ctx    connector.ReaderContext
	config *sourceConfig
	conn   *connection
	window *window
	watch  *streamWatch
	// sawLarge is true once a message has exceeded largeSize.
	sawLarge atomic.Bool
	// progress maps the id of each split to its *progress.
	progress sync.Map
	assigned bool
	untrack  func()
}

func newReader(ctx connector.ReaderContext, c *sourceConfig) *reader {
	conn := &connection{clientConfig: &c.clientConfig}
	watch := newStreamWatch(func(ctx context.Context) (*natsjs.StreamInfo, error) { return conn.streamInfo(ctx) })
	return &reader{ctx: ctx, config: c, conn: conn, window: newWindow(), watch: watch, untrack: func() {}}
}

type typedReader[T any] struct {
	*reader
	splits *splitreader.Reader[T, Split]
}

func (r *typedReader[T]) Poll(out *connector.Output[T]) (connector.Status, error) {
	status, err := r.splits.Poll(out)
	r.positions()
	return status, err
}

func (r *reader) Start() error {
	if r.config.stop == nil { // A view of a bounded source is ready only at its end.
		r.untrack = connector.TrackTail(r.ctx.Context(), r)
	}
	return r.splitReader.Start()
}

func (r *reader) AddSplits(splits []Split) error {
	r.assigned = true
	for _, s := range splits {
		p := &progress{emitted: s.stored.Next, holes: s.stored.Holes}
		p.created.Store(s.stored.Created)
		r.progress.Store(s.SplitID(), p)
	}
	return r.splitReader.AddSplits(splits)
}

func (r *reader) progressOf(split string) *progress {
	p, _ := r.progress.Load(split)
	found, _ := p.(*progress)
	return found
}

// positions returns the unfinished splits at their emitted positions, and passes those on to their progress.
func (r *reader) positions() []Split {
	splits, _ := r.splitReader.Snapshot(0) // It cannot fail.
	for i := range splits {
		c := &splits[i].stored
		p := r.progressOf(c.id())
		c.Created = p.created.Load()
		c.Holes = p.emittedUpTo(c.Next)
		c.AtEdge = false
	}
	return splits
}

func (r *reader) Snapshot(int64) ([]Split, error) { return r.positions(), nil }

// CaughtUp implements connector.CatchUpReporter.
func (r *reader) CaughtUp(split string) (time.Time, bool) {
	if p := r.progressOf(split); p != nil {
		return p.caughtUp(), true
	}
	if split == "" && r.assigned {
		return time.Now(), true
	}
	return time.Time{}, true
}

// InitialBacklog implements connector.LoadReporter. The load of an unbounded source ends where the reader
// has first seen the stream end, and that of a bounded source at its end.
func (r *reader) InitialBacklog() (records int64, ok bool) {
	for _, s := range r.positions() {
		end := s.stored.Stop
		if end == 0 {
			end = r.progressOf(s.SplitID()).firstEnd.Load()
		}
		if end == 0 {
			return -1, true
		}
		records += max(0, end-s.stored.Next)
	}
	if !r.assigned || records == 0 && r.config.stop != nil {
		return -1, true
	}
	return records, true
}

func (r *reader) Close() error {
	r.untrack()
	defer r.conn.close()
	return r.splitReader.Close()
}

// streamEnd is a result of End. All readers of the source share it.
type streamEnd struct {
	stream string
	end    int64

	mu sync.Mutex
	// unreached holds the filters whose splits are not at the end yet.
	unreached map[string]bool
}

func (e *streamEnd) String() string {
	e.mu.Lock()
	defer e.mu.Unlock()
	return fmt.Sprintf("%s[%s] up to sequence %d", e.stream, strings.Join(slices.Sorted(maps.Keys(e.unreached)), " "), e.end-1)
}

// End implements connector.Tail.
func (r *reader) End(ctx context.Context) (any, error) {
	info, err := r.conn.streamInfo(ctx)
	if err != nil {
		return nil, err
	}
	e := &streamEnd{stream: r.config.stream, end: endOf(info), unreached: map[string]bool{}}
	for _, f := range r.config.filters {
		e.unreached[f] = true
	}
	return e, nil
}

// Reached implements connector.Tail.
func (r *reader) Reached(end any) bool {
	e := end.(*streamEnd)
	r.watch.expect(e.end)
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, s := range r.positions() {
		if s.stored.Next >= e.end {
			delete(e.unreached, s.stored.Filter)
		}
	}
	return len(e.unreached) == 0
}
