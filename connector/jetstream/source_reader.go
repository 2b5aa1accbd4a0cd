package jetstream

import (
	"cmp"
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
	"github.com/weirstream/weir/connector/internal/emitted"
	"github.com/weirstream/weir/connector/splitreader"
	"github.com/weirstream/weir/internal/base/amortize"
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
	// unfinished has the unfinished splits by id, with Next at the emitted position.
	unfinished map[string]*cursor
	// assignments counts the calls of AddSplits.
	assignments int
	// backlog is the last result of countBacklog.
	backlog int64
	load    amortize.Goal
	untrack func()
}

func newReader(ctx connector.ReaderContext, c *sourceConfig) *reader {
	conn := &connection{clientConfig: &c.clientConfig}
	watch := newStreamWatch(func(ctx context.Context) (*natsjs.StreamInfo, error) { return conn.streamInfo(ctx) })
	return &reader{
		ctx: ctx, config: c, conn: conn, window: newWindow(), watch: watch, untrack: func() {},
		unfinished: map[string]*cursor{},
	}
}

// observing returns the context for the splitReader, which passes on the emitted positions.
func (r *reader) observing() connector.ReaderContext {
	return emitted.Context{ReaderContext: r.ctx, Moved: func(id string, next int64) {
		r.unfinished[id].Next = next
		r.progressOf(id).emittedUpTo(next)
	}}
}

// finished is the function of splitreader.OnFinished.
func (r *reader) finished(id string) { delete(r.unfinished, id) }

type typedReader[T any] struct {
	*reader
	splits *splitreader.Reader[T, Split]
}

func (r *typedReader[T]) Poll(out *connector.Output[T]) (connector.Status, error) {
	return r.splits.Poll(out)
}

func (r *reader) Start() error {
	if r.config.stop == nil { // A view of a bounded source is ready only at its end.
		r.untrack = connector.TrackTail(r.ctx.Context(), r)
	}
	return r.splitReader.Start()
}

func (r *reader) AddSplits(splits []Split) error {
	r.assignments++
	for _, s := range splits {
		p := &progress{emitted: s.stored.Next, holes: s.stored.Holes}
		p.created.Store(s.stored.Created)
		r.progress.Store(s.SplitID(), p)
		r.unfinished[s.SplitID()] = &s.stored
	}
	return r.splitReader.AddSplits(splits)
}

func (r *reader) progressOf(split string) *progress {
	p, _ := r.progress.Load(split)
	found, _ := p.(*progress)
	return found
}

func (r *reader) Snapshot(int64) ([]Split, error) {
	splits, _ := r.splitReader.Snapshot(0) // It cannot fail.
	for i := range splits {
		c := &splits[i].stored
		p := r.progressOf(c.id())
		c.Created = p.created.Load()
		c.Holes = p.emittedUpTo(c.Next)
		c.AtEdge = false
	}
	return splits, nil
}

// CaughtUp implements connector.CatchUpReporter.
func (r *reader) CaughtUp(split string) (time.Time, bool) {
	if p := r.progressOf(split); p != nil {
		return p.caughtUp(), true
	}
	if split == "" && r.assignments > 0 {
		return time.Now(), true
	}
	return time.Time{}, true
}

// InitialBacklog implements connector.LoadReporter. The load of an unbounded source ends where the reader
// has first seen the stream end, and that of a bounded source at its end.
func (r *reader) InitialBacklog() (records int64, ok bool) {
	if r.load.NeedsPass(len(r.unfinished), r.assignments, func(id string) bool { return r.backlogOf(id) != 0 }) {
		r.backlog = r.countBacklog()
	}
	if r.assignments == 0 || r.backlog == 0 && r.config.stop != nil {
		return -1, true
	}
	return r.backlog, true
}

// countBacklog returns the sum of backlogOf over the splits, or -1 if that is not known for some split.
func (r *reader) countBacklog() (records int64) {
	for id := range r.unfinished {
		backlog := r.backlogOf(id)
		if backlog != 0 {
			r.load.Behind(id)
		}
		if backlog < 0 {
			return -1
		}
		records += backlog
	}
	return records
}

// backlogOf returns the number of sequences up to the end of a split's load, or -1 if that end is not known yet.
func (r *reader) backlogOf(id string) int64 {
	c := r.unfinished[id]
	if c == nil {
		return 0
	}
	end := cmp.Or(c.Stop, r.progressOf(id).firstEnd.Load())
	if end == 0 {
		return -1
	}
	return max(0, end-c.Next)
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
	// goals has the progress of each reader that has been asked.
	goals map[*reader]*amortize.Goal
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
	e.goals = map[*reader]*amortize.Goal{}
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
	if e.goals[r] == nil {
		e.goals[r] = new(amortize.Goal)
	}
	isBehind := func(id string) bool { return r.unfinished[id] != nil && r.unfinished[id].Next < e.end }
	if goal := e.goals[r]; goal.NeedsPass(len(r.unfinished), r.assignments, isBehind) {
		for id, c := range r.unfinished {
			if isBehind(id) {
				goal.Behind(id)
			} else {
				delete(e.unreached, c.Filter)
			}
		}
	}
	return len(e.unreached) == 0
}
