package postgres

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"sort"
	"sync"
	"sync/atomic"

	"github.com/jackc/pglogrepl"

	"github.com/weirstream/weir/connector"
)

// fetched is a batch of records of one split.
type fetched struct {
	records []sourceRecord
	// bad holds the rows that could not be decoded, in order.
	bad []undecodable
	// ends holds each number of records after which a checkpoint may follow, in ascending order.
	ends []int
	// splitAt returns the split after ends[i] records.
	splitAt func(i int) split
	// last is true if the batch ends the split.
	last bool
	err  error
}

type undecodable struct {
	// end is the index of the first element of fetched.ends that is after the row.
	end    int
	record connector.BadRecord
}

// sourceReader reads one split at a time on a goroutine. It does not use package splitreader, because
// it must keep transactions together, and answer the server under back-pressure.
type sourceReader struct {
	*source
	ctx     connector.ReaderContext
	running context.Context
	stop    context.CancelFunc
	fetcher sync.WaitGroup
	conn    sourceConn
	batches chan *fetched

	// current is nil without a split. The first passed ends and emitted records of batch are emitted.
	current         *split
	batch           *fetched
	passed, emitted int
	loaded, noMore  bool

	// stored holds the position of the log in the checkpoints after the oldest retained one.
	stored []storedPosition
	// released is the position before which no retained checkpoint needs the log.
	released atomic.Uint64
}

type storedPosition struct {
	checkpoint int64
	at         pglogrepl.LSN
}

func (s *source) NewReader(ctx connector.ReaderContext) (connector.Reader[sourceRecord, split], error) {
	r := &sourceReader{source: s, ctx: ctx, conn: sourceConn{dialer: &s.dialer}, batches: make(chan *fetched, 2)}
	r.running, r.stop = context.WithCancel(ctx.Context())
	return r, nil
}

func (r *sourceReader) Start() error { return nil }

func (r *sourceReader) AddSplits(splits []split) error {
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

func (r *sourceReader) fetch(s split) (err error) {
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
func (r *sourceReader) send(b *fetched) {
	select {
	case r.batches <- b:
		r.ctx.Wake()
	case <-r.running.Done():
	}
}

func (r *sourceReader) Poll(out *connector.Output[sourceRecord]) (connector.Status, error) {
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
	if r.batch = nil; b.last {
		out.FinishSplit(out.SplitID())
		r.current = nil
		r.ctx.RequestSplit()
	}
	return connector.More, nil
}

// emit emits up to the last end that fits into out, and at least up to the next end.
func (r *sourceReader) emit(b *fetched, out *connector.Output[sourceRecord]) error {
	r.passed = max(r.passed+1, sort.SearchInts(b.ends, r.emitted+out.Room()+1))
	for ; len(b.bad) > 0 && b.bad[0].end < r.passed; b.bad = b.bad[1:] {
		bad := b.bad[0].record
		bad.Split = out.SplitID()
		if err := connector.SetAside(r.ctx.Context(), bad); err != nil {
			return connector.Fatal(err)
		}
	}
	for end := b.ends[r.passed-1]; r.emitted < end; r.emitted++ {
		out.Emit(b.records[r.emitted])
	}
	r.current = new(b.splitAt(r.passed - 1))
	r.loaded = r.current.Log != nil && r.current.Log.At.Loaded
	return nil
}

// InitialBacklog implements connector.LoadReporter.
func (r *sourceReader) InitialBacklog() (int64, bool) {
	if r.loaded {
		return 0, true
	}
	return -1, true
}

func (r *sourceReader) Snapshot(checkpoint int64) ([]split, error) {
	if r.current == nil {
		return nil, nil
	}
	if log := r.current.Log; log != nil {
		r.stored = append(r.stored, storedPosition{checkpoint, log.At.LSN})
	}
	return []split{*r.current}, nil
}

func (r *sourceReader) HandleEvent(event any) error {
	for oldest := event.(sourceEvent).OldestRetained; len(r.stored) > 0 && r.stored[0].checkpoint <= oldest; r.stored = r.stored[1:] {
		r.released.Store(uint64(r.stored[0].at))
	}
	return nil
}

func (r *sourceReader) NoMoreSplits() error {
	r.noMore = true
	return nil
}

func (r *sourceReader) CheckpointComplete(int64) error  { return nil }
func (r *sourceReader) PauseSplits(_, _ []string) error { return errors.ErrUnsupported }

func (r *sourceReader) Close() error {
	r.stop()
	r.fetcher.Wait()
	r.conn.disconnect()
	return nil
}
