package connectortest

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/contract/misuse"
	"github.com/weirstream/weir/internal/encoding/readback"
)

// Emitted is a record that a source emitted.
type Emitted[T any] struct {
	Value   T
	Time    int64
	Split   string
	Subtask int
}

// SourceSnapshot is the state of a source in a checkpoint, encoded with the source's codecs.
type SourceSnapshot struct {
	Enumerator []byte
	Splits     [][]byte
}

// SourceRun is one attempt of a source. Its methods drive the enumerator and the readers on the
// caller's goroutine, and must not be called concurrently.
type SourceRun[T any, S connector.Split, E any] struct {
	// Context holds the counters and gauges of the source.
	Context *Context
	// Batch is the batch size of a poll. The default is 1,024. Set it before the first step.
	Batch int

	source     connector.Source[T, S, E]
	enumerator connector.Enumerator[S, E]
	readers    []*sourceReader[T, S]
	registered []int
	work       chan func() error
	wake       chan struct{}
	calls      sync.WaitGroup
	ctx        context.Context
	cancel     context.CancelFunc
	records    []Emitted[T]
	err        error
	observer   observer[T] // may be nil

	assigned  []assignment
	taken     map[int64]checkpointState // snapshots that are not complete yet
	completed checkpointState
}

type sourceReader[T any, S connector.Split] struct {
	reader connector.Reader[T, S]
	out    *connector.Output[T]
	woken  atomic.Bool
	idle   bool
	ended  bool
	noMore bool // NoMoreSplits has been called
}

// observer is notified of the calls to readers and their results.
type observer[T any] interface {
	added(subtask int, ids []string)
	noMore(subtask int)
	warn(warning string)
	// checkGoroutine is called whenever the enumerator addresses a reader.
	checkGoroutine() error
	polled(subtask int, out *connector.Output[T], status connector.Status) error
}

// StartSource creates and starts the enumerator and the readers of src. The caller must close the
// run. c supplies the logger and the configuration, and may be nil.
//
// If from is not nil, the source is restored from it. The restored splits are distributed
// round-robin. For a [connector.SplitReassigner] they go back to the enumerator instead, each as if
// it came from a different reader.
func StartSource[T any, S connector.Split, E any](src connector.Source[T, S, E], parallelism int, from *SourceSnapshot, c *Context) (*SourceRun[T, S, E], error) {
	if c == nil {
		c = &Context{}
	}
	r := newSourceRun(src, c)
	if err := r.start(parallelism, from); err != nil {
		return nil, errors.Join(err, r.Close())
	}
	return r, nil
}

func newSourceRun[T any, S connector.Split, E any](src connector.Source[T, S, E], c *Context) *SourceRun[T, S, E] {
	r := &SourceRun[T, S, E]{
		Context: c, Batch: 1024, source: src,
		work: make(chan func() error, 1024), wake: make(chan struct{}, 1), taken: map[int64]checkpointState{},
	}
	r.ctx, r.cancel = context.WithCancel(c.Context())
	return r
}

func (r *SourceRun[T, S, E]) start(parallelism int, from *SourceSnapshot) error {
	if err := r.create(parallelism, from); err != nil {
		return err
	}
	return r.register()
}

// create starts the readers and the enumerator, which does not know the readers yet.
func (r *SourceRun[T, S, E]) create(parallelism int, from *SourceSnapshot) (err error) {
	var state *E
	var splits [][]byte
	if from != nil {
		restored, err := readback.Decode(r.source.EnumeratorCodec(), from.Enumerator)
		if err != nil {
			return err
		}
		state, splits = &restored, from.Splits
	}
	var back []S
	if r.reassigns() {
		if back, err = r.decode(splits); err != nil {
			return err
		}
		splits = nil
	}
	r.completed.splits = make([][][]byte, parallelism)
	for i, s := range splits {
		r.completed.splits[i%parallelism] = append(r.completed.splits[i%parallelism], s)
	}
	r.readers = make([]*sourceReader[T, S], 0, parallelism)
	for i := range parallelism {
		r.readers = append(r.readers, nil)
		if err := r.open(i, parallelism); err != nil {
			return err
		}
	}
	if r.enumerator, err = r.source.NewEnumerator(enumeratorContext[T, S, E]{r}, state); err != nil {
		return err
	}
	if err := r.enumerator.Start(); err != nil {
		return err
	}
	for i, s := range back {
		if err := r.enumerator.AddSplitsBack([]S{s}, i); err != nil {
			return err
		}
	}
	return nil
}

func (r *SourceRun[T, S, E]) register() error {
	for i := range r.readers {
		r.registered = append(r.registered, i)
		if err := r.enumerator.AddReader(i); err != nil {
			return err
		}
	}
	return nil
}

// open creates and starts the reader of a subtask, and adds its splits from the last completed
// checkpoint.
func (r *SourceRun[T, S, E]) open(subtask, parallelism int) error {
	rd := &sourceReader[T, S]{}
	reader, err := r.source.NewReader(readerContext[T, S, E]{r, rd, subtask, parallelism})
	if err != nil {
		return err
	}
	rd.reader = reader
	r.readers[subtask] = rd
	if err := reader.Start(); err != nil {
		return err
	}
	splits, err := r.decode(r.completed.splits[subtask])
	if err != nil {
		return err
	}
	for _, s := range splits {
		if err := r.addSplits(subtask, []S{s}); err != nil {
			return err
		}
	}
	return nil
}

func (r *SourceRun[T, S, E]) addSplits(subtask int, splits []S) error {
	if r.observer != nil {
		ids := make([]string, len(splits))
		for i, s := range splits {
			ids[i] = s.SplitID()
		}
		r.observer.added(subtask, ids)
	}
	r.readers[subtask].idle = false
	if len(splits) == 0 {
		return nil // as in the engine, an empty assignment only affects event time
	}
	return r.readers[subtask].reader.AddSplits(splits)
}

func (r *SourceRun[T, S, E]) decode(stored [][]byte) (splits []S, err error) {
	splits = make([]S, len(stored))
	for i, b := range stored {
		if splits[i], err = readback.Decode(r.source.SplitCodec(), b); err != nil {
			return nil, err
		}
	}
	return splits, nil
}

// Step runs the pending calls of the enumerator, and polls each reader once unless it has ended or
// waits for Wake. It reports whether there was any work. After an error, every later Step returns
// that error.
func (r *SourceRun[T, S, E]) Step() (progress bool, err error) {
	if r.err != nil {
		return false, r.err
	}
	defer func() { r.err = err }()
	for {
		select {
		case f := <-r.work:
			progress = true
			if err := f(); err != nil {
				return true, err
			}
			continue
		default:
		}
		break
	}
	for i, rd := range r.readers {
		polled, err := r.poll(i, rd)
		if err != nil {
			return true, err
		}
		progress = progress || polled
	}
	return progress, nil
}

func (r *SourceRun[T, S, E]) poll(i int, rd *sourceReader[T, S]) (bool, error) {
	if rd.woken.Swap(false) {
		rd.idle = false
	}
	if rd.idle || rd.ended {
		return false, nil
	}
	if rd.out == nil {
		rd.out = connector.NewOutput[T](r.Batch)
	}
	rd.out.Reset()
	status, err := rd.reader.Poll(rd.out)
	if err != nil {
		return true, err
	}
	if len(rd.out.Vals) != len(rd.out.Times) {
		return true, fmt.Errorf("Poll emitted %d values but %d timestamps", len(rd.out.Vals), len(rd.out.Times))
	}
	if r.observer != nil {
		if err := r.observer.polled(i, rd.out, status); err != nil {
			return true, err
		}
	}
	for j, v := range rd.out.Vals {
		r.records = append(r.records, Emitted[T]{v, rd.out.Times[j], rd.out.SplitID(), i})
	}
	rd.idle, rd.ended = status == connector.Nothing || status == connector.Held, status == connector.End
	return true, nil
}

// Until calls Step until done returns true, and blocks while there is no work. It returns early if
// the source fails or ctx ends. In the second case the error describes what each reader is waiting
// for.
func (r *SourceRun[T, S, E]) Until(ctx context.Context, done func() bool) error {
	for !done() {
		if ctx.Err() != nil {
			return r.stuck(ctx.Err())
		}
		progress, err := r.Step()
		if err != nil {
			return err
		}
		if progress {
			continue
		}
		select {
		case f := <-r.work:
			r.err = f()
			if r.err != nil {
				return r.err
			}
		case <-r.wake:
		case <-ctx.Done():
		}
	}
	return nil
}

// stuck adds to err the reason why each reader has not ended.
func (r *SourceRun[T, S, E]) stuck(err error) error {
	for i, rd := range r.readers {
		switch {
		case rd.ended:
		case !rd.idle:
			err = fmt.Errorf("%w; reader %d is still busy: its last Poll did not return Nothing", err, i)
		case rd.noMore:
			err = fmt.Errorf("%w; reader %d returned Nothing and never called Wake, although NoMoreSplits was called", err, i)
		default:
			err = fmt.Errorf("%w; reader %d returned Nothing, and neither called Wake nor got a split or NoMoreSplits", err, i)
		}
	}
	return err
}

// Run calls Step until all readers have ended. See [SourceRun.Until] for errors.
func (r *SourceRun[T, S, E]) Run(ctx context.Context) error { return r.Until(ctx, r.Ended) }

// Count calls Step until at least n records have been emitted. See [SourceRun.Until] for errors.
func (r *SourceRun[T, S, E]) Count(ctx context.Context, n int) error {
	return r.Until(ctx, func() bool { return len(r.records) >= n })
}

// Ended reports whether all readers have ended.
func (r *SourceRun[T, S, E]) Ended() bool {
	for _, rd := range r.readers {
		if !rd.ended {
			return false
		}
	}
	return true
}

// Records returns the records emitted so far.
func (r *SourceRun[T, S, E]) Records() []Emitted[T] { return r.records }

// Forget drops the records emitted so far, to save memory in long runs. FailReader cannot roll them
// back.
func (r *SourceRun[T, S, E]) Forget() {
	r.records = r.records[:0]
	r.completed.records = 0
}

// Values returns the values of Records.
func (r *SourceRun[T, S, E]) Values() []T {
	vals := make([]T, len(r.records))
	for i, e := range r.records {
		vals[i] = e.Value
	}
	return vals
}

// Reader returns the reader of a subtask.
func (r *SourceRun[T, S, E]) Reader(subtask int) connector.Reader[T, S] {
	return r.readers[subtask].reader
}

// Enumerator returns the enumerator.
func (r *SourceRun[T, S, E]) Enumerator() connector.Enumerator[S, E] { return r.enumerator }

// Snapshot takes a checkpoint with the given id and returns the encoded state.
func (r *SourceRun[T, S, E]) Snapshot(id int64) (*SourceSnapshot, error) {
	state, err := r.enumerator.Snapshot(id)
	if err != nil {
		return nil, err
	}
	snap := &SourceSnapshot{}
	t := checkpointState{records: len(r.records), assigned: len(r.assigned), splits: make([][][]byte, len(r.readers))}
	if snap.Enumerator, err = r.source.EnumeratorCodec().Append(nil, state); err != nil {
		return nil, err
	}
	if r.observer != nil {
		r.observer.warn(misuse.DroppedEnumeration(r.source.EnumeratorCodec(), state, snap.Enumerator))
	}
	for i, rd := range r.readers {
		splits, err := rd.reader.Snapshot(id)
		if err != nil {
			return nil, err
		}
		for _, s := range splits {
			b, err := r.source.SplitCodec().Append(nil, s)
			if err != nil {
				return nil, err
			}
			t.splits[i] = append(t.splits[i], b)
		}
		if r.observer != nil {
			encoded := func(n int) []byte { return t.splits[i][n] }
			r.observer.warn(misuse.DroppedPosition(r.source.SplitCodec(), splits, encoded, id))
		}
		snap.Splits = append(snap.Splits, t.splits[i]...)
	}
	r.taken[id] = t
	return snap, nil
}

// Complete notifies the enumerator and all readers that checkpoint id is complete.
func (r *SourceRun[T, S, E]) Complete(id int64) error {
	r.complete(id)
	err := r.enumerator.CheckpointComplete(id)
	for _, rd := range r.readers {
		err = errors.Join(err, rd.reader.CheckpointComplete(id))
	}
	return err
}

// Close cancels the attempt's context, waits for asynchronous calls, and closes the readers and the
// enumerator.
func (r *SourceRun[T, S, E]) Close() error {
	r.cancel()
	r.calls.Wait()
	var err error
	for _, rd := range r.readers {
		if rd != nil {
			err = errors.Join(err, rd.reader.Close())
		}
	}
	if r.enumerator != nil {
		err = errors.Join(err, r.enumerator.Close())
	}
	return err
}

// post queues f to run on the goroutine that drives the run.
func (r *SourceRun[T, S, E]) post(f func() error) {
	select {
	case r.work <- f:
	case <-r.ctx.Done():
	}
}
