package concurrent

import "sync"

// Map has the methods of sync.Map that Weir uses, behind one lock. The zero value is empty.
//
// Use it in the fields of structs that other packages can reach, unless it is read for each record. The inside of
// sync.Map is generic, so each of those packages would compile about a hundred functions for it, and so would each job.
// Map has no type parameters for the same reason.
type Map struct {
	mu     sync.Mutex
	values map[any]any
}

// Load returns the value of a key, and reports whether it has one.
func (m *Map) Load(key any) (value any, ok bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	value, ok = m.values[key]
	return value, ok
}

// Store sets the value of a key.
func (m *Map) Store(key, value any) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.set(key, value)
}

// LoadOrStore returns the value of a key and true. If the key has no value, it stores value, and returns it and false.
func (m *Map) LoadOrStore(key, value any) (actual any, loaded bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if actual, ok := m.values[key]; ok {
		return actual, true
	}
	m.set(key, value)
	return value, false
}

func (m *Map) set(key, value any) {
	if m.values == nil {
		m.values = map[any]any{}
	}
	m.values[key] = value
}

// Delete removes a key.
func (m *Map) Delete(key any) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.values, key)
}

// Clear removes all keys.
func (m *Map) Clear() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.values = nil
}
