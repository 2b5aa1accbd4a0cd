package funcsource_test

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/connector/funcsource"
)

// The acceptance suite needs a bounded input that it can read again. The type replayed plays the senders or the
// queue: it remembers how many records a snapshot holds, and delivers the rest to the real reader.

const suiteRecords = 12

func TestAcceptance(t *testing.T) {
	want := make([]int, suiteRecords)
	for i := range want {
		want[i] = i
	}
	for name, open := range map[string]func(*replayReader) testSource{"Send": bySend, "Receive": byReceive} {
		t.Run(name, func(t *testing.T) {
			connectortest.TestSource(t, connectortest.SourceSuite[int, position, []position]{
				New:  func() connector.Source[int, position, []position] { return replayed{open} },
				Want: want, Time: func(n int) int64 { return int64(n) },
			})
		})
	}
}

// bySend sends each record when the one before it has been emitted, which keeps their order.
func bySend(r *replayReader) testSource {
	source := funcsource.New[int]()
	r.next = func(n int) { r.senders.Go(func() { _ = source.Send(r.open, n) }) }
	return source
}

func byReceive(r *replayReader) testSource {
	r.next = func(int) {}
	return funcsource.Receive(func(ctx context.Context, emit funcsource.Emit[int]) error {
		for n := r.from; n < suiteRecords; n++ {
			if err := emit(nil, n); err != nil {
				return err
			}
		}
		<-ctx.Done()
		return nil
	})
}

type position struct{ Next int }

func (position) SplitID() string { return funcsource.Split{}.SplitID() }

type replayed struct {
	open func(*replayReader) testSource
}

func (replayed) Bounded() bool                            { return true }
func (replayed) ReassignSplits() bool                     { return true }
func (replayed) SplitCodec() codec.Codec[position]        { return codec.JSON[position]() }
func (replayed) EnumeratorCodec() codec.Codec[[]position] { return codec.JSON[[]position]() }

func (replayed) NewEnumerator(ctx connector.EnumeratorContext[position], restored *[]position) (connector.Enumerator[position, []position], error) {
	if restored == nil {
		restored = &[]position{{}}
	}
	return &replayEnumerator{ctx, *restored}, nil
}

func (s replayed) NewReader(ctx connector.ReaderContext) (_ connector.Reader[int, position], err error) {
	r := &replayReader{}
	r.open, r.cancel = context.WithCancel(context.Background())
	r.Reader, err = s.open(r).NewReader(withCheckpoints{ctx})
	return r, err
}

type withCheckpoints struct{ connector.ReaderContext }

func (withCheckpoints) Config() connector.Config {
	return connector.Config{CheckpointInterval: time.Hour}
}

type replayEnumerator struct {
	ctx        connector.EnumeratorContext[position]
	unassigned []position
}

func (e *replayEnumerator) AddReader(subtask int) error {
	if subtask == 0 {
		if err := e.ctx.Assign(0, e.unassigned...); err != nil {
			return err
		}
		e.unassigned = nil
	}
	return e.ctx.NoMoreSplits(subtask)
}

func (e *replayEnumerator) AddSplitsBack(splits []position, _ int) error {
	e.unassigned = append(e.unassigned, splits...)
	return nil
}

func (e *replayEnumerator) Snapshot(int64) ([]position, error) {
	return slices.Clone(e.unassigned), nil
}
func (*replayEnumerator) Start() error                         { return nil }
func (*replayEnumerator) HandleSplitRequest(int, string) error { return nil }
func (*replayEnumerator) HandleSourceEvent(int, any) error     { return nil }
func (*replayEnumerator) CheckpointComplete(int64) error       { return nil }
func (*replayEnumerator) Close() error                         { return nil }

type replayReader struct {
	connector.Reader[int, funcsource.Split]
	// next is told which record the reader needs next.
	next            func(n int)
	senders         sync.WaitGroup
	open            context.Context
	cancel          context.CancelFunc
	from, emitted   int
	reading, noMore bool
}

func (r *replayReader) AddSplits(splits []position) error {
	r.reading = true
	r.from = splits[0].Next
	r.emitted = splits[0].Next
	r.next(r.from)
	return r.Reader.AddSplits([]funcsource.Split{{}})
}

func (r *replayReader) Poll(out *connector.Output[int]) (connector.Status, error) {
	if !r.reading && r.noMore {
		return connector.End, nil
	}
	status, err := r.Reader.Poll(out)
	r.emitted += len(out.Vals)
	switch {
	case r.reading && r.emitted == suiteRecords:
		r.reading, status = false, connector.More
		out.FinishSplit(position{}.SplitID())
	case len(out.Vals) > 0:
		r.next(r.emitted)
	}
	return status, err
}

func (r *replayReader) Snapshot(checkpoint int64) ([]position, error) {
	if _, err := r.Reader.Snapshot(checkpoint); err != nil || !r.reading {
		return nil, err
	}
	return []position{{r.emitted}}, nil
}

func (r *replayReader) NoMoreSplits() error {
	r.noMore = true
	return nil
}

func (r *replayReader) Close() error {
	defer r.senders.Wait()
	r.cancel()
	return r.Reader.Close()
}
