package kafka

import (
	"context"
	"log/slog"
	"maps"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/internal/emitted"
	"github.com/weirstream/weir/connector/kafka/internal/client"
	"github.com/weirstream/weir/connector/kafka/internal/fetch"
	"github.com/weirstream/weir/internal/base/backoff"
)

// reader extends splitreader.Reader with offset commits to a consumer group.
//
// A checkpoint stores each split at the offset after its last emitted record, not after its last fetched record. The
// job's state then holds the effect of exactly the records before that offset, and a restore fetches the others again.
// A restored split does not use the group's offset, so a crash before the commit to the group loses nothing.
type reader struct {
	splitReader
	ctx     connector.ReaderContext
	group   *groupCommitter // nil without a group
	probe   *probe
	deleted *sync.Map // shared with the fetcher; see poller.deleted
	// assigned is true once an empty assignment has arrived, which follows the partitions of a discovery.
	assigned bool
	// positions has the unfinished splits by id, with Next at the emitted position. assignments counts the calls of
	// AddSplits.
	positions   map[string]*Split
	assignments int
	load        initialLoad
	// table is nil unless the source reads a table.
	table *tableReader
	// untrack is nil unless the reader has offered its tail.
	untrack func()

	read    map[partition]Split    // ended splits included
	pending map[int64]kadm.Offsets // by checkpoint
}

// splitReader is the part of a splitreader.Reader that does not depend on the type of the elements.
type splitReader interface {
	Start() error
	AddSplits(splits []Split) error
	NoMoreSplits() error
	HandleEvent(event any) error
	Snapshot(checkpoint int64) ([]Split, error)
	PauseSplits(pause, resume []string) error
	CaughtUp(split string) (time.Time, bool)
	Close() error
}

// consumer is a client that fetches.
type consumer struct {
	*kgo.Client
	// refused is canceled, with the cause, when a broker permanently refuses connections.
	refused context.Context
	limiter *fetch.Limiter // may be nil
}

// newReader returns a reader without its splitReader. committer commits offsets, and is nil without
// a group. It is a separate client because the fetcher closes its own.
func newReader(ctx connector.ReaderContext, f *fetcher, committer *kgo.Client) *reader {
	r := &reader{ctx: ctx, probe: f.probe, deleted: &f.deleted, read: map[partition]Split{}, pending: map[int64]kadm.Offsets{}}
	r.positions = map[string]*Split{}
	if f.config.table {
		r.table = newTableReader(f.probe, ctx.Wake)
	}
	if committer != nil {
		r.group = &groupCommitter{
			group: f.config.group, client: committer, adm: kadm.NewClient(committer), log: ctx.Logger(), count: ctx.Count,
			next: make(chan kadm.Offsets, 1), done: make(chan struct{}),
		}
	}
	return r
}

// observing returns the context for the splitReader, which keeps r.positions up to date.
func (r *reader) observing() connector.ReaderContext {
	observer := emitted.Context{ReaderContext: r.ctx, Moved: r.moved}
	if r.table != nil && r.table.batch != nil {
		observer.Emitting = r.table.describe
	}
	return observer
}

func (r *reader) moved(id string, next int64) {
	r.positions[id].Next = next
	r.table.moved(id, next)
}

func (r *reader) Start() error {
	if r.group != nil {
		r.group.start(r.ctx.Context())
	}
	if r.probe.config.stop == nil { // A view of a bounded source is ready only at its end.
		r.untrack = connector.TrackTail(r.ctx.Context(), tail{r})
	}
	return r.splitReader.Start()
}

// CaughtUp implements connector.CatchUpReporter. A reader without partitions is not
// idle until the enumerator has reached the brokers and has none for it.
func (r *reader) CaughtUp(split string) (time.Time, bool) {
	at, _ := r.splitReader.CaughtUp(split)
	return at, true
}

func (r *reader) AddSplits(splits []Split) error {
	r.assigned = r.assigned || len(splits) == 0
	r.trackOffsets(splits)
	r.assignments++
	for _, s := range splits {
		r.positions[s.SplitID()] = &s
		r.table.add(s)
	}
	return r.splitReader.AddSplits(splits)
}

// trackOffsets records the positions to commit to the group. A split that starts after its stop
// offset is never read, and must not change the group's offset.
func (r *reader) trackOffsets(splits []Split) {
	for _, s := range splits {
		if !s.startsAfterStop() {
			r.read[s.partition()] = s.withoutReload()
		}
	}
}

func (r *reader) Snapshot(checkpoint int64) ([]Split, error) {
	splits, err := r.splitReader.Snapshot(checkpoint)
	r.table.complete(splits)
	if err != nil || r.group == nil {
		return splits, err
	}
	for p, s := range r.read { // A split that is missing from the snapshot has ended.
		r.read[p] = s.At(s.Stop, int64(s.LeaderEpoch))
	}
	r.trackOffsets(splits)
	offsets := kadm.Offsets{}
	for _, s := range r.read {
		offsets.Add(kadm.Offset{Topic: s.Topic, Partition: s.Partition, At: s.Next, LeaderEpoch: s.LeaderEpoch})
	}
	r.pending[checkpoint] = offsets
	return splits, nil
}

// CheckpointComplete commits the offsets of the checkpoint to the group, and discards the offsets
// of earlier checkpoints.
func (r *reader) CheckpointComplete(checkpoint int64) error {
	offsets := r.pending[checkpoint]
	maps.DeleteFunc(r.pending, func(n int64, _ kadm.Offsets) bool { return n <= checkpoint })
	if len(offsets) == 0 {
		return nil
	}
	r.group.commit(offsets)
	return nil
}

func (r *reader) Close() error {
	if r.untrack != nil {
		r.untrack()
	}
	if r.group != nil {
		r.group.close()
	}
	return r.splitReader.Close()
}

const (
	groupCommitTimeout = 10 * time.Second
	groupCloseTimeout  = 2 * time.Second
)

// groupCommitter commits offsets to a consumer group in the background. The offsets serve only to
// monitor lag, so newer offsets replace any that are not sent yet.
type groupCommitter struct {
	group  string
	client *kgo.Client
	adm    *kadm.Client
	log    *slog.Logger
	count  func(string, int64)

	next   chan kadm.Offsets
	done   chan struct{}
	cancel context.CancelFunc
}

func (g *groupCommitter) start(ctx context.Context) {
	// The offsets of a checkpoint that completes at the very end of the attempt are still sent.
	ctx, g.cancel = context.WithCancel(context.WithoutCancel(ctx))
	go func() {
		defer close(g.done)
		for offsets := range g.next {
			g.send(ctx, offsets)
		}
	}()
}

// commit queues offsets without blocking. It must run on the same goroutine as close.
func (g *groupCommitter) commit(offsets kadm.Offsets) {
	if g.cancel == nil {
		return // closed: the splits may belong to another reader by now
	}
	select {
	case <-g.next: // Drop older offsets that were not sent.
	default:
	}
	g.next <- offsets
}

func (g *groupCommitter) send(ctx context.Context, offsets kadm.Offsets) {
	bounded, cancel := context.WithTimeout(ctx, groupCommitTimeout)
	defer cancel()
	var err error
	for {
		var answer kadm.OffsetResponses
		if answer, err = g.adm.CommitOffsets(bounded, g.group, offsets); err == nil {
			err = answer.Error()
		}
		if err == nil || !kerr.IsRetriable(err) || !backoff.Sleep(bounded, client.RetryPause) {
			break
		}
	}
	if err != nil && ctx.Err() == nil {
		g.count("groupCommitsFailed", 1)
		g.log.Warn("kafka source could not commit offsets to its consumer group; this affects only lag monitoring", "group", g.group, "error", err)
	}
}

// close sends the queued offsets, waiting up to groupCloseTimeout, and closes the client.
func (g *groupCommitter) close() {
	defer g.client.Close()
	if g.cancel == nil {
		return
	}
	close(g.next)
	timer := time.AfterFunc(groupCloseTimeout, g.cancel)
	<-g.done
	timer.Stop()
	g.cancel()
	g.cancel = nil
}
