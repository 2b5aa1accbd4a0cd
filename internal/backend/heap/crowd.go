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
)

// crowded tells whether new keys keep away from a home.
func (t *table) crowded(home uint32) bool {
	return t.displaced >= manyDisplaced && home-t.array.overflow+crowdRadius < 2*crowdRadius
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
