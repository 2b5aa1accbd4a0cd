package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/internal/badrecord"
	"github.com/weirstream/weir/connector/internal/decodelimit"
	"github.com/weirstream/weir/connector/kafka/internal/fetch"
	"github.com/weirstream/weir/connector/splitreader"
	"github.com/weirstream/weir/internal/base/redact"
	"github.com/weirstream/weir/internal/jobcontext"
)

// batchRecords is the maximum number of elements in a batch. The last record may exceed it by
// decoding to several elements.
const batchRecords = 1024

// fetcher polls the client and decodes the records into batches, each from one split.
type fetcher struct {
	*poller
	decode decoding
	values [][]byte    // scratch space for batch decoding
	chunk  fetch.Chunk // scratch space for direct fetches
	single int         // how many of the next records are decoded one by one

	// limit bounds the time to decode a batch. batchLimit is its value for the current batch, or 0
	// for batchRecords.
	limit      decodelimit.Limit
	batchLimit int

	warning splitreader.PanicWarning
}

func newFetcher(c *sourceConfig, cl consumer, d decoding, m meter, log *slog.Logger) *fetcher {
	return &fetcher{poller: newPoller(c, cl, m), decode: d, warning: splitreader.PanicWarning{Log: log}}
}

func (f *fetcher) Fetch(ctx context.Context, into elementBatch) error {
	for {
		f.decodeNext(into)
		if into.Split != "" {
			return nil
		}
		if f.failed != nil {
			return f.failed
		}
		if len(f.added)+len(f.recheck) > 0 {
			if err := f.start(ctx); err != nil {
				return err
			}
		}
		if len(f.toReport) > 0 {
			f.report(into)
			return nil
		}
		if len(f.suspect) > 0 {
			if err := f.verifyTopics(ctx); err != nil {
				return err
			}
			continue
		}
		if f.bounded && !f.direct.Active() && time.Since(f.lastScan) >= quietPeriod && mayScan(f.limiter, f.lastScan) {
			f.finishQuietSplits(ctx)
			if len(f.toReport) > 0 {
				continue
			}
		}
		f.poll(ctx)
		if len(f.undecoded) > 0 {
			continue
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if f.refused.Err() != nil {
			return fmt.Errorf("kafka source: %w", context.Cause(f.refused))
		}
	}
}

// report returns an empty batch for a split that has ended or was repositioned.
func (f *fetcher) report(into elementBatch) {
	r := f.toReport[0]
	f.toReport = f.toReport[1:]
	f.finishBatch(r, into)
}

// finishBatch sets the split and position of a batch, and removes the split if it has ended.
func (f *fetcher) finishBatch(r *activeSplit, into elementBatch) {
	into.Split = r.id
	into.End = r.Next
	into.Epoch = int64(r.LeaderEpoch)
	into.Position = offsetPosition
	if n := len(into.Vals); n > 0 {
		f.probe.enqueued(r.partition(), r.id, n)
	}
	if r.ended() {
		into.Finished = true
		f.stop(r.partition())
		f.takeHeld(r)
		delete(f.splits, r.partition())
		delete(f.byID, r.id)
		delete(f.paused, r.partition())
		delete(f.outOfTurn, r.partition())
		f.notePause(r.partition()) // The partition of a deleted topic may return.
		if len(f.splits) == 0 {    // No poll may follow.
			f.changes.apply(f.client)
		}
		return
	}
	f.probe.moved(r.partition(), r.Next)
}

// decodeNext decodes at most one batch from the polled records.
func (f *fetcher) decodeNext(into elementBatch) {
	for len(f.undecoded) > 0 && f.failed == nil {
		l := &f.undecoded[len(f.undecoded)-1]
		r := f.splits[l.part]
		if r == nil || r.rewinds != l.rewinds { // The split has ended or was rewound since the poll.
			f.takeUndecoded()
			continue
		}
		if f.paused[l.part] {
			f.hold(r, f.takeUndecoded())
			continue
		}
		f.batchLimit = f.limit.Next(batchRecords)
		began := time.Now()
		if l.batches != nil {
			n, readable, err := f.decodeChunk(r, l.batches, into)
			f.limit.Observe(n, time.Since(began))
			f.failed = err
			if readable && err == nil {
				if l.batches.Done() {
					f.takeUndecoded()
				}
				f.finishBatch(r, into)
			}
			return
		}
		n, err := f.decodeRecords(r, oneBatch(l.records, f.batchLimit, f.limiter.BatchBytes()), into)
		f.limit.Observe(n, time.Since(began))
		if err != nil {
			// The records before the failing record are read again after the restart.
			f.failed = err
			return
		}
		l.records = l.records[n:]
		if len(l.records) == 0 {
			f.takeUndecoded()
		}
		if n > 0 {
			f.finishBatch(r, into)
			return
		}
		if r.ended() {
			f.finishBatch(r, into)
			return
		}
	}
	if len(f.undecoded) == 0 {
		f.undecoded = nil
	}
}

// takeUndecoded removes and returns the next element of undecoded.
func (f *poller) takeUndecoded() fetched {
	last := len(f.undecoded) - 1
	l := f.undecoded[last]
	f.undecoded[last] = fetched{}
	f.undecoded = f.undecoded[:last]
	return l
}

// oneBatch cuts records off at batchBytes, if the first limit records reach that size.
func oneBatch(records []*kgo.Record, limit, batchBytes int) []*kgo.Record {
	var size int64
	for i, rec := range records[:min(len(records), limit)] {
		size += payloadBytes(rec)
		if size >= int64(batchBytes) {
			return records[:i+1]
		}
	}
	return records
}

// decodeRecords decodes records of one split and returns how many it has consumed.
func (f *fetcher) decodeRecords(r *activeSplit, records []*kgo.Record, into elementBatch) (taken int, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = &UndecodableError{r.Topic, r.Partition, records[taken].Offset, fmt.Errorf("the kafka.OnUndecodable function panicked: %v\n%s", p, debug.Stack())}
		}
	}()
	for taken < len(records) && len(into.Vals) < cmp.Or(f.batchLimit, batchRecords) {
		n, err := f.decodeTogether(r, records[taken:], taken == 0, into)
		if err != nil {
			return taken, err
		}
		if n > 0 {
			taken += n
			continue
		}
		rec := records[taken]
		switch {
		case r.ended() || r.stopsBefore(rec.Offset):
			r.Next = max(r.Next, r.Stop)
			return len(records), nil
		case rec.Offset < r.Next:
			taken++
			continue
		case taken > 0 && rec.LeaderEpoch != r.LeaderEpoch:
			return taken, nil // All records of a batch have the same leader epoch.
		}
		if r.table.reload == jobcontext.RepeatedKey && rec.Offset < r.table.repeatsTo {
			rec.Value = nil // The table has the value, so only the key is decoded.
		}
		if !rec.Attrs.IsControl() {
			if err := f.decodeRecord(rec, into); err != nil {
				return taken, err
			}
		}
		f.single = max(0, f.single-1)
		r.Next, r.LeaderEpoch = rec.Offset+1, rec.LeaderEpoch
		rec.Recycle()
		taken++
	}
	return taken, nil
}

// decodeTogether batch-decodes the leading records that need no special handling, and returns their
// number. If any of them is undecodable, it returns 0 and arranges for all of them to be decoded
// one by one.
func (f *fetcher) decodeTogether(r *activeSplit, records []*kgo.Record, first bool, into elementBatch) (int, error) {
	if f.decode.many == nil || f.single > 0 {
		return 0, nil
	}
	epoch, next := r.LeaderEpoch, r.Next
	if first {
		epoch = records[0].LeaderEpoch
	}
	f.values = f.values[:0]
	for _, rec := range records[:min(len(records), cmp.Or(f.batchLimit, batchRecords)-len(into.Vals))] {
		if rec.Offset < next || r.stopsBefore(rec.Offset) || rec.LeaderEpoch != epoch || rec.Attrs.IsControl() {
			break
		}
		if rec.Value == nil && !f.decode.tombstones {
			break
		}
		next = rec.Offset + 1
		f.values = append(f.values, rec.Value)
	}
	if len(f.values) == 0 {
		return 0, nil
	}
	n, err := f.decodeMany(r, f.values, records[0].Offset, into)
	if n == 0 {
		return 0, err
	}
	for _, rec := range records[:n] {
		into.Times = append(into.Times, millis(rec))
		into.Ends = append(into.Ends, rec.Offset+1)
		rec.Recycle()
	}
	r.Next, r.LeaderEpoch = next, epoch
	return n, nil
}

// decodeMany appends the elements of values, which begin at an offset, and returns their number. If
// any value is undecodable, it returns 0 and sets f.single.
func (f *fetcher) decodeMany(r *activeSplit, values [][]byte, offset int64, into elementBatch) (int, error) {
	if ok, err := f.decode.many(into, values, &f.warning); err != nil {
		return 0, fmt.Errorf("kafka source: %s from offset %d: %w", r.partition(), offset, err)
	} else if !ok {
		f.single = len(values)
		return 0, nil
	}
	return len(values), nil
}

// decodeRecord decodes a record, and applies the source's policy if it is undecodable.
func (f *fetcher) decodeRecord(rec *kgo.Record, into elementBatch) error {
	before := len(into.Vals)
	err := f.decodeGuarded(rec, into)
	if err == nil {
		return nil
	}
	into.Vals = into.Vals[:before]
	into.Times = into.Times[:before]
	into.Ends = into.Ends[:before]
	switch ctx := f.meter.Context(); {
	case errors.Is(err, codec.ErrUnavailable):
		return fmt.Errorf("kafka source: decode %s[%d] at offset %d: %w", rec.Topic, rec.Partition, rec.Offset, err)
	case errors.Is(err, badrecord.ErrSkippedType):
		badrecord.SkipType(f.meter, recordName(rec), err)
		return nil
	case badrecord.SetsAside(ctx, err, f.config.undecodable != nil):
		f.meter.Count("recordsUndecodable", 1)
		into.SetAside(connector.BadRecord{Data: rec.Value, Key: string(rec.Key), Position: offsetPosition(rec.Offset+1, 0), EventTime: millis(rec), Err: err})
		return nil
	case badrecord.IsPanic(err), f.config.undecodable == nil && !f.config.skip:
		return badrecord.WithRemedy(ctx, &UndecodableError{rec.Topic, rec.Partition, rec.Offset, err})
	case f.config.undecodable != nil:
		var r Record
		r.fill(rec)
		if f.decode.copies {
			r.detach()
		}
		if err := f.config.undecodable(r, err); err != nil {
			return fmt.Errorf("kafka source: the kafka.OnUndecodable function failed for %s[%d] offset %d: %w", rec.Topic, rec.Partition, rec.Offset, redact.AboutRecord(err))
		}
	}
	f.meter.Count("recordsUndecodable", 1)
	connector.ReportSkipped(f.meter, 1, recordName(rec), err)
	return nil
}

func (f *fetcher) decodeGuarded(rec *kgo.Record, into elementBatch) (err error) {
	defer badrecord.Recover(&err)
	return f.decode.one(rec, into, rec.Offset+1)
}

// offsetPosition names the record before the offset end.
func offsetPosition(end, _ int64) string { return fmt.Sprintf("offset %d", end-1) }
