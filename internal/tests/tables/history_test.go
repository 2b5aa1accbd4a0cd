//go:build long

package tables

import (
	"flag"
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

var seeds = flag.Uint64("seeds", 2, "the number of random histories")

// history generates changes and applies them to its database.
type history struct {
	database
	random *rand.Rand
	// size is the number of keys of orders. With few keys, the changes of a key race with each other.
	size int64
}

func newHistory(seed uint64) *history {
	return &history{database{rows{}, rows{}}, rand.New(rand.NewPCG(seed, 1)), []int64{12, 900}[seed%2]}
}

func (h *history) changes(to rows, n int, keys, refs int64) (all []item) {
	r := h.random
	for range n {
		i := item{ID: 1 + r.Int64N(keys), Ref: r.Int64N(refs + 1), N: r.Int64N(1000), Text: string(rune('a' + r.IntN(26))), Deleted: r.IntN(5) == 0}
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

func (h *history) next() (orders, customers []item) {
	n := []int{3, 20, 600}[h.random.IntN(3)]
	return h.changes(h.orders, n, h.size, 9), h.changes(h.customers, n/15, 8, 2)
}

// observer watches the results of a history.
type observer interface {
	attach(name string, t items)
	// check runs after each checkpoint, and rollBack after each crash.
	check(d database)
	rollBack()
}

// runHistories takes checkpoints of random changes, and restores them with other parallelisms and backends.
func runHistories(t *testing.T, newObserver func(*testing.T) observer) {
	for seed := range *seeds {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			h, o := newHistory(seed), newObserver(t)
			orders, customers := streamtest.NewSource[item](t), streamtest.NewSource[item](t)
			job := streamtest.Start(t, func(j *stream.Job) stream.Stream[item] {
				j.MaxParallelism(8)
				in := customers.Stream(j, "customer-changes")
				all := queries(latest(orders.Stream(j, "order-changes"), "orders"), latest(in, "customers"))
				for _, name := range slices.Sorted(maps.Keys(all)) {
					o.attach(name, all[name])
				}
				return in
			}, streamtest.Parallelism(3))
			// Under the race detector, Pebble takes a stack trace for each lookup in a file.
			job.SetTimeout(5 * time.Minute)
			for round := range 16 {
				a, b := h.next()
				orders.Push(a...)
				customers.Push(b...)
				job.Next(len(b))
				if round%5 == 4 {
					job.Crash()
					o.rollBack()
					backend := []stream.StateBackend{stream.Heap, stream.LSM, stream.Heap}[(int(seed)+round)%3]
					job.Restore(streamtest.Parallelism(1+h.random.IntN(4)), streamtest.Backend(backend))
					job.Next(len(b))
				}
				job.Checkpoint()
				o.check(h.database)
			}
		})
	}
}

// mirror applies the changes of each query to a map.
type mirror struct {
	t                     *testing.T
	mu                    sync.Mutex
	current, checkpointed map[string]rows
}

func newMirror(t *testing.T, d database) *mirror {
	return &mirror{t: t, current: d.results(), checkpointed: d.results()}
}

func (m *mirror) attach(name string, t items) { m.attachAs(name, name, t) }

func (m *mirror) attachAs(id, name string, t items) {
	stream.To(stream.Filter(table.Changes(t, id+"-changes"), func(c change) bool {
		m.mu.Lock()
		defer m.mu.Unlock()
		old, had := m.current[name][c.Key]
		if had != (c.Old != nil) || had && old != *c.Old || c.New == nil && !had || c.New != nil && had && old == *c.New {
			m.t.Errorf("%s: key %d changes from %v to %v, but its row was %v", name, c.Key, c.Old, c.New, old)
		}
		delete(m.current[name], c.Key)
		if c.New != nil {
			m.current[name][c.Key] = *c.New
		}
		return false
	}), id+"-end", connector.Discard[change]())
}

func (m *mirror) check(d database) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.checkpointed = d.results()
	for name, want := range m.checkpointed {
		if diff := difference(m.current[name], want); diff != "" {
			m.t.Fatalf("%s: %s", name, diff)
		}
	}
}

func (m *mirror) rollBack() {
	for name, r := range m.checkpointed {
		m.current[name] = maps.Clone(r)
	}
}

func TestEveryCheckpointEqualsTheModel(t *testing.T) {
	runHistories(t, func(t *testing.T) observer { return newMirror(t, database{}) })
}
