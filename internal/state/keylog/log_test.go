package keylog

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/state/memory"
)

func newMemory(t *testing.T, l *Log, budget int64) *Memory {
	pool := memory.NewPool(budget)
	m := &Memory{Arena: memory.NewArena(pool), Pool: pool}
	t.Cleanup(func() {
		l.Close(m)
		m.Arena.Close()
		if n := pool.InUse(); n != 0 || m.IndexBytes != 0 {
			t.Errorf("%d bytes are in use after Close, and the index counts %d", n, m.IndexBytes)
		}
		pool.Close()
	})
	return m
}

func always(*Record) bool { return true }

// pending is a snapshot with the records that it must have.
type pending struct {
	frozen Frozen
	view   memory.View
	want   []Record
}

func (p *pending) check(t *testing.T, since uint32) {
	t.Helper()
	want := slices.DeleteFunc(p.want, func(r Record) bool { return r.Snapshots < since })
	slices.SortFunc(want, func(a, b Record) int { return cmp.Or(cmp.Compare(a.Hash, b.Hash), slices.Compare(a.Key, b.Key)) })
	var sorted Sorted
	sorted.Reset(&p.frozen, p.view, since)
	if n := p.frozen.CountSince(p.view, since); sorted.Len() != len(want) || n != len(want) {
		t.Fatalf("%d records are sorted and %d are counted, want %d", sorted.Len(), n, len(want))
	}
	for i := range want {
		var r Record
		sorted.Read(&r, i)
		if !reflect.DeepEqual(r, want[i]) {
			t.Fatalf("record %d is %v, want %v", i, r, want[i])
		}
	}
}

// snapshotsAt sometimes rises by more than a block can hold.
func snapshotsAt(round uint32) uint32 { return round/2 + round/7<<16 }

func TestLogAgainstModel(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	// The numbers of the blocks wrap around during the test.
	l := Log{records: records{dropped: maxBlocks - 20}}
	m := newMemory(t, &l, 0)
	var model, dropped []Record
	var last *pending
	for round := range uint32(200) {
		for range rng.IntN(400) {
			r := Record{
				Hash: rng.Uint32() &^ (1<<20 - 1), Snapshots: snapshotsAt(round), At: rng.Int64N(1<<31+1<<28) - 1<<40,
				Key: fmt.Append(nil, rng.Uint64()), Value: []byte(strings.Repeat("v", rng.IntN(3)*rng.IntN(128))),
			}
			if l.Find(new(Record), m.Arena.View(), r.Hash, r.Key) == Absent {
				l.Append(m, &r)
				model = append(model, r)
			}
		}
		n := l.DropOldest(m, rng.IntN(1+int(round%50)*15), always)
		dropped, model = model[:n], model[n:]
		for _, want := range model {
			var r Record
			if l.Find(&r, m.Arena.View(), want.Hash, want.Key) != Found || !reflect.DeepEqual(r, want) {
				t.Fatalf("found %v, want %v", r, want)
			}
		}
		for _, r := range dropped {
			if l.Find(new(Record), m.Arena.View(), r.Hash, r.Key) == Found {
				t.Fatalf("%v is found after it was dropped", r)
			}
		}
		if last != nil {
			last.check(t, uint32(rng.IntN(2))*snapshotsAt(round-min(round, rng.Uint32N(5))))
			m.Arena.Thaw(last.view)
		}
		last = &pending{l.Freeze(), m.Arena.Freeze(), slices.Clone(model)}
	}
	m.Arena.Thaw(last.view)
	l.DropOldest(m, l.Len(), always)
	if m.BlockBytes != 0 || m.IndexBytes != minSlots*slotBytes {
		t.Errorf("the empty log has %d bytes in blocks and %d in its index", m.BlockBytes, m.IndexBytes)
	}
}

func TestDropOldestStopsAtARecordThatStays(t *testing.T) {
	var l Log
	m := newMemory(t, &l, 0)
	for i := range 100 {
		l.Append(m, &Record{Hash: uint32(i), At: int64(i % 50), Key: []byte{byte(i)}})
	}
	if n := l.DropOldest(m, 100, func(r *Record) bool { return r.At < 32 }); n != 32 || l.Len() != 68 {
		t.Errorf("%d records are dropped and %d are left, want 32 and 68", n, l.Len())
	}
}

func TestLogRefusesWhatWouldMakeItSlowOrSparse(t *testing.T) {
	var l Log
	m := newMemory(t, &l, 0)
	for i := range maxCollisions {
		l.Append(m, &Record{Hash: 7, Key: []byte{byte(i)}})
	}
	if got := l.Find(new(Record), m.Arena.View(), 7, []byte("other")); got != Crowded {
		t.Errorf("a further key with the same hash has the outcome %d", got)
	}
	if l.Takes(&Record{Key: make([]byte, maxLength+1)}) {
		t.Error("the log takes a large record")
	}
}

func TestLogKeepsToTheBudget(t *testing.T) {
	var l Log
	m := newMemory(t, &l, 1<<20)
	defer func() {
		if err, _ := recover().(error); !errors.Is(err, memory.ErrBudget) {
			t.Errorf("got %v, want the error of the budget", err)
		}
	}()
	for i := range uint32(1 << 20) {
		l.Append(m, &Record{Hash: i, Key: fmt.Append(nil, i)})
	}
}
