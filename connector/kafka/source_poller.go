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

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/kafka/internal/client"
	"github.com/weirstream/weir/connector/kafka/internal/fetch"
	"github.com/weirstream/weir/internal/base/backoff"
)

// poller is the part of a fetcher that does not decode. It assigns partitions to the client, polls
// records and handles the errors of partitions.
type poller struct {
	config  *sourceConfig
	client  *kgo.Client
	meter   meter
	probe   *probe
	checker offsetChecker
	// refused is canceled, with the cause, when a broker permanently refuses connections.
	refused context.Context

	splits   map[partition]*activeSplit
	byID     map[string]partition
	added    []Split             // new splits whose offsets are not checked yet
	recheck  []*activeSplit      // splits whose offsets must be checked again
	toReport []*activeSplit      // splits that have ended or were repositioned
	suspect  map[string]struct{} // topics that may have been deleted
	failed   error               // returned by Fetch once no batch is produced
	deleted  sync.Map            // splits of deleted topics, by id, until the reader returns them

	// undecoded holds the polled records that wait for decoding. The next ones are last, so that a resumed split can
	// put its held records before all others without moving them.
	undecoded []fetched
	// heldBytes is the sum over all splits.
	heldBytes int64
	changes   clientChanges

	// limiter is nil if the user has set the size of fetches.
	limiter *fetch.Limiter
	turns   fetch.Turns
	// direct is nil if the user's options need the client's own fetches.
	direct   *fetch.Direct
	schedule directSchedule
	// The client does not fetch a partition that the reader has paused, or whose broker waits for its turn.
	paused, outOfTurn map[partition]bool

	bounded  bool      // some split has a stop offset
	lastScan time.Time // when finishQuietSplits last ran
}

// activeSplit is a split that is being read. Next is the offset up to which it is decoded.
type activeSplit struct {
	Split
	id         string
	nextAtScan int64 // Next at the last call of finishQuietSplits
	emptyTo    int64 // no record from Next up to this offset is ever delivered
	lagging    bool  // the broker had more records than the last poll returned
	aborts     fetch.AbortCheck
	// held has the records from Next on that were polled before the split was paused.
	held      []fetched
	heldBytes int64
	// rewinds counts the calls of rewind, each of which makes the records that were polled before it obsolete.
	rewinds int
	// isRechecked is true once the split is in poller.recheck.
	isRechecked bool
}

// nextOffset returns the position from which the client must fetch.
func (r *activeSplit) nextOffset() kgo.Offset {
	return kgo.NewOffset().At(r.Next).WithEpoch(r.LeaderEpoch)
}

// fetched holds the records or the batches of one partition from one poll.
type fetched struct {
	part     partition
	records  []*kgo.Record
	batches  *fetch.Batches
	detached bool // see detach
	rewinds  int  // that of the split at the time of the poll
}

// meter is the part of a reader's context that records metrics.
type meter interface {
	connector.Counter
	SetGauge(name, split string, value int64)
}

func newPoller(c *sourceConfig, cl consumer, m meter) *poller {
	p := newProbe(c, cl, m)
	return &poller{
		config: c, client: cl.Client, refused: cl.refused, meter: m, probe: p,
		checker: offsetChecker{c, kadm.NewClient(cl.Client), m, p},
		splits:  map[partition]*activeSplit{},
		byID:    map[string]partition{},
		suspect: map[string]struct{}{},
		limiter: cl.limiter, direct: cl.limiter.Direct(), turns: fetch.NewTurns(), paused: map[partition]bool{}, outOfTurn: map[partition]bool{},
	}
}

func (f *poller) HandleSplits(added []Split) error {
	f.added = append(f.added, added...)
	for _, s := range added {
		f.byID[s.SplitID()] = s.partition()
	}
	return nil
}

// start checks the offsets of the splits in added and recheck, and begins to fetch them.
func (f *poller) start(ctx context.Context) error {
	wanted := slices.Clone(f.added)
	for _, r := range f.recheck {
		wanted = append(wanted, r.Split)
	}
	admitted, err := f.checker.check(ctx, wanted)
	if f.dropDeletedTopics(err) {
		return nil
	}
	if err == nil && f.limiter != nil {
		err = f.limiter.Start(ctx, &f.config.Config, len(f.byID))
	}
	if err != nil {
		return fmt.Errorf("kafka source: %w", err)
	}
	f.endDirect()
	for i, s := range admitted {
		if old := f.splits[s.partition()]; old != nil {
			f.takeHeld(old) // The records are fetched again.
		}
		r := &activeSplit{Split: s, id: s.SplitID(), nextAtScan: s.Next}
		f.splits[s.partition()] = r
		f.bounded = f.bounded || s.Stop != NoStop
		if s.ended() || s.Next != wanted[i].Next {
			f.toReport = append(f.toReport, r)
		}
		if s.ended() {
			continue
		}
		f.probe.watch(s)
		f.changes.add(s.partition(), r.nextOffset())
	}
	f.added = nil
	f.recheck = nil
	f.lastScan = time.Now()
	f.changes.apply(f.client)
	return nil
}

// CaughtUp implements splitreader.CatchUpReporter.
func (f *poller) CaughtUp(s Split) time.Time { return f.probe.caughtUp(s) }

// stop stops fetching a partition.
func (f *poller) stop(p partition) {
	f.probe.forget(p)
	f.direct.Remove(p.topic, p.number)
	f.changes.remove(p)
}

// enqueue adds the result of a poll to undecoded.
func (f *poller) enqueue(polled []fetched) {
	for i, l := range polled {
		if r := f.splits[l.part]; r != nil {
			polled[i].rewinds = r.rewinds
		}
	}
	slices.Reverse(polled)
	f.undecoded = append(polled, f.undecoded...)
}

// poll waits for records and handles the errors of partitions. It returns early if a broker refuses
// connections, at the end of a turn, when direct fetches may take over, and after quietPeriod if a split is
// bounded, because such a split may end without further records.
func (f *poller) poll(ctx context.Context) {
	ctx, cancel := client.WithCancelOn(ctx, f.refused)
	defer cancel()
	if f.direct.Active() {
		f.pollDirect(ctx)
		return
	}
	if f.direct != nil {
		ctx, cancel = context.WithTimeoutCause(ctx, shortestClientPeriod, errQuiet)
		defer cancel()
	}
	if f.bounded {
		ctx, cancel = context.WithTimeout(ctx, quietPeriod)
		defer cancel()
	}
	if len(f.turns.Waiting) > 0 {
		ctx, cancel = context.WithTimeout(ctx, fetch.TurnLength)
		defer cancel()
	}
	f.changes.apply(f.client)
	fetches := f.client.PollFetches(ctx)
	var polled []fetched
	fetches.EachPartition(func(p kgo.FetchTopicPartition) {
		part := partition{p.Topic, p.Partition}
		if fetch.IsRefused(p.FetchPartition) {
			p.Err = nil
		}
		if p.Err == nil {
			f.probe.fetched(part, f.config.readable(p.FetchPartition))
		}
		if r := f.splits[part]; r != nil && !f.config.readUncommitted {
			f.refetchDoubtfulGap(r, &p.FetchPartition)
		}
		if len(p.Records) > 0 {
			polled = append(polled, fetched{part: part, records: p.Records})
			if r := f.splits[part]; r != nil {
				r.lagging = p.Records[len(p.Records)-1].Offset+1 < f.config.readable(p.FetchPartition)
			}
		}
		if r := f.splits[part]; r != nil && isCorrupt(p.FetchPartition) {
			f.failCorrupt(r, p.FetchPartition)
		} else if p.Err != nil && (p.Topic != "" || ctx.Err() == nil) {
			f.handleFetchError(part, p.Err)
		}
	})
	f.enqueue(polled)
	if f.limiter != nil {
		f.limiter.SetLagging(f.countLagging())
		f.takeTurns(fetches)
	}
	f.changes.apply(f.client) // The client fetches while the records are decoded.
	f.tryDirect(errors.Is(context.Cause(ctx), errQuiet))
}

// refetchDoubtfulGap cuts a response off where the client may have dropped committed records, and makes
// the client continue there. The client then meets the error of a later batch again.
func (f *poller) refetchDoubtfulGap(r *activeSplit, p *kgo.FetchPartition) {
	n := r.aborts.Trusted(*p, r.Next)
	if n == len(p.Records) {
		return
	}
	gap := r.nextOffset()
	if n > 0 {
		gap = kgo.NewOffset().At(p.Records[n-1].Offset + 1).WithEpoch(p.Records[n-1].LeaderEpoch)
	}
	p.Records, p.Err = p.Records[:n], nil
	f.changes.seek(r.partition(), gap)
}

func (f *poller) countLagging() (n int64) {
	for _, r := range f.splits {
		if r.lagging {
			n++
		}
	}
	return n
}

// isCorrupt reports whether the broker or the client could not read a batch. The client
// has no type for such errors, but unlike those of the network they come with an answer
// of the broker, and so with a high watermark.
func isCorrupt(p kgo.FetchPartition) bool {
	_, answered := errors.AsType[*kerr.Error](p.Err)
	unreadableByClient := p.Err != nil && !answered && p.HighWatermark > 0
	return errors.Is(p.Err, kerr.CorruptMessage) || unreadableByClient
}

func (f *poller) failCorrupt(r *activeSplit, p kgo.FetchPartition) {
	offset := r.Next
	if n := len(p.Records); n > 0 {
		offset = p.Records[n-1].Offset + 1
	}
	if f.failed == nil {
		f.failed = fmt.Errorf("kafka source: %s: the record batch at offset %d is corrupt or cannot be read: %w; "+
			"check the broker's log and disk, make an intact replica the leader, or delete the records up to that batch and set kafka.OnMissingOffset", r.partition(), offset, p.Err)
	}
}

// handleFetchError handles the fetch error of a partition.
func (f *poller) handleFetchError(p partition, err error) {
	r := f.splits[p]
	switch {
	case isUnknownTopic(err):
		// The error may name no partition. While the client verifies a position, it reports only such errors.
		f.suspect[p.topic] = struct{}{}
	case r == nil && p.topic != "":
		return // The partition is no longer read.
	case errors.Is(err, kerr.OffsetOutOfRange) && r != nil:
		// The client would repeat this fetch in a busy loop. Stop fetching, and check the offset as
		// at startup once the polled records are decoded.
		if !r.isRechecked {
			r.isRechecked = true
			f.stop(p)
			f.recheck = append(f.recheck, r)
		}
	case isTransient(err):
		if p.topic != "" {
			err = fmt.Errorf("%s: %w", p, err)
		}
		f.probe.fetchFailed(err)
	default:
		f.fail(p, err)
	}
}

func (f *poller) fail(p partition, err error) {
	if f.failed != nil {
		return
	}
	if lost := (*kgo.ErrDataLoss)(nil); errors.As(err, &lost) {
		err = fmt.Errorf("the log was truncated below the offset already read, possibly by an unclean leader election: %w", err)
	}
	f.failed = fmt.Errorf("kafka source: %s: %w", p, client.MarkFatal(err))
}

func isUnknownTopic(err error) bool {
	return errors.Is(err, kerr.UnknownTopicOrPartition) || errors.Is(err, kerr.UnknownTopicID) || errors.Is(err, kerr.InconsistentTopicID)
}

// isTransient reports whether the source continues after a fetch error. That includes a refused connection,
// because a restarting broker refuses some. If the refusals last, poller.refused ends the source.
func isTransient(err error) bool {
	if client.HandshakeRemedy(err) != "" {
		return true
	}
	lost := (*kgo.ErrDataLoss)(nil)
	return !client.IsPermanent(err) && !errors.As(err, &lost) && !errors.Is(err, kgo.ErrClientClosed) // for example, a network error
}

// verifyTopics checks whether the suspect topics were deleted or recreated.
func (f *poller) verifyTopics(ctx context.Context) error {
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
	err := f.config.Await(ctx, "checking Kafka topics", func(ctx context.Context) error { return f.checker.checkTopics(ctx, splits) })
	if f.dropDeletedTopics(err) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("kafka source: while reading: %w", err)
	}
	backoff.Sleep(ctx, client.RetryPause) // The topics exist, but the broker's metadata is stale.
	return nil
}

func (f *poller) Close() error {
	f.probe.close()
	// The client begins to fetch an added partition when its metadata arrives, even while it closes. A
	// response to that fetch would never be polled, and would keep a goroutine of the client alive.
	for p := range f.splits {
		f.changes.remove(p)
	}
	f.changes.apply(f.client)
	f.direct.CloseSessions()
	f.client.Close()
	f.direct.Close()
	return nil
}

// takeTurns reports a poll to f.turns, and pauses the partitions of the brokers that must wait.
func (f *poller) takeTurns(fetches kgo.Fetches) {
	now := time.Now()
	for i := range fetches {
		var from partition
		served := false
		fetches[i : i+1].EachPartition(func(p kgo.FetchTopicPartition) {
			if len(p.Records) > 0 || fetch.IsRefused(p.FetchPartition) {
				from, served = partition{p.Topic, p.Partition}, served || len(p.Records) > 0
			}
		})
		if from.topic != "" {
			f.turns.Observe(f.leaderOf(from), served, now)
		}
	}
	if !f.turns.Advance(now) {
		return
	}
	clear(f.outOfTurn)
	for p := range f.splits {
		if f.turns.Waiting[f.leaderOf(p)] {
			f.outOfTurn[p] = true
		}
		f.notePause(p)
	}
}

// leaderOf returns the leader of a partition, or -1 if it is unknown.
func (f *poller) leaderOf(p partition) int32 {
	leader, _, _ := f.client.PartitionLeader(p.topic, p.number)
	return leader
}
