// Package ordered provides a map that keeps the order of insertion.
package ordered

import "iter"

// Map finds, adds and deletes a key in constant time. The zero value is empty. It is not safe for concurrent use.
type Map[K comparable, V any] struct {
	entries     map[K]*entry[K, V]
	first, last *entry[K, V]
}

type entry[K comparable, V any] struct {
	key            K
	value          V
	previous, next *entry[K, V]
}

// Len returns the number of keys.
func (m *Map[K, V]) Len() int { return len(m.entries) }

// Get returns the value of a key, or the zero value.
func (m *Map[K, V]) Get(key K) V {
	value, _ := m.Lookup(key)
	return value
}

// Lookup returns the value of a key, and whether the map has that key.
func (m *Map[K, V]) Lookup(key K) (value V, ok bool) {
	if e := m.entries[key]; e != nil {
		return e.value, true
	}
	return value, false
}

// Set stores a value. A new key comes last, and a known key keeps its position.
func (m *Map[K, V]) Set(key K, value V) {
	if e := m.entries[key]; e != nil {
		e.value = value
		return
	}
	if m.entries == nil {
		m.entries = map[K]*entry[K, V]{}
	}
	e := &entry[K, V]{key: key, value: value, previous: m.last}
	if m.last == nil {
		m.first = e
	} else {
		m.last.next = e
	}
	m.last = e
	m.entries[key] = e
}

// Delete removes a key, if the map has it.
func (m *Map[K, V]) Delete(key K) {
	e := m.entries[key]
	if e == nil {
		return
	}
	delete(m.entries, key)
	if e.previous == nil {
		m.first = e.next
	} else {
		e.previous.next = e.next
	}
	if e.next == nil {
		m.last = e.previous
	} else {
		e.next.previous = e.previous
	}
}

// All yields the keys and values in order. The loop may delete the current key, but must not add or delete others.
func (m *Map[K, V]) All() iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		for e := m.first; e != nil; e = e.next { // A deleted entry keeps its successor.
			if !yield(e.key, e.value) {
				return
			}
		}
	}
}
