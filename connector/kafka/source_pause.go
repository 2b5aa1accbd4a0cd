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
		f.direct.Pause(p.topic, p.number, f.paused[p])
		if r := f.splits[p]; r != nil && !f.paused[p] && len(r.held) > 0 {
			f.undecoded = slices.Insert(f.undecoded, 0, r.held...)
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
// allowance, hold drops them instead, and they are fetched again. Waiting for room could
// stall the splits that the paused split waits for.
func (f *poller) hold(r *activeSplit, l fetched) {
	var others int64
	for _, other := range f.splits {
		others += other.heldBytes
	}
	size := l.bytes()
	if f.limiter != nil && others > 0 && others+size > f.limiter.HeldLimit() {
		f.rewind(r)
		return
	}
	l.detach()
	r.held, r.heldBytes = append(r.held, l), r.heldBytes+size
}

// rewind drops all undecoded records of a split, and makes the fetches continue at r.Next.
func (f *poller) rewind(r *activeSplit) {
	r.held, r.heldBytes = nil, 0
	f.undecoded = slices.DeleteFunc(f.undecoded, func(l fetched) bool { return l.part == r.partition() })
	if f.direct.Active() {
		f.direct.Rewind(r.Topic, r.Partition, r.Next)
		return
	}
	if slices.Contains(f.recheck, r) {
		return // start assigns the partition again.
	}
	f.seek(r.partition(), r.nextOffset())
}

// bytes returns the memory of the records after detach.
func (l *fetched) bytes() (n int64) {
	if l.batches != nil {
		return l.batches.Bytes()
	}
	for _, rec := range l.records {
		n += payloadBytes(rec) + fetch.RecordOverhead
	}
	return n
}

// detach replaces the records with copies, because a record keeps its whole response in memory.
func (l *fetched) detach() {
	if l.detached {
		return
	}
	l.detached = true
	if l.batches != nil {
		l.batches.Detach()
	}
	for i, rec := range l.records {
		c := *rec
		c.Context = nil
		c.Key = bytes.Clone(c.Key)
		c.Value = bytes.Clone(c.Value)
		for j, h := range c.Headers {
			c.Headers[j] = kgo.RecordHeader{Key: strings.Clone(h.Key), Value: bytes.Clone(h.Value)}
		}
		rec.Recycle()
		l.records[i] = &c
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
