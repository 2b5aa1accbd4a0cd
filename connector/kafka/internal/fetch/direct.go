package fetch

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Direct fetches record batches with requests of its own, over the connections of a client that
// consumes nothing meanwhile. It neither retries nor follows leaders: after any error, its user must
// call End and let the client continue.
//
// Like the client, it has at most one request or unpolled response for each broker. Only one
// goroutine may use it.
type Direct struct {
	limiter       *Limiter
	order         *fetchOrder
	unpacker      unpacker
	maxWait       time.Duration
	readCommitted bool
	requests      sync.WaitGroup
	// sessions holds the session with each broker, and is nil if the user has disabled sessions. It outlasts
	// a run, so that the next run replaces the sessions instead of filling the brokers' caches.
	sessions map[int32]*session
	ends     sessionEnds

	// run is nil unless Direct is active.
	run *directRun
}

// directRun is the state from Begin to End.
type directRun struct {
	ctx    context.Context
	cancel context.CancelFunc
	parts  map[partition]*directPartition
	// asked has an entry for each leader, which is true until the answer to its request is polled.
	asked map[int32]bool
	// answers has room for an answer of each leader.
	answers chan answer
	// largest is the size of a batch in a response. It follows an increase at once and a decrease slowly.
	largest int64
}

// Position is where a partition is fetched.
type Position struct {
	Topic     string
	TopicID   [16]byte
	Partition int32
	// Next is the next offset, and Epoch the leader epoch of the record before it, or -1.
	Next   int64
	Epoch  int32
	Paused bool
}

type directPartition struct {
	Position
	// Each request names leaderEpoch, so that it fails after any change of the leader.
	leader, leaderEpoch int32
	// verified is true if the leader is known to have the records before Next.
	verified bool
	// lag is the number of readable offsets from Next on. It is 1 until the first response.
	lag int64
}

// newDirect returns nil if the client has options or hooks that only its own fetches honor. user is a
// client without the options of the limiter and the order.
func newDirect(user *kgo.Client, l *Limiter, order *fetchOrder) *Direct {
	if user.OptValue(kgo.Rack).(string) != "" || user.OptValue(kgo.MaxConcurrentFetches).(int) >= 0 ||
		user.OptValue(kgo.DisableFetchCRCValidation).(bool) || user.OptValue(kgo.ConsumePreferringLagFn).(kgo.PreferLagFn) != nil {
		return nil
	}
	for _, hook := range user.OptValue(kgo.WithHooks).([]kgo.Hook) {
		switch hook.(type) {
		case kgo.HookFetchBatchRead, kgo.HookFetchRecordBuffered, kgo.HookFetchRecordUnbuffered, kgo.HookPollStart:
			return nil
		}
	}
	d := &Direct{
		limiter: l, order: order, unpacker: unpacker{decompressor: l.decompressor},
		maxWait: user.OptValue(kgo.FetchMaxWait).(time.Duration), readCommitted: user.OptValue(kgo.FetchIsolationLevel).(int8) == 1,
	}
	if !user.OptValue(kgo.DisableFetchSessions).(bool) {
		d.sessions = map[int32]*session{}
	}
	d.ends.reset()
	for _, pool := range user.OptValue(kgo.WithPools).([]kgo.Pool) {
		switch pool := pool.(type) {
		case *bytePool:
			d.unpacker.pool = pool
		case *recordPool:
		default:
			return nil
		}
	}
	return d
}

// Active reports whether d is between Begin and End. d may be nil.
func (d *Direct) Active() bool { return d != nil && d.run != nil }

// Begin makes d active, unless the client does not know the leader of some partition. It sends no
// request. The client must have consumed the partitions before.
func (d *Direct) Begin(positions []Position) bool {
	r := &directRun{parts: map[partition]*directPartition{}, asked: map[int32]bool{}}
	for _, p := range positions {
		leader, epoch, err := d.limiter.client.PartitionLeader(p.Topic, p.Partition)
		if err != nil || leader < 0 || epoch < p.Epoch {
			return false
		}
		// A leader does not truncate the records of its own epoch.
		r.parts[partition{p.Topic, p.Partition}] = &directPartition{p, leader, epoch, p.Epoch < 0 || p.Epoch == epoch, 1}
		r.asked[leader] = false
	}
	r.answers = make(chan answer, len(r.asked))
	r.ctx, r.cancel = context.WithCancel(context.Background())
	d.run = r
	return true
}

// End cancels the requests, and does not wait for them.
func (d *Direct) End() {
	if d.Active() {
		d.run.cancel()
		d.noteUnpolledSessions()
		d.run = nil
		d.ends.reset()
		for _, s := range d.sessions {
			s.epoch = 0 // The next run may have other topic ids and leader epochs.
		}
	}
}

// Close ends d and waits for its requests. d may be nil.
func (d *Direct) Close() {
	if d != nil {
		d.End()
		d.requests.Wait()
	}
}

// Remove stops fetching a partition. Like Pause and Rewind, it has no effect unless d is active.
func (d *Direct) Remove(topic string, number int32) {
	if d.Active() {
		delete(d.run.parts, partition{topic, number})
	}
}

// Pause pauses or resumes a partition. Poll returns no batches of a paused partition.
func (d *Direct) Pause(topic string, number int32, paused bool) {
	if p := d.find(topic, number); p != nil {
		p.Paused = paused
	}
}

// Rewind makes a partition continue at an offset that Poll has returned.
func (d *Direct) Rewind(topic string, number int32, next int64) {
	if p := d.find(topic, number); p != nil {
		p.Next, p.lag = next, p.lag+p.Next-next
	}
}

func (d *Direct) find(topic string, number int32) *directPartition {
	if !d.Active() {
		return nil
	}
	return d.run.parts[partition{topic, number}]
}

// Poll waits for the response of one broker, and sends the next request. It returns no batches if
// the response has none, or if ctx ends. d must be active.
func (d *Direct) Poll(ctx context.Context) ([]*Batches, error) {
	d.askIdleLeaders()
	var a answer
	select {
	case a = <-d.run.answers:
	case <-ctx.Done():
		return nil, nil
	}
	if a.err != nil {
		d.noteSessionID(a)
		return nil, a.err
	}
	if a.request.inSession() {
		d.sessions[a.request.leader].answered(a)
		d.ends.note(a)
	}
	r := d.run
	r.asked[a.request.leader], r.largest = false, r.largest-r.largest/16
	var taken []*Batches
	for _, b := range a.batches {
		p := d.find(b.Topic, b.Partition)
		if p == nil || p.Paused || p.Next != b.from {
			continue
		}
		p.Next, p.lag = b.end, max(0, b.Readable-b.end)
		if !b.Done() {
			d.order.served(partition{b.Topic, b.Partition}, b.wire)
			taken = append(taken, b)
			r.largest = max(r.largest, b.largest)
		}
	}
	d.askIdleLeaders()
	return taken, nil
}

// askIdleLeaders sends a request to each leader that has none and leads a partition that is not paused.
func (d *Direct) askIdleLeaders() {
	r := d.run
	if !slices.Contains(slices.Collect(maps.Values(r.asked)), false) {
		return
	}
	var lagging int64
	wanted := map[int32][]*directPartition{}
	for _, p := range r.parts {
		if p.lag > 0 {
			lagging++
		}
		if !p.Paused && !r.asked[p.leader] {
			wanted[p.leader] = append(wanted[p.leader], p)
		}
	}
	// The responses, the lists of their batches and the decompressed batches get a third each.
	third, brokers := allowance(d.limiter.budget)/3, int64(len(r.asked))
	for leader, parts := range wanted {
		perBroker, perPartition := d.limiter.sizes(third, d.limiter.pace.limit(leader), brokers, lagging, r.largest)
		req := d.newRequest(leader, d.inOrder(parts), perBroker, perPartition)
		req.room, r.asked[leader] = third/brokers, true
		switch {
		case slices.ContainsFunc(parts, func(p *directPartition) bool { return p.lag > 0 }):
			req.fetch.MaxWaitMillis += int32(d.limiter.pace.extension(leader).Milliseconds())
		case d.sessions != nil: // In a session the broker chooses the order, which matters only with a backlog.
			if d.sessions[leader] == nil {
				d.sessions[leader] = new(session)
			}
			d.sessions[leader].join(req)
		}
		d.requests.Go(func() { r.answers <- req.send(r.ctx) })
	}
}

// inOrder returns the partitions of a request in the order that the client would use.
func (d *Direct) inOrder(parts []*directPartition) []*directPartition {
	lag, numbers := map[string]map[int32]int64{}, map[string][]int32{}
	for _, p := range parts {
		if lag[p.Topic] == nil {
			lag[p.Topic] = map[int32]int64{}
		}
		lag[p.Topic][p.Partition] = p.lag
		numbers[p.Topic] = append(numbers[p.Topic], p.Partition)
	}
	topics, numbers := d.order.order(lag, slices.Collect(maps.Keys(numbers)), numbers)
	parts = parts[:0]
	for _, topic := range topics {
		for _, n := range numbers[topic] {
			parts = append(parts, d.find(topic, n))
		}
	}
	return parts
}

// newRequest returns the request for partitions in which those of a topic are adjacent.
func (d *Direct) newRequest(leader int32, parts []*directPartition, perBroker, perPartition int32) *request {
	req := &request{
		leader: leader, at: time.Now(), broker: d.limiter.client.Broker(int(leader)), unpacker: &d.unpacker,
		fetch: kmsg.NewPtrFetchRequest(), from: make(map[partition]int64, len(parts)), topicIDs: map[string][16]byte{},
	}
	f := req.fetch
	f.MaxWaitMillis = int32(d.maxWait.Milliseconds())
	f.MinBytes = int32(d.limiter.minBytes)
	f.MaxBytes = perBroker
	f.SessionEpoch = -1
	if d.readCommitted {
		f.IsolationLevel = 1
	}
	for i, p := range parts {
		if i == 0 || p.Topic != parts[i-1].Topic {
			f.Topics = append(f.Topics, kmsg.FetchRequestTopic{Topic: p.Topic, TopicID: p.TopicID})
			req.topicIDs[p.Topic] = p.TopicID
		}
		part, topic := kmsg.NewFetchRequestTopicPartition(), &f.Topics[len(f.Topics)-1]
		part.Partition = p.Partition
		part.CurrentLeaderEpoch = p.leaderEpoch
		part.FetchOffset = p.Next
		part.PartitionMaxBytes = perPartition
		topic.Partitions, req.from[partition{p.Topic, p.Partition}] = append(topic.Partitions, part), p.Next
		if !p.verified {
			req.unverified, p.verified = append(req.unverified, *p), true // Otherwise the request fails.
		}
	}
	return req
}
