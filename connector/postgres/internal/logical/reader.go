package logical

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"
	"sort"
	"sync"
	"sync/atomic"

	"github.com/jackc/pglogrepl"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/jobcontext"
)

// fetched is a batch of records of one split.
type fetched struct {
	records []Record
	// bad holds the rows that could not be decoded, in order.
	bad []undecodable
	// ends holds each number of records after which a checkpoint may follow, in ascending order.
	ends []int
	// splitAt returns the split after ends[i] records.
	splitAt func(i int) Split
	// last is true if the batch ends the split.
	last bool
	err  error
}

type undecodable struct {
	// end is the index of the first element of fetched.ends that is after the row.
	end    int
	record connector.BadRecord
}

// Reader reads one split at a time on a goroutine. It does not use package splitreader, because
// it must keep transactions together, and answer the server under back-pressure.
type Reader struct {
	*Source
	ctx     connector.ReaderContext
	running context.Context
	stop    context.CancelFunc
	fetcher sync.WaitGroup
	conn    Conn
	tail    tail
	batches chan *fetched
	// convertsText is true once the server has failed to convert a text of the log. Only the fetcher uses it.
	convertsText bool

	// current is nil without a split. The first passed ends and emitted records of batch are emitted.
	current         *Split
	batch           *fetched
	passed, emitted int
	loaded, noMore  bool
	// setAside has a note for each table of whose ranges the reader has set a row aside, until the log begins.
	setAside []Split

	// stored holds the position of the log in the checkpoints after the oldest retained one.
	stored []storedPosition
	// released is the position before which no retained checkpoint needs the log.
	released atomic.Uint64
	// sender is the server process that has last sent the log to this reader. Only the fetcher uses it.
	sender  uint32
	backlog backlog
}

type storedPosition struct {
	checkpoint int64
	at         pglogrepl.LSN
}

// NewReader implements connector.Source.
func (s *Source) NewReader(ctx connector.ReaderContext) (connector.Reader[Record, Split], error) {
	r := &Reader{Source: s, ctx: ctx, conn: Conn{source: s, name: newSessionName(ctx.Context(), ctx.Config())}, batches: make(chan *fetched, 2)}
	r.tail.reader, r.tail.conn = r, r.conn
	r.running, r.stop = context.WithCancel(ctx.Context())
	return r, nil
}

// Start implements connector.Reader.
func (r *Reader) Start() error {
	jobcontext.From(r.running).Track(&r.tail)
	return nil
}

// AddSplits implements connector.Reader.
func (r *Reader) AddSplits(splits []Split) error {
	if len(splits) == 0 || splits[0].Log != nil {
		r.setAside = nil
	}
	if len(splits) == 0 { // Another reader has the log.
		r.loaded = true
		r.conn.disconnect()
		return nil
	}
	if r.current != nil || len(splits) > 1 {
		return fmt.Errorf("split %s is assigned to a reader that has another split", splits[0].SplitID())
	}
	s := splits[0]
	r.current = &s
	r.fetcher.Go(func() {
		if err := r.fetch(s); err != nil && r.running.Err() == nil {
			r.send(&fetched{err: err})
		}
	})
	return nil
}

func (r *Reader) fetch(s Split) (err error) {
	defer func() {
		if p := recover(); p != nil { // The methods of the user's types run here.
			err = fmt.Errorf("split %s: panic: %v\n%s", s.SplitID(), p, debug.Stack())
		}
	}()
	if s.Log != nil {
		return r.followLog(r.running, *s.Log)
	}
	return r.readRange(r.running, *s.Range)
}

// send passes a batch to Poll, unless the reader is closed first.
func (r *Reader) send(b *fetched) {
	select {
	case r.batches <- b:
		r.ctx.Wake()
	case <-r.running.Done():
	}
}

// Poll implements connector.Reader.
func (r *Reader) Poll(out *connector.Output[Record]) (connector.Status, error) {
	if r.current == nil && r.noMore {
		return connector.End, nil
	}
	if r.batch == nil {
		select {
		case r.batch = <-r.batches:
			r.passed, r.emitted = 0, 0
		default:
			return connector.Nothing, nil
		}
	}
	b := r.batch
	if b.err != nil {
		return connector.Nothing, b.err
	}
	out.SetSplit(r.current.SplitID())
	if len(b.ends) > 0 {
		if err := r.emit(b, out); err != nil {
			return connector.Nothing, err
		}
	}
	if r.passed < len(b.ends) {
		return connector.More, nil
	}
	r.batch = nil
	if b.last {
		out.FinishSplit(out.SplitID())
		r.current = nil
		r.ctx.RequestSplit()
	}
	return connector.More, nil
}

// emit emits up to the last end that fits into out, and at least up to the next end. It stops after a transaction
// that has passed in parts, so that views can show a state before the next such transaction begins.
func (r *Reader) emit(b *fetched, out *connector.Output[Record]) error {
	r.passed++
	if r.current.isSettled() {
		r.passed = max(r.passed, sort.SearchInts(b.ends, r.emitted+out.Room()+1))
	}
	for ; len(b.bad) > 0 && b.bad[0].end < r.passed; b.bad = b.bad[1:] {
		bad := b.bad[0].record
		bad.Split = out.SplitID()
		if err := connector.SetAside(r.ctx.Context(), bad); err != nil {
			return connector.Fatal(err)
		}
		if rest := r.current.Range; rest != nil {
			r.noteSetAside(rest.Table, bad.Key)
		}
	}
	for end := b.ends[r.passed-1]; r.emitted < end; r.emitted++ {
		out.Emit(b.records[r.emitted])
	}
	r.current = new(b.splitAt(r.passed - 1))
	r.loaded = r.current.Log != nil && r.current.Log.At.Loaded && !r.current.Log.Origin.awaitsReload()
	return nil
}

// InitialBacklog implements connector.LoadReporter.
func (r *Reader) InitialBacklog() (int64, bool) {
	if r.loaded {
		return 0, true
	}
	return -1, true
}

// Snapshot implements connector.Reader.
func (r *Reader) Snapshot(checkpoint int64) ([]Split, error) {
	if r.current == nil {
		return slices.Clone(r.setAside), nil
	}
	if log := r.current.Log; log != nil {
		r.stored = append(r.stored, storedPosition{checkpoint, log.At.LSN})
	}
	return append([]Split{*r.current}, r.setAside...), nil
}

// HandleEvent implements connector.Reader.
func (r *Reader) HandleEvent(event any) error {
	r.backlog.requested = false
	for oldest := event.(sourceEvent).OldestRetained; len(r.stored) > 0 && r.stored[0].checkpoint <= oldest; r.stored = r.stored[1:] {
		r.released.Store(uint64(r.stored[0].at))
	}
	return nil
}

// NoMoreSplits implements connector.Reader.
func (r *Reader) NoMoreSplits() error {
	r.noMore = true
	return nil
}

// CheckpointComplete implements connector.Reader.
func (r *Reader) CheckpointComplete(int64) error { return nil }

// PauseSplits implements connector.Reader.
func (r *Reader) PauseSplits(_, _ []string) error { return errors.ErrUnsupported }

// Close implements connector.Reader.
func (r *Reader) Close() error {
	r.stop()
	r.fetcher.Wait()
	r.tail.close()
	r.conn.disconnect()
	return nil
}

// Loaded reports whether the reader has passed the end of the initial load.
func (r *Reader) Loaded() bool { return r.loaded }

// Full reports whether the reader has stopped fetching until it is polled.
func (r *Reader) Full() bool { return len(r.batches) == cap(r.batches) }
