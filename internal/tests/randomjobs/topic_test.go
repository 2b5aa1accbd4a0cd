//go:build long

package randomjobs

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
)

// topic is a source that behaves like a topic of Kafka, but needs no socket and thus runs in virtual time.
type topic struct {
	bounded bool
	slow    *slowStart

	mu         sync.Mutex
	partitions [][]record
	// sealed is true once a bounded topic has all its records.
	sealed  bool
	readers map[*topicReader]bool
}

// listingTime is how long an enumerator takes to find the partitions. Other sources run ahead meanwhile.
const listingTime = 20 * ms

func newTopic(partitions int, bounded bool, slow *slowStart) *topic {
	return &topic{
		bounded: bounded, slow: slow, partitions: make([][]record, partitions), readers: map[*topicReader]bool{},
	}
}

func (t *topic) write(partition int, batch []record) {
	t.change(func() { t.partitions[partition] = append(t.partitions[partition], batch...) })
}

func (t *topic) seal() { t.change(func() { t.sealed = true }) }

// growingTopic gains a partition with each write, up to maxPartitions, and spreads the records over all partitions.
type growingTopic struct{ *topic }

const maxPartitions = 4

func (t growingTopic) write(_ int, batch []record) {
	t.change(func() {
		if len(t.partitions) < maxPartitions {
			t.partitions = append(t.partitions, nil)
		}
		for i, v := range batch {
			p := i % len(t.partitions)
			t.partitions[p] = append(t.partitions[p], v)
		}
	})
}

func (t *topic) partitionCount() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.partitions)
}

func (t *topic) change(apply func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	apply()
	for r := range t.readers {
		r.ctx.Wake()
	}
}

func (t *topic) unread(p position) (rest []record, sealed bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.partitions[p.Partition][p.Next:], t.sealed
}

type position struct{ Partition, Next int }

func (p position) SplitID() string { return strconv.Itoa(p.Partition) }

func (t *topic) Bounded() bool                   { return t.bounded }
func (t *topic) ReportsBacklog() bool            { return !t.bounded }
func (*topic) SplitCodec() codec.Codec[position] { return codec.JSON[position]() }
func (*topic) EnumeratorCodec() codec.Codec[int] { return codec.JSON[int]() }

func (t *topic) NewEnumerator(
	ctx connector.EnumeratorContext[position], assigned *int,
) (connector.Enumerator[position, int], error) {
	e := &topicEnumerator{topic: t, ctx: ctx}
	if assigned != nil {
		e.assigned = *assigned
	}
	return e, nil
}

func (t *topic) NewReader(ctx connector.ReaderContext) (connector.Reader[record, position], error) {
	r := &topicReader{topic: t, ctx: ctx, paused: map[string]bool{}}
	t.change(func() { t.readers[r] = true })
	return r, nil
}

// topicEnumerator assigns all new partitions at once, when it has listed them and all readers have registered.
type topicEnumerator struct {
	topic *topic
	ctx   connector.EnumeratorContext[position]
	// assigned and listed are numbers of partitions. The first is the stored state.
	assigned, listed int
	// answered is true once the readers of this attempt have had an assignment.
	answered bool
	// endRound ends the round of discovery. It is nil before the first listing.
	endRound func()
}

func (e *topicEnumerator) Start() error {
	discovery := connector.NewDiscovery(e.ctx.Context())
	var period time.Duration
	if discovery != nil {
		period = discoveryInterval
	}
	list := func(context.Context) (any, error) {
		endRound := discovery.Begin()
		e.topic.slow.listing.wait()
		<-time.After(listingTime)
		return endRound, nil
	}
	e.ctx.CallAsync(list, func(endRound any, _ error) error {
		e.endRound, _ = endRound.(func())
		e.listed = e.topic.partitionCount()
		return e.assign()
	}, 0, period)
	return nil
}

func (e *topicEnumerator) assign() error {
	readers := e.ctx.Parallelism()
	if e.endRound == nil || len(e.ctx.Readers()) < readers {
		return nil
	}
	defer e.endRound()
	if e.answered && e.assigned == e.listed {
		return nil
	}
	var err error
	for subtask := range readers {
		var own []position
		for p := e.assigned; p < e.listed; p++ {
			if p%readers == subtask {
				own = append(own, position{Partition: p})
			}
		}
		if len(own) > 0 {
			err = errors.Join(err, e.ctx.Assign(subtask, own...))
		}
		err = errors.Join(err, e.ctx.Assign(subtask)) // The reader then knows its whole backlog.
		if e.topic.bounded {
			err = errors.Join(err, e.ctx.NoMoreSplits(subtask))
		}
	}
	e.assigned, e.answered = e.listed, true
	return err
}

func (e *topicEnumerator) AddReader(int) error                { return e.assign() }
func (e *topicEnumerator) Snapshot(int64) (int, error)        { return e.assigned, nil }
func (*topicEnumerator) HandleSplitRequest(int, string) error { return nil }
func (*topicEnumerator) HandleSourceEvent(int, any) error     { return nil }
func (*topicEnumerator) CheckpointComplete(int64) error       { return nil }
func (*topicEnumerator) Close() error                         { return nil }

func (*topicEnumerator) AddSplitsBack([]position, int) error {
	return errors.New("a region with an exactly-once sink has restarted alone")
}

// topicReader is unfair: it reads the first of its partitions that has records.
type topicReader struct {
	topic            *topic
	ctx              connector.ReaderContext
	splits           []position
	paused           map[string]bool
	answered, noMore bool
}

func (r *topicReader) Start() error {
	r.topic.slow.opening.wait()
	return nil
}

func (r *topicReader) Poll(out *connector.Output[record]) (connector.Status, error) {
	for i, p := range r.splits {
		rest, sealed := r.topic.unread(p)
		if len(rest) == 0 && sealed {
			out.FinishSplit(p.SplitID())
			r.splits = slices.Delete(r.splits, i, i+1)
			return connector.More, nil
		}
		if len(rest) == 0 || r.paused[p.SplitID()] {
			continue
		}
		out.SetSplit(p.SplitID())
		out.Limit(8) // Barriers then fall within a round.
		for _, v := range rest[:min(len(rest), out.Room())] {
			out.EmitAt(v, v.At)
			r.splits[i].Next++
		}
		return connector.More, nil
	}
	if r.noMore && len(r.splits) == 0 {
		return connector.End, nil
	}
	return connector.Nothing, nil
}

func (r *topicReader) CaughtUp(split string) (time.Time, bool) {
	for _, p := range r.splits {
		if rest, _ := r.topic.unread(p); p.SplitID() == split && len(rest) == 0 {
			return time.Now(), true
		}
	}
	return time.Time{}, true
}

func (r *topicReader) InitialBacklog() (n int64, ok bool) {
	if !r.answered {
		return -1, !r.topic.bounded
	}
	for _, p := range r.splits {
		rest, _ := r.topic.unread(p)
		n += int64(len(rest))
	}
	return n, !r.topic.bounded
}

func (r *topicReader) AddSplits(splits []position) error {
	r.splits = append(r.splits, splits...)
	r.answered = r.answered || len(splits) == 0
	return nil
}

func (r *topicReader) PauseSplits(pause, resume []string) error {
	for _, id := range pause {
		r.paused[id] = true
	}
	for _, id := range resume {
		delete(r.paused, id)
	}
	return nil
}

func (r *topicReader) NoMoreSplits() error {
	r.noMore = true
	return nil
}

func (r *topicReader) Close() error {
	r.topic.change(func() { delete(r.topic.readers, r) })
	return nil
}

func (r *topicReader) Snapshot(int64) ([]position, error) { return slices.Clone(r.splits), nil }
func (*topicReader) HandleEvent(any) error                { return nil }
func (*topicReader) CheckpointComplete(int64) error       { return nil }
