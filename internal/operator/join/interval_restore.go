package join

import (
	"context"
	"math"
	"slices"

	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/operator/declare"
	"github.com/weirstream/weir/internal/operator/recordlog"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/heap"
)

// A snapshot is sorted as a run is, so a restore can append its records to runs without keeping them in memory. A run
// is deleted only when its newest record expires. The records of an input are therefore divided by time among several
// runs of about equal size; with one run, the files would grow to twice the live records.
const (
	// An input gets a run for each memoryPerRun, and at most restoredRuns. Writing a run takes about 100 KB.
	restoredRuns = 8
	memoryPerRun = 512 << 10
	// The first sampledRecords give the times that divide the runs. Keys arrive in the order of their hashes, so that
	// is a random sample. It goes to the run that expires last.
	sampledRecords = 1024
)

// runRestore implements operator.FileRestorer for an inner join.
type runRestore struct {
	op      *intervalOp
	newFile func() (heap.LocalFile, error)
	inputs  [2]restoredInput
	// watermark is that of the snapshot. rescheduled is true if the bounds of the join have changed.
	watermark   int64
	rescheduled bool
}

// restoredInput holds the unfinished runs of an input.
type restoredInput struct {
	// writers has an element for each run, which is nil before its first record.
	writers []*recordlog.SortedWriter
	// times is the sample. Once that is complete, ends has the highest time of each run but the last.
	times, ends []int64
	// last is the position of the last record.
	last recordlog.Position
	// records are those of the current key.
	records []restoredRecord
}

type restoredRecord struct {
	time  int64
	value []byte
	run   int
}

// Begin implements operator.FileRestorer.
func (r *runRestore) Begin(newFile func() (heap.LocalFile, error), memory int64) {
	r.newFile, r.watermark = newFile, math.MinInt64
	if wm := r.op.Context.Restore.Watermark; wm != nil {
		r.watermark = *wm
	}
	_, r.rescheduled = r.op.ChangedDetail(declare.InputNames[0])
	for i := range r.inputs {
		r.inputs[i].writers = make([]*recordlog.SortedWriter, min(max(memory/memoryPerRun, 1), restoredRuns))
	}
}

// Take implements operator.FileRestorer. It leaves a key to the store if the key is crowded, or if a log would remove
// its records at another watermark than its timer does. That is so for a timer that is overdue, and for one that a
// higher watermark than the restored one has postponed.
func (r *runRestore) Take(key heap.Key, p entry.Ptr, timer int64) (bool, error) {
	due := int64(math.MaxInt64)
	for i := range r.inputs {
		in, side := &r.inputs[i], &r.op.sides[i]
		if !in.collect(side, p) {
			return false, nil
		}
		if len(in.records) > 0 {
			due = min(due, operator.Shift(in.records[0].time, side.keep))
		}
	}
	postponed := timer > max(due, operator.Shift(r.watermark, 1)) && !r.rescheduled
	if timer <= r.watermark || postponed {
		return false, nil
	}
	for i := range r.inputs {
		if err := r.write(&r.inputs[i], key); err != nil {
			return false, err
		}
	}
	return true, nil
}

// collect sets records to those of an entry. It returns false if a run would get more of them than a chain takes.
func (in *restoredInput) collect(side *intervalSide, p entry.Ptr) bool {
	if in.ends == nil && len(in.times) >= sampledRecords { // Only between keys, so that equal times stay in one run.
		in.divide()
	}
	in.records = in.records[:0]
	var counts [restoredRuns]int
	few := side.line.EachIfFew(p, maxCount*len(in.writers), func(time int64, value []byte) {
		run := len(in.writers) - 1
		if in.ends == nil {
			in.times = append(in.times, time)
		} else {
			run, _ = slices.BinarySearch(in.ends, time)
		}
		counts[run]++
		in.records = append(in.records, restoredRecord{time, value, run})
	})
	return few && !slices.ContainsFunc(counts[:], func(n int) bool { return n > maxCount })
}

// divide sets ends to the quantiles of the sample.
func (in *restoredInput) divide() {
	slices.Sort(in.times)
	in.ends = make([]int64, len(in.writers)-1)
	for i := range in.ends {
		in.ends[i] = in.times[(i+1)*len(in.times)/len(in.writers)]
	}
}

// write appends the collected records of a key to their runs.
func (r *runRestore) write(in *restoredInput, key heap.Key) error {
	for _, record := range in.records {
		if in.writers[record.run] == nil {
			file, err := r.newFile()
			if err != nil {
				return err
			}
			in.writers[record.run] = recordlog.NewSortedWriter(file, r.op.Context.MaxParallelism)
		}
		in.last++
		if err := in.writers[record.run].Add(in.last, key, record.time, record.value); err != nil {
			return err
		}
	}
	return nil
}

// Bytes implements operator.FileRestorer.
func (r *runRestore) Bytes() (n int) {
	for i := range r.inputs {
		for _, w := range r.inputs[i].writers {
			if w != nil {
				n += w.Bytes()
			}
		}
	}
	return n
}

// finish gives the runs to the operator's empty logs, whose own positions then follow those of the runs.
func (r *runRestore) finish() error {
	if r.newFile == nil {
		return nil
	}
	o := r.op
	o.logs.watermark = o.Watermark // All restored records stay until the next watermark.
	for input := range r.inputs {
		in, log := &r.inputs[input], &o.logs.logs[input]
		log.tail = (in.last>>recordlog.OffsetBits + 1) << recordlog.OffsetBits
		for i, w := range in.writers {
			if w == nil {
				continue
			}
			if err := context.Cause(o.Context.Context); err != nil {
				return err
			}
			run, err := w.Finish()
			if err != nil {
				return o.failLogs(err)
			}
			in.writers[i] = nil
			log.runs = append(log.runs, run)
			health.Progress(o.Context.Context)
		}
	}
	return o.FitMemory()
}

// close deletes the runs that finish has not passed on.
func (r *runRestore) close() {
	for i := range r.inputs {
		for _, w := range r.inputs[i].writers {
			if w != nil {
				w.Abort()
			}
		}
		r.inputs[i] = restoredInput{}
	}
}
