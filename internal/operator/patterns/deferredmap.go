package patterns

import "github.com/weirstream/weir/state"

// deferredPuts is the number of values that a deferredMap holds back.
const deferredPuts = 4

// deferredMap is a map state that holds back its newest values, so that a value that is removed soon is
// never stored. The caller must call Flush before the current key changes, and must not change the memory
// that a value refers to.
type deferredMap[K comparable, V any] struct {
	stored state.Map[K, V]
	// The first n keys are distinct, and their values take precedence over those in stored.
	n      int
	keys   [deferredPuts]K
	values [deferredPuts]V
}

// index returns the position of k in keys, or n.
func (m *deferredMap[K, V]) index(k K) (i int) {
	for i < m.n && m.keys[i] != k {
		i++
	}
	return i
}

func (m *deferredMap[K, V]) Get(k K) (V, bool, error) {
	if i := m.index(k); i < m.n {
		return m.values[i], true, nil
	}
	return m.stored.Get(k)
}

func (m *deferredMap[K, V]) Put(k K, v V) error {
	i := m.index(k)
	if i == deferredPuts {
		return m.stored.Put(k, v)
	}
	m.keys[i], m.values[i], m.n = k, v, max(m.n, i+1)
	return nil
}

func (m *deferredMap[K, V]) Remove(k K) error {
	if i := m.index(k); i < m.n {
		m.n--
		m.keys[i], m.values[i] = m.keys[m.n], m.values[m.n]
	}
	return m.stored.Remove(k)
}

func (m *deferredMap[K, V]) Clear() error {
	m.n = 0
	return m.stored.Clear()
}

// Flush stores the values that are held back.
func (m *deferredMap[K, V]) Flush() (err error) {
	for i := 0; i < m.n && err == nil; i++ {
		err = m.stored.Put(m.keys[i], m.values[i])
	}
	m.n = 0
	return err
}
