package kafka

import (
	"context"
	"errors"
	"math"
	"time"

	"github.com/weirstream/weir/connector/kafka/internal/fetch"
	"github.com/weirstream/weir/internal/health"
)

// All splits of a poller are fetched either by the client or by a fetch.Direct, whose batches are
// cheaper to decode. The client begins, and takes over after any error, so it alone follows leaders,
// retries and reports faults. Each change drops the undecoded records and continues at the splits' Next.

// After an error, the client reads for at least a period, which gives it the time to meet the
// cause. The period doubles unless the direct fetches have lasted for the longest one.
const shortestClientPeriod, longestClientPeriod = time.Second, time.Minute

// errQuiet ends a poll of the client that has had neither records nor errors for shortestClientPeriod.
var errQuiet = errors.New("the partitions are quiet")

// directSchedule decides when direct fetches may begin.
type directSchedule struct {
	began, notBefore time.Time
	period           time.Duration
}

func (s *directSchedule) failed(now time.Time) {
	if now.Sub(s.began) >= longestClientPeriod {
		s.period = 0
	}
	s.period = min(max(2*s.period, shortestClientPeriod), longestClientPeriod)
	s.notBefore = now.Add(s.period)
}

// tryDirect takes the splits from the client if its last poll has left nothing to settle, and has either
// had records or been quiet. Quiet partitions cost less traffic with direct fetches.
func (f *poller) tryDirect(quiet bool) {
	now := time.Now()
	isPossible := f.direct != nil && len(f.splits) > 0
	// A poll that has ended early without records does not show that fetching works.
	pollSucceeded := len(f.undecoded) > 0 || quiet
	hasFaults := f.failed != nil || len(f.recheck) > 0 || len(f.suspect) > 0
	inClientPeriod := now.Before(f.schedule.notBefore)
	if !isPossible || !pollSucceeded || hasFaults || inClientPeriod {
		return
	}
	positions := make([]fetch.Position, 0, len(f.splits))
	for p, r := range f.splits {
		positions = append(positions, fetch.Position{Topic: r.Topic, TopicID: r.TopicID, Partition: r.Partition, Next: r.Next, Epoch: r.LeaderEpoch, Paused: f.paused[p]})
	}
	if f.direct.Begin(positions) {
		f.schedule.began = now
		f.dropUndecoded()
		for p := range f.splits {
			f.changes.remove(p) // The client keeps the ids and the leaders of the topics.
		}
		f.changes.apply(f.client)
	}
}

// endDirect returns the splits to the client, if it does not have them.
func (f *poller) endDirect() {
	if !f.direct.Active() {
		return
	}
	f.direct.End()
	f.dropUndecoded()
	for _, r := range f.splits {
		if !r.ended() {
			f.changes.add(r.partition(), r.nextOffset())
		}
	}
	f.lastScan = time.Now()
	f.changes.apply(f.client)
}

// failDirect ends the direct fetches after an error. The client reports the cause if it persists.
func (f *poller) failDirect(err error) {
	f.schedule.failed(time.Now())
	health.Logger(f.meter.Context()).Debug("kafka source leaves fetching to its client", "for", f.schedule.period, "cause", err)
	if isUnknownTopic(err) { // The client would take a recreated topic for a truncated one.
		for p := range f.splits {
			f.suspect[p.topic] = struct{}{}
		}
	}
	f.endDirect()
}

func (f *poller) dropUndecoded() {
	f.undecoded = nil
	for _, r := range f.splits {
		f.takeHeld(r)
	}
}

// pollDirect waits for one response.
func (f *poller) pollDirect(ctx context.Context) {
	all, err := f.direct.Poll(ctx)
	if err != nil {
		f.failDirect(err)
	}
	var polled []fetched
	for _, b := range all {
		part := partition{b.Topic, b.Partition}
		f.probe.fetched(part, b.Readable)
		polled = append(polled, fetched{part: part, batches: b})
	}
	f.enqueue(polled)
}

// decodeChunk decodes the next records of a split's batches, and returns how many it has consumed. It
// may also pass offsets that have no records to deliver. readable is false if it has ended the direct
// fetches instead.
func (f *fetcher) decodeChunk(r *activeSplit, b *fetch.Batches, into elementBatch) (n int, readable bool, err error) {
	c, limits := &f.chunk, fetch.Limits{Records: f.batchLimit, Bytes: f.limiter.BatchBytes(), Stop: r.Stop, Whole: f.decode.many == nil || f.single > 0}
	if r.Stop == NoStop {
		limits.Stop = math.MaxInt64
	}
	if err := b.Peek(c, limits); err != nil {
		f.failDirect(err)
		return 0, false, nil
	}
	acceptsAllValues := !c.HasNil || f.decode.tombstones
	if !limits.Whole && len(c.Values) > 0 && acceptsAllValues {
		if n, err = f.decodeMany(r, c.Values, c.Ends[0]-1, into); err != nil {
			return 0, true, err
		}
		into.Times = append(into.Times, c.Times[:n]...)
		into.Ends = append(into.Ends, c.Ends[:n]...)
	}
	if n < len(c.Values) {
		if !limits.Whole {
			limits.Whole = true
			_ = b.Peek(c, limits) // These records were read without an error.
		}
		if n, err = f.decodeRecords(r, c.Records, into); err != nil {
			return 0, true, err
		}
	}
	r.LeaderEpoch = c.Epoch
	r.Next = b.Discard(c, n)
	return n, true, nil
}
