package heap

import (
	"slices"

	"github.com/weirstream/weir/internal/state/entry"
)

// Keys inserted in hash order, as from a snapshot, cluster in one part of a table that is still
// small. They would leave no gap there, and linear probing from a secondary home would become O(n).
// So most of them are displaced to their secondary home until the table has grown enough.

const (
	// manyDisplaced is more displaced keys than chance would produce.
	manyDisplaced = 64
	// clusterRadius is how many positions on each side of an overflow belong to the cluster.
	clusterRadius = 16 * maxProbe
	// clusterLifetime is how many insertions outside a cluster end it.
	clusterLifetime = 256
)

// cluster is a part of a table whose new keys are displaced until left reaches 0.
type cluster struct{ center, left uint32 }

// noteOverflow starts a cluster at a home that has no free position nearby. It does nothing if the
// overflow may be chance, or if the cluster could cover the whole table and so never end.
func (t *table) noteOverflow(home uint32) {
	if t.displaced >= manyDisplaced && t.size > 2*clusterRadius {
		t.array.cluster = cluster{home, clusterLifetime}
	}
}

// displaces reports whether a new key with this home must be displaced. Every other key counts
// toward the end of the cluster.
func (c *cluster) displaces(home uint32) bool {
	if c.left == 0 {
		return false
	}
	if home-c.center+clusterRadius < 2*clusterRadius { // unsigned: on either side of the center
		return true
	}
	c.left--
	return false
}

// wouldCluster reports whether the keys of old, each at its home, would raise the load factor of
// some part of t above 0.8.
func (c *core) wouldCluster(old, t *table) bool {
	if old.displaced < manyDisplaced {
		return false
	}
	keys := make([]uint32, (t.size-1)/clusterRadius+1)
	for pos := range old.size {
		if p := c.at(old, pos); *entry.Bits(p)&entry.Used != 0 {
			keys[t.home(*entry.Hash(p))/clusterRadius]++
		}
	}
	return slices.Max(keys) > clusterRadius*8/10
}
