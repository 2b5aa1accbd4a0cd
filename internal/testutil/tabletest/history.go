package tabletest

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/table"
)

// History generates changes and applies them to its database.
type History struct {
	Database
	Random *rand.Rand
	// Size is the number of keys of orders. With few keys, the changes of a key race with each other.
	Size int64
}

// NewHistory returns a history with an empty database.
func NewHistory(seed uint64) *History {
	return &History{Database{Rows{}, Rows{}}, rand.New(rand.NewPCG(seed, 1)), []int64{12, 900}[seed%2]}
}

// Changes returns n changes with up to keys different IDs and a Ref up to refs, and applies them to the rows.
func (h *History) Changes(to Rows, n int, keys, refs int64) (all []Item) {
	r := h.Random
	for range n {
		i := Item{ID: 1 + r.Int64N(keys), Ref: r.Int64N(refs + 1), N: r.Int64N(1000), Text: string(rune('a' + r.IntN(26))), Deleted: r.IntN(5) == 0}
		if old, ok := to[i.ID]; ok && r.IntN(2) == 0 {
			i.Ref = old.Ref
		}
		to[i.ID] = i
		if i.Deleted {
			delete(to, i.ID)
		}
		all = append(all, i)
	}
	return all
}

// Next returns the next changes of both inputs.
func (h *History) Next() (orders, customers []Item) {
	n := []int{3, 20, 600}[h.Random.IntN(3)]
	return h.Changes(h.Orders, n, h.Size, 9), h.Changes(h.Customers, n/15, 8, 2)
}

// Observer watches the results of a history.
type Observer interface {
	Attach(name string, t Items)
	// Check runs after each checkpoint, and RollBack after each crash.
	Check(d Database)
	RollBack()
}

// RunHistories takes checkpoints of random changes, and restores them after crashes with other parallelisms
// and backends. It runs one history for each number below seeds.
func RunHistories(t *testing.T, seeds uint64, newObserver func(*testing.T) Observer) {
	for seed := range seeds {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			h, o := NewHistory(seed), newObserver(t)
			orders, customers := streamtest.NewSource[Item](t), streamtest.NewSource[Item](t)
			job := streamtest.Start(t, func(j *stream.Job) stream.Stream[Item] {
				j.MaxParallelism(8)
				in := customers.Stream(j, "customer-changes")
				all := Queries(Latest(orders.Stream(j, "order-changes"), "orders"), Latest(in, "customers"))
				for _, name := range slices.Sorted(maps.Keys(all)) {
					o.Attach(name, all[name])
				}
				return in
			}, streamtest.Parallelism(3))
			// Under the race detector, Pebble takes a stack trace for each lookup in a file.
			job.SetTimeout(5 * time.Minute)
			for round := range 16 {
				a, b := h.Next()
				orders.Push(a...)
				customers.Push(b...)
				job.Next(len(b))
				if round%5 == 4 {
					job.Crash()
					o.RollBack()
					backend := []stream.StateBackend{stream.Heap, stream.LSM, stream.Heap}[(int(seed)+round)%3]
					job.Restore(streamtest.Parallelism(1+h.Random.IntN(4)), streamtest.Backend(backend))
					job.Next(len(b))
				}
				job.Checkpoint()
				o.Check(h.Database)
			}
		})
	}
}

// Mirror applies the changes of each query to a map.
type Mirror struct {
	t                     *testing.T
	mu                    sync.Mutex
	Current, checkpointed map[string]Rows
}

// NewMirror returns a mirror that begins with the results of d.
func NewMirror(t *testing.T, d Database) *Mirror {
	return &Mirror{t: t, Current: d.Results(), checkpointed: d.Results()}
}

// Attach implements Observer.
func (m *Mirror) Attach(name string, t Items) { m.AttachAs(name, name, t) }

// AttachAs is Attach with another id for the operators that it adds.
func (m *Mirror) AttachAs(id, name string, t Items) {
	stream.To(stream.Filter(table.Changes(t, id+"-changes"), func(c Change) bool {
		m.mu.Lock()
		defer m.mu.Unlock()
		old, had := m.Current[name][c.Key]
		if had != (c.Old != nil) || had && old != *c.Old || c.New == nil && !had || c.New != nil && had && old == *c.New {
			m.t.Errorf("%s: key %d changes from %v to %v, but its row was %v", name, c.Key, c.Old, c.New, old)
		}
		delete(m.Current[name], c.Key)
		if c.New != nil {
			m.Current[name][c.Key] = *c.New
		}
		return false
	}), id+"-end", connector.Discard[Change]())
}

// Check implements Observer.
func (m *Mirror) Check(d Database) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.checkpointed = d.Results()
	for name, want := range m.checkpointed {
		if diff := Difference(m.Current[name], want); diff != "" {
			m.t.Fatalf("%s: %s", name, diff)
		}
	}
}

// RollBack implements Observer.
func (m *Mirror) RollBack() {
	for name, r := range m.checkpointed {
		m.Current[name] = maps.Clone(r)
	}
}
