package heap

import "unsafe"

// Contains ends the current batch, and sets found[i] to whether keys[i] has state. Unlike Bind, it creates no
// entry. It does not read a tier: once a key group has rows there, all its keys count as found.
func (s *Store[K]) Contains(keys []K, hashes []uint32, found []bool) {
	s.Release()
	s.encode(keys)
	s.core.contains(hashes[:len(keys)], found)
}

func (c *core) contains(hashes []uint32, found []bool) {
	c.ptrs = resize(c.ptrs, len(hashes))
	c.locate(hashes)
	if c.usage.arrays > cachedTables {
		// As in bind, loading all homes first lets the cache misses overlap.
		var sum uint64
		for _, p := range c.ptrs {
			sum += *(*uint64)(unsafe.Pointer(p))
		}
		c.sink = sum
	}
	for i, hash := range hashes {
		g := int(c.batch[i]) - c.groups.First
		t := &c.tables[g]
		hasEntry := t.used > 0 && c.find(t, hash, i) != nil
		mayHaveRow := c.cache != nil && c.cache.mayHaveRows(g)
		found[i] = hasEntry || mayHaveRow
	}
	c.ptrs = c.ptrs[:0]
	c.keys = encodedKeys{}
}
