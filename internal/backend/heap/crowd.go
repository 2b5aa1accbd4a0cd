package heap

import (
	"slices"

	"github.com/weirstream/weir/internal/entry"
)

// Keys that come in the order of their hashes, as those read from a snapshot do, crowd
// into a part of a table that is yet too small for all. They would leave no gap there, and
// probing from a secondary home would take as long as the table is large. So most
// of them are displaced, until the table has grown enough.

const (
	// manyDisplaced is more displaced keys than chance makes.
	manyDisplaced = 64
	// crowdRadius is how many positions around an overflow count as crowded.
	crowdRadius = 16 * maxProbe
	// crowdLasts is how many keys with homes elsewhere end a crowd.
	crowdLasts = 256
)

// crowding is a part of a table in which new keys get no home, until left is 0.
type crowding struct{ center, left uint32 }

// noteOverflow begins a crowd at a home that has no room near it, unless that may be
// chance, or the crowd could cover the whole table and so never end.
func (t *table) noteOverflow(home uint32) {
	if t.displaced >= manyDisplaced && t.mask > 2*crowdRadius {
		t.array.crowd = crowding{home, crowdLasts}
	}
}

// turnsAway tells whether a new key is to be displaced, and counts those that are not.
func (c *crowding) turnsAway(home uint32) bool {
	if c.left == 0 {
		return false
	}
	if home-c.center+crowdRadius < 2*crowdRadius { // unsigned: on either side of the center
		return true
	}
	c.left--
	return false
}

// wouldCrowd tells whether the keys of old, all at home, would load a part of t above 0.8.
func (c *core) wouldCrowd(old, t *table) bool {
	if old.displaced < manyDisplaced {
		return false
	}
	keys := make([]uint32, t.mask/crowdRadius+1)
	for pos := range old.mask + 1 {
		if p := c.at(old, pos); *entry.Bits(p)&entry.Used != 0 {
			keys[t.home(*entry.Hash(p))/crowdRadius]++
		}
	}
	return slices.Max(keys) > crowdRadius*8/10
}
