package recordlog

import (
	"bytes"
	"cmp"
	"math"
	"slices"
	"sync/atomic"

	"github.com/weirstream/weir/internal/operator/timeline"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/heap"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// Frozen is a heap.Supplement. It stores the records of logs as the timelines of their keys, and gives each key
// one event timer. Create it together with the snapshot of the store, which keeps the segments from being reused.
type Frozen struct {
	// If there are several logs, none of their keys may have records in the store.
	Logs []FrozenLog
	// Number is compared with the argument of Record.MarkMoved.
	Number         uint32
	MaxParallelism int

	// groups holds the records of each key group. The first call of Keys fills it.
	groups [][]located
	// The records of keys[i] are those from ends[i] to ends[i+1].
	keys    []heap.Key
	ends    []int
	records []located
	timers  []int64
}

// FrozenLog is a log as of a barrier. Its functions run outside the stage's goroutine.
type FrozenLog struct {
	// Segments is a copy of the list, in any order.
	Segments []Segment
	Line     *timeline.Timeline
	// IsLive reports whether a record belongs to the snapshot.
	IsLive func(Position, *Record) bool
	// Due returns the latest time for the timer of a key that has a record with a time.
	Due func(time int64) int64
}

type located struct {
	*Record
	at Position
	// hash repeats the record's, which is rarely in the CPU cache.
	hash uint32
	log  uint8
}

// compare orders records by key, log, time and arrival.
func compare(a, b located) int {
	if a.hash != b.hash {
		return cmp.Compare(a.hash, b.hash)
	}
	return cmp.Or(bytes.Compare(a.Key(), b.Key()), cmp.Compare(a.log, b.log), cmp.Compare(a.Time, b.Time), cmp.Compare(a.at, b.at))
}

// scan divides the live records among the key groups.
func (f *Frozen) scan(v memory.View) {
	f.groups = make([][]located, f.MaxParallelism)
	for i, l := range f.Logs {
		for _, s := range l.Segments {
			s.Each(v, func(p Position, r *Record) {
				if moved := atomic.LoadUint32(&r.movedIn); (moved == 0 || moved > f.Number) && l.IsLive(p, r) {
					g := &f.groups[keygroup.Group(r.Hash, f.MaxParallelism)]
					*g = append(*g, located{r, p, r.Hash, uint8(i)})
				}
			})
		}
	}
}

// Keys implements heap.Supplement.
func (f *Frozen) Keys(group int, v memory.View) ([]heap.Key, error) {
	if f.groups == nil {
		f.scan(v)
	}
	f.records, f.groups[group] = f.groups[group], nil
	slices.SortFunc(f.records, compare)
	f.keys, f.ends = f.keys[:0], f.ends[:0]
	for i, r := range f.records {
		key := heap.Key{Hash: r.hash, Encoded: r.Key()}
		if n := len(f.keys); n == 0 || f.keys[n-1].Compare(key) != 0 {
			f.keys, f.ends = append(f.keys, key), append(f.ends, i)
		}
	}
	f.ends = append(f.ends, len(f.records))
	return f.keys, nil
}

// Part implements heap.Supplement.
func (f *Frozen) Part(field *entry.Field) heap.Part {
	if field.Kind == entry.EventTimers {
		return heap.Part{Append: f.appendTimer}
	}
	for log := range f.Logs {
		if field == f.Logs[log].Line.Field() {
			return heap.Part{Write: func(w *snapshot.PieceWriter, i int, stored heap.Pieces) error { return f.write(w, log, i, stored) }}
		}
	}
	return heap.Part{}
}

func (f *Frozen) appendTimer(dst []byte, i int, stored []byte) []byte {
	due := int64(math.MaxInt64)
	for _, r := range f.records[f.ends[i]:f.ends[i+1]] {
		due = min(due, f.Logs[r.log].Due(r.Time))
	}
	f.timers = heap.ParseTimers(append(f.timers[:0], due), stored)
	return heap.AppendTimers(dst, slices.Min(f.timers))
}

// write merges the records of the key i in a log with those in the store, which have arrived earlier.
func (f *Frozen) write(w *snapshot.PieceWriter, log, i int, stored heap.Pieces) (err error) {
	m, records := timeline.Merger{Line: f.Logs[log].Line, To: w}, f.records[f.ends[i]:f.ends[i+1]]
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

// Release implements heap.Supplement.
func (f *Frozen) Release() {}
