package concurrent

import (
	"sync"
	"sync/atomic"
	"testing"
)

func TestMap(t *testing.T) {
	var m Map
	want := func(key string, value any) {
		t.Helper()
		if got, ok := m.Load(key); got != value || ok != (value != nil) {
			t.Errorf("Load(%q) = %v, %t, want %v", key, got, ok, value)
		}
	}
	want("a", nil)
	m.Store("a", 1)
	m.Store("b", 2)
	m.Store("b", 3)
	m.Delete("a")
	want("a", nil)
	want("b", 3)
	m.Clear()
	want("b", nil)
	m.Store("b", 4)
	want("b", 4)
}

func TestOneCallerOfLoadOrStoreWins(t *testing.T) {
	var m Map
	var callers sync.WaitGroup
	var stored atomic.Int64
	for i := range 16 {
		callers.Go(func() {
			actual, loaded := m.LoadOrStore("key", i)
			if !loaded {
				stored.Add(1)
			}
			if held, _ := m.Load("key"); actual != held {
				t.Errorf("caller %d got %v, but the map holds %v", i, actual, held)
			}
		})
	}
	callers.Wait()
	if stored.Load() != 1 {
		t.Errorf("%d callers have stored their value, want 1", stored.Load())
	}
}
