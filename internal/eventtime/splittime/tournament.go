package splittime

// absent is the key of a position that takes no part in a tournament.
const absent = End

// tournament is a tournament tree: it has a key for each position from 0 on, and finds the lowest keys without a scan.
// In the zero value, all positions are absent.
type tournament struct {
	// The second half of nodes holds the keys. Before it, node i is the minimum of the nodes 2i and 2i+1, so that
	// node 1 is the minimum of all keys.
	nodes []int64
}

func (t *tournament) positions() int { return len(t.nodes) / 2 }

// set changes the key of a position.
func (t *tournament) set(position int, key int64) {
	if position >= t.positions() && key == absent {
		return
	}
	for position >= t.positions() {
		t.grow()
	}
	for i := t.positions() + position; i > 0 && t.nodes[i] != key; i /= 2 {
		t.nodes[i] = key
		key = min(key, t.nodes[i^1]) // That is the sibling.
	}
}

// grow doubles the number of positions.
func (t *tournament) grow() {
	keys := t.nodes[t.positions():]
	t.nodes = make([]int64, max(2, 2*len(t.nodes)))
	for i := range t.nodes {
		t.nodes[i] = absent
	}
	copy(t.nodes[t.positions():], keys)
	for i := t.positions() - 1; i > 0; i-- {
		t.nodes[i] = min(t.nodes[2*i], t.nodes[2*i+1])
	}
}

// lowest returns the lowest key, or absent.
func (t *tournament) lowest() int64 {
	if len(t.nodes) == 0 {
		return absent
	}
	return t.nodes[1]
}

// winner returns the first position with the lowest key. ok is false if all positions are absent.
func (t *tournament) winner() (position int, ok bool) {
	lowest := t.lowest()
	if lowest == absent {
		return 0, false
	}
	return t.firstUpTo(lowest)
}

// firstUpTo returns the first position whose key is at most bound and not absent.
func (t *tournament) firstUpTo(bound int64) (position int, ok bool) {
	bound = min(bound, absent-1)
	if t.lowest() > bound {
		return 0, false
	}
	i := 1
	for i < t.positions() {
		i *= 2
		if t.nodes[i] > bound {
			i++
		}
	}
	return i - t.positions(), true
}
