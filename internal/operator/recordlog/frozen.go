package recordlog

import (
	"bytes"
	"math"
	"slices"
	"sync/atomic"

	"github.com/weirstream/weir/internal/operator/timeline"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/heap"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// Frozen is a heap.FrozenByTime. It stores the records of logs as the timelines of their keys, and gives each key
// one event timer. Create it together with the snapshot of the store, which keeps the segments from being reused.
type Frozen struct {
	// If there are several logs, none of their keys may have records in the store.
	Logs []FrozenLog
	// Number is compared with the argument of Record.MarkMoved.
	Number         uint32
	MaxParallelism int

	// groups holds the records in the segments, for each key group. The first call of BeginGroup fills it and runs.
	groups [][]located
	runs   []*source
	// inMemory holds the sorted records of group that are in segments. current has the records of the current key.
	group    int
	inMemory []located
	current  []located
	timers   []int64
}

// FrozenLog is a log as of a barrier. Its functions run outside the stage's goroutine.
type FrozenLog struct {
	// Segments is a copy of the list, in any order.
	Segments []Segment
	// Runs has results of Run.Share, which the Frozen releases.
	Runs []*Run
	Line *timeline.Timeline
	// IsLive reports whether a record belongs to the snapshot.
	IsLive func(Position, *Record) bool
	// Due returns the latest time for the timer of a key that has a record with a time.
	Due func(time int64) int64
}

// scan divides the live records among the key groups.
func (f *Frozen) scan(v memory.View) {
	f.groups = make([][]located, f.MaxParallelism)
	for i, l := range f.Logs {
		for _, s := range l.Segments {
			s.Each(v, func(p Position, r *Record) {
				if moved := atomic.LoadUint32(&r.movedIn); (moved == 0 || moved > f.Number) && l.IsLive(p, r) {
					record := locate(p, r, uint8(i), f.MaxParallelism)
					f.groups[record.group] = append(f.groups[record.group], record)
				}
			})
		}
		for _, run := range l.Runs {
			f.runs = append(f.runs, &source{run: run, log: uint8(i), isLive: l.IsLive})
		}
	}
}

// BeginGroup implements heap.FrozenByTime.
func (f *Frozen) BeginGroup(group int, v memory.View) error {
	if f.groups == nil {
		f.scan(v)
	}
	f.group = group
	f.inMemory, f.groups[group] = f.groups[group], nil
	slices.SortFunc(f.inMemory, compare)
	return nil
}

// allLogs is the argument of keysOf that selects every log.
const allLogs = -1

// Part implements heap.FrozenByTime.
func (f *Frozen) Part(field *entry.Field) heap.Part {
	if len(f.inMemory)+len(f.runs) == 0 {
		return heap.Part{}
	}
	if field.Kind == entry.EventTimers {
		return heap.Part{Keys: f.keysOf(allLogs), Append: f.appendTimer}
	}
	for log := range f.Logs {
		if field == f.Logs[log].Line.Field() {
			return heap.Part{Keys: f.keysOf(log), Write: func(w *snapshot.PieceWriter, stored heap.Pieces) error { return f.write(w, log, stored) }}
		}
	}
	return heap.Part{}
}

// keysOf returns heap.Part.Keys for the keys that have records in a log.
func (f *Frozen) keysOf(log int) func(func(heap.Key) error) error {
	return func(fn func(heap.Key) error) error {
		sources := []*source{{records: f.inMemory}}
		for _, s := range f.runs {
			if log == allLogs || int(s.log) == log {
				s.seek(rankOf(f.group, 0), rankOf(f.group+1, 0))
				sources = append(sources, s)
			}
		}
		return merge(sources, func(records []located) error { return f.eachKey(records, log, fn) })
	}
}

// eachKey makes each key among the records of a hash the current one, and calls fn if it has a record in a log.
func (f *Frozen) eachKey(records []located, log int, fn func(heap.Key) error) error {
	for len(records) > 0 {
		n := 1
		for n < len(records) && bytes.Equal(records[n].Key(), records[0].Key()) {
			n++
		}
		f.current, records = records[:n], records[n:]
		if log != allLogs && !slices.ContainsFunc(f.current, func(r located) bool { return int(r.log) == log }) {
			continue
		}
		if err := fn(heap.Key{Hash: f.current[0].hash, Encoded: f.current[0].Key()}); err != nil {
			return err
		}
	}
	return nil
}

func (f *Frozen) appendTimer(dst, stored []byte) []byte {
	due := int64(math.MaxInt64)
	for _, r := range f.current {
		due = min(due, f.Logs[r.log].Due(r.Time))
	}
	f.timers = heap.ParseTimers(append(f.timers[:0], due), stored)
	return heap.AppendTimers(dst, slices.Min(f.timers))
}

// write merges the records of the current key in a log with those in the store, which have arrived earlier.
func (f *Frozen) write(w *snapshot.PieceWriter, log int, stored heap.Pieces) (err error) {
	m, records := timeline.Merger{Line: f.Logs[log].Line, To: w}, f.current
	if stored != nil {
		m, records, err = addStored(m, records, stored)
	}
	for _, r := range records {
		if int(r.log) == log {
			m.Add(r.Time, r.Value())
		}
	}
	return err
}

// addStored adds the stored records, and those of the only log that precede them. It returns the others.
func addStored(m timeline.Merger, records []located, stored heap.Pieces) (timeline.Merger, []located, error) {
	err := stored(func(piece []byte) error {
		return m.AddPiece(piece, func(time int64) {
			for ; len(records) > 0 && records[0].Time < time; records = records[1:] {
				m.Add(records[0].Time, records[0].Value())
			}
		})
	})
	return m, records, err
}

// Release implements heap.FrozenByTime.
func (f *Frozen) Release() {
	for _, l := range f.Logs {
		for _, run := range l.Runs {
			run.Release()
		}
	}
}
