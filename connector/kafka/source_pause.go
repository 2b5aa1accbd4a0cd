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
	for i, id := range slices.Concat(pause, resume) {
		p, ok := f.byID[id]
		if !ok {
			continue
		}
		f.paused[p] = i < len(pause)
		f.direct.Pause(p.topic, p.number, f.paused[p])
		f.notePause(p)
		if r := f.splits[p]; r != nil && !f.paused[p] {
			for _, l := range slices.Backward(f.takeHeld(r)) {
				f.undecoded = append(f.undecoded, l)
			}
		}
	}
}

// notePause makes the client pause or resume a partition, according to paused and outOfTurn.
func (f *poller) notePause(p partition) { f.changes.pause(p, f.isPaused(p)) }

func (f *poller) isPaused(p partition) bool { return f.paused[p] || f.outOfTurn[p] }

// takeHeld removes and returns the held records of a split.
func (f *poller) takeHeld(r *activeSplit) []fetched {
	held := r.held
	f.heldBytes -= r.heldBytes
	r.held, r.heldBytes = nil, 0
	return held
}

// hold keeps the polled records of a paused split until the split is resumed. If they exceed the
// allowance, hold drops them instead, and they are fetched again. Waiting for room could
// stall the splits that the paused split waits for.
func (f *poller) hold(r *activeSplit, l fetched) {
	size := l.bytes()
	if f.limiter != nil && f.heldBytes > 0 && f.heldBytes+size > f.limiter.HeldLimit() {
		f.rewind(r)
		return
	}
	l.detach()
	r.held = append(r.held, l)
	r.heldBytes += size
	f.heldBytes += size
}

// rewind drops all undecoded records of a split, and makes the fetches continue at r.Next.
func (f *poller) rewind(r *activeSplit) {
	f.takeHeld(r)
	r.rewinds++
	if f.direct.Active() {
		f.direct.Rewind(r.Topic, r.Partition, r.Next)
		return
	}
	if r.isRechecked {
		return // start assigns the partition again.
	}
	f.changes.seek(r.partition(), r.nextOffset())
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
