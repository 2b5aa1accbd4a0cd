package join

import (
	"slices"

	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator/recordlog"
)

// This file moves records from the logs to the timelines of their keys. The records of a log move in the order of their
// arrival, at least for each key and time, because a timeline keeps that order. No batch may be in progress.

// MoveToStore implements operator.ByTime.
func (o *intervalOp) MoveToStore() error {
	l := o.logs
	o.expireLogs()
	l.index.close(o.Context.Pool)
	l.crowded, l.buckets = nil, nil
	move := o.moveSegments
	if o.SpilledRecords() > 0 { // The cache would evict nearly all keys again, in a pause several times as long.
		move = o.CopyToTier
	}
	if err := move(); err != nil {
		return o.Fail(err)
	}
	for input := range l.logs {
		l.logs[input].clear()
	}
	l.found, l.blocks = nil, nil
	return nil
}

// moveSegments frees each segment at once, so that the store can reuse the memory.
func (o *intervalOp) moveSegments() error {
	l := o.logs
	l.found = l.found[:0]
	for input := range l.logs {
		for log := &l.logs[input]; len(log.segments) > 0; log.dropFirst() {
			log.segments[0].Each(o.Cursor.Arena.View(), l.collector(log))
			if err := o.moveFound(input); err != nil {
				return err
			}
		}
	}
	return nil
}

// collector returns a function that adds a record of a log to found, unless it has expired or moved.
func (l *intervalLogs) collector(log *log) func(recordlog.Position, *recordlog.Record) {
	return func(p recordlog.Position, r *recordlog.Record) {
		if !r.Moved() && log.isLive(p, r) {
			l.found = append(l.found, located{r, p})
		}
	}
}

// moveCrowded moves the buckets of the hashes in crowded.
func (o *intervalOp) moveCrowded() error {
	for l := o.logs; len(l.crowded) > 0; l.crowded = l.crowded[1:] {
		if err := o.moveBucket(l.crowded[0]); err != nil {
			return err
		}
	}
	return nil
}

// moveBucket moves all records with a hash, and those of the other keys in its bucket.
func (o *intervalOp) moveBucket(hash uint32) error {
	l := o.logs
	b := l.index.of(hash)
	if len(l.logs[0].runs)+len(l.logs[1].runs) > 0 {
		hashes := []uint32{hash}
		l.found = l.logs[1].chain(l.logs[0].chain(l.found[:0], b[0]), b[1])
		for _, r := range l.found {
			hashes = append(hashes, r.Hash)
		}
		slices.Sort(hashes)
		for _, hash := range slices.Compact(hashes) {
			if err := o.moveSpilled(hash); err != nil {
				return err
			}
		}
	}
	chains := *b
	*b = bucket{}
	for input := range l.logs {
		l.found = l.logs[input].chain(l.found[:0], chains[input])
		if err := o.moveFound(input); err != nil {
			return err
		}
	}
	return nil
}

// moveSpilled moves the records with a hash that are in files.
func (o *intervalOp) moveSpilled(hash uint32) error {
	l := o.logs
	for input := range l.logs {
		for _, run := range l.logs[input].runs {
			if !run.MayHave(hash) {
				continue
			}
			l.found, l.blocks = l.found[:0], l.blocks[:0]
			if err := run.Take(&l.blocks, hash, l.collector(&l.logs[input])); err != nil {
				return err
			}
			if err := o.moveFound(input); err != nil {
				return err
			}
		}
	}
	l.blocks = nil // The block of a crowded hash can be large.
	return nil
}

// moveFound moves the records in found, which belong to an input, and empties found.
func (o *intervalOp) moveFound(input int) error {
	l, side := o.logs, &o.sides[input]
	left := l.found
	l.found = l.found[:0]
	o.Resize(&l.keys, len(left))
	for i, r := range left {
		if err := o.DecodeKey(&l.keys, i, r.Hash, r.Key()); err != nil {
			return err
		}
	}
	return o.VisitKeys(l.keys.Keys, l.keys.Hashes, func(erased.Ref) error {
		r := left[0]
		left = left[1:]
		r.MarkMoved(l.snapshot)
		o.scheduleExpiry(side, r.Time)
		return side.line.AddEncoded(r.Time, 0, r.Value())
	})
}
