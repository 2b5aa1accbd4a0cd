package memory

import (
	"math"
	"testing"
)

func TestBallast(t *testing.T) {
	const mb, none = 1 << 20, math.MaxInt64
	for name, c := range map[string]struct {
		collector collector
		limit     int64
		want      int
	}{
		"rare collections":     {collector{frequentCycles - 1, mb, none}, 0, 0},
		"frequent collections": {collector{frequentCycles, mb, none}, 0, maxBallast},
		"large heap":           {collector{frequentCycles, maxBallast, none}, 0, 0},
		"small container":      {collector{frequentCycles, mb, none}, 128 * mb, 4 * mb},
		"GOMEMLIMIT":           {collector{frequentCycles, mb, 64 * mb}, 128 * mb, 2 * mb},
	} {
		b := Ballast{limit: c.limit}
		b.observe(c.collector)
		if len(b.held) != c.want {
			t.Errorf("%s: the ballast has %d bytes, want %d", name, len(b.held), c.want)
		}
	}
}

func TestBallastCountsCollectionsPerCheck(t *testing.T) {
	c := readCollector()
	b := Ballast{cycles: c.cycles}
	c.live = 0
	for range 3 {
		c.cycles += frequentCycles / 2
		b.observe(c)
		if b.held != nil {
			t.Fatal("rare collections have added up to a ballast")
		}
	}
}
