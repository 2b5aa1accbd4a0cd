package kafka

import (
	"bytes"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/connector/kafka/internal/fetch"
)

// PauseSplits implements splitreader.Pauser.
func (f *poller) PauseSplits(pause, resume []string) {
	var changed []partition
	for i, id := range slices.Concat(pause, resume) {
		p, ok := f.byID[id]
		if !ok {
			continue
		}
		changed = append(changed, p)
		f.paused[p] = i < len(pause)
		if r := f.splits[p]; r != nil && !f.paused[p] && len(r.held) > 0 {
			f.undecoded = slices.Insert(f.undecoded, 0, fetched{part: p, records: r.held, detached: true})
			r.held, r.heldBytes = nil, 0
		}
	}
	f.applyPauses(changed)
}

// applyPauses pauses or resumes the fetching of partitions, according to paused and outOfTurn.
func (f *poller) applyPauses(parts []partition) {
	pause, resume := map[string][]int32{}, map[string][]int32{}
	for _, p := range parts {
		if f.paused[p] || f.outOfTurn[p] {
			pause[p.topic] = append(pause[p.topic], p.number)
		} else {
			resume[p.topic] = append(resume[p.topic], p.number)
		}
	}
	f.client.PauseFetchPartitions(pause)
	f.client.ResumeFetchPartitions(resume)
}

// hold keeps the polled records of a paused split until the split is resumed. If they exceed the
// allowance, hold drops them instead, and the client fetches them again. Waiting for room could
// stall the splits that the paused split waits for.
func (f *poller) hold(r *activeSplit, l fetched) {
	var others int64
	for _, other := range f.splits {
		others += other.heldBytes
	}
	var size int64
	for _, rec := range l.records {
		size += payloadBytes(rec) + fetch.RecordOverhead
	}
	if f.limiter != nil && others > 0 && others+size > f.limiter.HeldLimit() {
		f.rewind(r)
		return
	}
	if !l.detached {
		detachRecords(l.records)
	}
	r.held, r.heldBytes = append(r.held, l.records...), r.heldBytes+size
}

// rewind drops all undecoded records of a split, and makes the client continue at r.Next.
func (f *poller) rewind(r *activeSplit) {
	r.held, r.heldBytes = nil, 0
	f.undecoded = slices.DeleteFunc(f.undecoded, func(l fetched) bool { return l.part == r.partition() })
	if slices.Contains(f.recheck, r) {
		return // start assigns the partition again.
	}
	f.client.RemoveConsumePartitions(map[string][]int32{r.Topic: {r.Partition}})
	f.client.AddConsumePartitions(map[string]map[int32]kgo.Offset{r.Topic: {r.Partition: r.nextOffset()}})
}

// detachRecords replaces records with copies, because a record keeps its whole response in memory.
func detachRecords(records []*kgo.Record) {
	for i, rec := range records {
		c := *rec
		c.Context, c.Key, c.Value = nil, bytes.Clone(c.Key), bytes.Clone(c.Value)
		for j, h := range c.Headers {
			c.Headers[j] = kgo.RecordHeader{Key: strings.Clone(h.Key), Value: bytes.Clone(h.Value)}
		}
		rec.Recycle()
		records[i] = &c
	}
}

// payloadBytes returns the size of a record's key, value and headers.
func payloadBytes(rec *kgo.Record) int64 {
	n := len(rec.Key) + len(rec.Value)
	for _, h := range rec.Headers {
		n += len(h.Key) + len(h.Value)
	}
	return int64(n)
}
