package kafka

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// poller is the part of a fetcher that does not depend on the element type. It assigns
// partitions to the client, polls records and handles the errors of partitions.
type poller struct {
	config *sourceConfig
	client *kgo.Client
	count  func(string, int64)
	gauge  func(name, split string, value int64)
	admit  admission
	// refused ends, with the cause, when a broker refuses to talk.
	refused context.Context

	splits  map[partition]*reading
	byID    map[string]partition
	added   []Split             // to be admitted
	again   []*reading          // ... once more
	moved   []*reading          // to be reported: ended, or placed elsewhere
	left    []fetched           // polled and not decoded
	suspect map[string]struct{} // topics that may have gone
	failed  error               // to be reported when left is decoded
	gone    sync.Map            // splits whose topic is, by id, until the reader gives them back

	bounded bool      // some split has an end
	looked  time.Time // when endSilent last did
}

// reading is a split and how far it was decoded.
type reading struct {
	Split
	id   string
	seen int64 // Next when endSilent last looked
	void int64 // from Next up to here nothing is to be delivered
	high int64 // the end of what may be read, by the last fetch
}

// fetched is what a poll brought of one partition.
type fetched struct {
	part    partition
	records []*kgo.Record
}

// meter is the part of a reader's context that measures.
type meter interface {
	Count(name string, n int64)
	SetGauge(name, split string, value int64)
}

func newPoller(c *sourceConfig, cl consumer, m meter) *poller {
	return &poller{
		config: c, client: cl.Client, refused: cl.refused, count: m.Count, gauge: m.SetGauge,
		admit:   admission{c, kadm.NewClient(cl.Client), m.Count},
		splits:  map[partition]*reading{},
		byID:    map[string]partition{},
		suspect: map[string]struct{}{},
	}
}

func (f *poller) HandleSplits(added []Split) error {
	f.added = append(f.added, added...)
	for _, s := range added {
		f.byID[s.SplitID()] = s.partition()
	}
	return nil
}

func (f *poller) PauseSplits(pause, resume []string) {
	f.client.PauseFetchPartitions(f.byTopic(pause))
	f.client.ResumeFetchPartitions(f.byTopic(resume))
}

func (f *poller) byTopic(ids []string) map[string][]int32 {
	parts := map[string][]int32{}
	for _, id := range ids {
		if p, ok := f.byID[id]; ok {
			parts[p.topic] = append(parts[p.topic], p.number)
		}
	}
	return parts
}

// start begins to read the added splits, and those that were taken out.
func (f *poller) start(ctx context.Context) error {
	wanted := slices.Clone(f.added)
	for _, r := range f.again {
		wanted = append(wanted, r.Split)
	}
	admitted, err := f.admit.admit(ctx, wanted)
	if f.letGo(err) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("kafka source: %w", err)
	}
	offsets := map[string]map[int32]kgo.Offset{}
	for i, s := range admitted {
		r := &reading{Split: s, id: s.SplitID(), seen: s.Next}
		f.splits[s.partition()] = r
		f.bounded = f.bounded || s.Stop != NoStop
		if s.ended() || s.Next != wanted[i].Next {
			f.moved = append(f.moved, r)
		}
		if s.ended() {
			continue
		}
		if offsets[s.Topic] == nil {
			offsets[s.Topic] = map[int32]kgo.Offset{}
		}
		offsets[s.Topic][s.Partition] = kgo.NewOffset().At(s.Next).WithEpoch(s.LeaderEpoch)
	}
	f.added, f.again, f.looked = nil, nil, time.Now()
	f.client.AddConsumePartitions(offsets)
	return nil
}

// pending is how many records of the split, markers and the like included, were
// there at the last fetch and are not decoded.
func (r *reading) pending() int64 {
	end := r.high
	if r.Stop != NoStop {
		end = min(end, r.Stop)
	}
	return max(0, end-r.Next)
}

// stop stops fetching a partition.
func (f *poller) stop(p partition) {
	f.client.RemoveConsumePartitions(map[string][]int32{p.topic: {p.number}})
}

// poll waits for records, not for ever if splits may end without any or a
// broker refuses to talk, and sorts out errors.
func (f *poller) poll(ctx context.Context) {
	ctx, cancel := until(ctx, f.refused)
	defer cancel()
	if f.bounded {
		ctx, cancel = context.WithTimeout(ctx, silence)
		defer cancel()
	}
	fetches := f.client.PollFetches(ctx)
	fetches.EachPartition(func(p kgo.FetchTopicPartition) {
		part := partition{p.Topic, p.Partition}
		if r := f.splits[part]; r != nil && p.Err == nil {
			r.high = f.config.readable(p.FetchPartition)
			f.gauge("pendingRecords", r.id, r.pending())
		}
		if len(p.Records) > 0 {
			f.left = append(f.left, fetched{part, p.Records})
		}
		if p.Err != nil && (p.Topic != "" || ctx.Err() == nil) {
			f.judge(part, p.Err)
		}
	})
}

// judge decides about an error of a partition.
func (f *poller) judge(p partition, err error) {
	r := f.splits[p]
	switch {
	case r == nil && p.topic != "":
		return // it is not read any more
	case errors.Is(err, kerr.OffsetOutOfRange) && r != nil:
		// Left to itself the client would repeat this as fast as it can. What
		// is right is decided as at the start, behind the records that are left.
		if !slices.Contains(f.again, r) {
			f.stop(p)
			f.again = append(f.again, r)
		}
	case errors.Is(err, kerr.UnknownTopicOrPartition), errors.Is(err, kerr.UnknownTopicID), errors.Is(err, kerr.InconsistentTopicID):
		f.suspect[p.topic] = struct{}{}
	case isTransient(err):
	default:
		f.fail(p, err)
	}
}

func (f *poller) fail(p partition, err error) {
	if f.failed != nil {
		return
	}
	if lost := (*kgo.ErrDataLoss)(nil); errors.As(err, &lost) {
		err = fmt.Errorf("the log was truncated behind what was read (unclean leader election?): %w", err)
	}
	f.failed = fmt.Errorf("kafka source: %s: %w", p, final(err))
}

func isTransient(err error) bool {
	lost := (*kgo.ErrDataLoss)(nil)
	return !isAnswer(err) && !errors.As(err, &lost) && !errors.Is(err, kgo.ErrClientClosed) // the network
}

// verify asks whether suspected topics are still there and the same.
func (f *poller) verify(ctx context.Context) error {
	var splits []Split
	for _, r := range f.splits {
		if _, ok := f.suspect[r.Topic]; ok {
			splits = append(splits, r.Split)
		}
	}
	clear(f.suspect)
	if len(splits) == 0 {
		return nil
	}
	err := retry(ctx, &f.config.client, func(ctx context.Context) error { return f.admit.checkTopics(ctx, splits) })
	if f.letGo(err) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("kafka source: while reading: %w", err)
	}
	pause(ctx, retryPause) // the broker at hand does not know yet
	return nil
}

func (f *poller) Close() error {
	f.client.Close()
	return nil
}
