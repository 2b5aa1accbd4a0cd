package join

import (
	"bytes"
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/weirstream/weir/internal/operator/recordlog"
)

// When the memory of a tier runs short, the oldest segments of a log become a run: a sorted local file with a filter in
// memory. A record finds its partners with one read for each run that has some, and a run expires by the deletion of its
// file. Nothing is rewritten unless the runs become many. In the store, each key would instead be written, compacted, read
// again for its timer, and deleted.
const (
	// A run takes half of its log, but at most maxRunSegments segments. That is 64 MB, for which the subtask pauses
	// for about a quarter of a second.
	maxRunSegments = 2048
	// Each record tests the filters of the other input's runs. If a log has more than maxRuns, the mergedRuns consecutive
	// ones with the fewest bytes become one. So a log of up to 12 times its memory is written only once.
	maxRuns, mergedRuns = 24, 8
)

// SpilledRecords implements operator.Spiller.
func (o *intervalOp) SpilledRecords() (n int) {
	for i := range o.logs.logs {
		for _, run := range o.logs.logs[i].runs {
			n += run.Len
		}
	}
	return n
}

// runBytes returns the memory of all runs.
func (l *intervalLogs) runBytes() (n int) {
	for i := range l.logs {
		for _, run := range l.logs[i].runs {
			n += run.Bytes()
		}
	}
	return n
}

// Spill implements operator.Spiller. It refuses once the runs take twice as much memory as the segments, because further
// runs would be ever smaller. With records of 200 bytes, the files then have about 25 times the size of the memory.
func (o *intervalOp) Spill() (bool, error) {
	l := o.logs
	o.expireLogs()
	first, second := l.logs[0].memory.Bytes(), l.logs[1].memory.Bytes()
	if first+second < l.runBytes()/2+recordlog.RunCost {
		return false, nil
	}
	log := &l.logs[flag(second > first)]
	n := min((len(log.segments)+1)/2, maxRunSegments)
	run, err := o.runWriter(log).FromSegments(log.oldest(n), o.Cursor.Arena.View())
	if err != nil {
		return false, err
	}
	if run != nil {
		log.runs = append(log.runs, run)
	}
	for range n {
		log.dropFirst()
	}
	log.untilCheck = min(log.untilCheck, len(log.segments)/8)
	o.shrinkIndex()
	err = o.moveCrowded()
	if err == nil && len(log.runs) > maxRuns {
		err = o.mergeRuns(log)
	}
	return true, err
}

// runWriter returns the writer for the runs of a log. It lists the hashes with more records than a chain takes in
// crowded, so that a search reads few records of a run.
func (o *intervalOp) runWriter(log *log) recordlog.RunWriter {
	const checkEvery = 1 << 16
	l, hashes := o.logs, 0
	wrote := func(hash uint32, records int) error {
		if records > maxCount {
			l.crowded = append(l.crowded, hash)
		}
		hashes++
		if hashes%checkEvery == 0 { // A stop must not wait for a large merge.
			return context.Cause(o.Context.Context)
		}
		return nil
	}
	return recordlog.RunWriter{NewFile: o.NewLocalFile, MaxParallelism: o.Context.MaxParallelism, IsLive: log.isLive, Wrote: wrote}
}

// mergeRuns reduces the number of runs. That also drops the expired records of a run that a few late times keep alive.
func (o *intervalOp) mergeRuns(log *log) error {
	first, least := 0, int64(math.MaxInt64)
	for i := range len(log.runs) - mergedRuns + 1 {
		var size int64
		for _, run := range log.runs[i : i+mergedRuns] {
			size += run.FileBytes()
		}
		if size < least {
			first, least = i, size
		}
	}
	if err := o.replaceRuns(log, first, first+mergedRuns); err != nil {
		return err
	}
	return o.moveCrowded()
}

// replaceRuns replaces the runs in [first, end) with one that has their live records, if they have any.
func (o *intervalOp) replaceRuns(log *log, first, end int) error {
	merged, err := o.runWriter(log).FromRuns(log.runs[first:end])
	if err != nil {
		return err
	}
	log.dropRuns(first, end)
	if merged != nil {
		log.runs = slices.Insert(log.runs, first, merged)
	}
	return nil
}

// RewriteFiles implements operator.Spiller. One live record would otherwise keep all records of its run on the disk.
func (o *intervalOp) RewriteFiles(now, period int64) error {
	o.expireLogs()
	for i := range o.logs.logs {
		log := &o.logs.logs[i]
		for at := len(log.runs) - 1; at >= 0; at-- { // A replacement may remove the run.
			run := log.runs[at]
			// The minimum covers a clock that was set back.
			run.Since = min(cmp.Or(run.Since, now), now)
			if now-run.Since < period {
				continue
			}
			if err := o.replaceRuns(log, at, at+1); err != nil {
				return err
			}
		}
	}
	return o.moveCrowded()
}

// dropRuns releases the runs in [first, end).
func (l *log) dropRuns(first, end int) {
	for _, run := range l.runs[first:end] {
		run.Release()
	}
	l.runs = slices.Delete(l.runs, first, end)
}

// findSpilled is log.find for the runs of a log. It adds the partners of the record with l.key to l.found.
func (l *intervalLogs) findSpilled(log *log, hash uint32, from, to int64) error {
	l.blocks = l.blocks[:0]
	inMemory := len(l.found)
	for _, run := range log.runs {
		if run.Newest < from || run.Oldest > to || !run.MayHave(hash) {
			continue
		}
		err := run.Find(&l.blocks, hash, func(p recordlog.Position, r *recordlog.Record) {
			if from <= r.Time && r.Time <= to && log.isLive(p, r) && bytes.Equal(r.Key(), l.key) {
				l.found = append(l.found, located{r, p})
			}
		})
		if err != nil {
			return err
		}
	}
	if len(l.found) > max(inMemory, 1) {
		sortByTime(l.found)
	}
	return nil
}
