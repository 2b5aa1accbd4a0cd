package sampling

import (
	"cmp"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"sync"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/engine/stage"
)

// reservoir holds a uniform random sample of the records of several taps. In effect, each record gets
// a random priority in [0, 1), and the records with the lowest priorities are kept. Each subtask is
// therefore represented in proportion to its traffic.
type reservoir struct {
	size int

	// mu is never held while a record is formatted.
	mu sync.Mutex
	// kept is sorted by priority, and has at most size elements.
	kept     []candidate
	arrivals int
}

type candidate struct {
	rest.SampleRecord
	of       reflect.Type
	priority float64
	arrival  int
}

// watcher returns the watcher for the tap of a subtask. It does not draw a priority for each record,
// but the distance to the next record whose priority is low enough. Most batches of a busy edge
// therefore cost one call, and about size × (1 + ln(n/size)) of n records are formatted.
func (r *reservoir) watcher(subtask int, tap *stage.Tap) stage.Watcher {
	var (
		// end is the tap's count after the current batch, and left the number of records in that batch
		// from the current record on. In the first batch, left is only an upper bound.
		end, left int64
		// skip is the number of records before the next record with a priority below bound.
		skip  int64
		bound = 1.0
	)
	return func(record any, eventTime int64) bool {
		if count := tap.Records.Load(); count != end {
			end, left = count, count-end
		}
		if skip >= left {
			skip -= left
			return false
		}
		left--
		if skip > 0 {
			skip--
			return true
		}
		if priority := bound * rand.Float64(); priority < r.bound() {
			r.add(newCandidate(subtask, record, eventTime, priority))
		}
		if bound = r.bound(); bound < 1 { // The distance has a geometric distribution.
			skip = int64(min(rand.ExpFloat64()/-math.Log1p(-bound), 1<<62))
		}
		return true
	}
}

func newCandidate(subtask int, record any, eventTime int64, priority float64) candidate {
	c := candidate{SampleRecord: rest.SampleRecord{Subtask: subtask}, of: reflect.TypeOf(record), priority: priority}
	c.Text, c.Truncated = format(record)
	if eventTime != connector.NoTimestamp {
		c.EventTime = &eventTime
	}
	return c
}

// bound returns the priority below which a record is kept. It never rises, and is 1 until the
// reservoir is full.
func (r *reservoir) bound() float64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.kept) < r.size {
		return 1
	}
	return r.kept[r.size-1].priority
}

func (r *reservoir) full() bool { return r.bound() < 1 }

func (r *reservoir) add(c candidate) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.arrivals++
	c.arrival = r.arrivals
	i, _ := slices.BinarySearchFunc(r.kept, c, func(a, b candidate) int { return cmp.Compare(a.priority, b.priority) })
	r.kept = slices.Insert(r.kept, i, c)
	r.kept = r.kept[:min(len(r.kept), r.size)]
}

// sample returns the records in the order of their arrival. The type is that of the first record that
// is not nil.
func (r *reservoir) sample(edge string) rest.Sample {
	r.mu.Lock()
	kept := slices.Clone(r.kept)
	r.mu.Unlock()
	slices.SortFunc(kept, func(a, b candidate) int { return cmp.Compare(a.arrival, b.arrival) })
	s := rest.Sample{Edge: edge, Records: []rest.SampleRecord{}}
	for _, c := range kept {
		if s.Type == "" && c.of != nil {
			s.Type = c.of.String()
		}
		s.Records = append(s.Records, c.SampleRecord)
	}
	return s
}
