package nexmark

import "math/bits"

// rng is the SplitMix64 generator (Steele, Lea, Flood, "Fast Splittable Pseudorandom Number
// Generators", 2014). It is seeded again for each event.
type rng struct{ state uint64 }

const gamma = 0x9e3779b97f4a7c15

// random returns the generator for an event.
func random(seed, event uint64) rng { return rng{rng{seed*gamma ^ event}.ahead(1)} }

// ahead returns the result of the nth call of next from now, without advancing.
func (s rng) ahead(n int64) uint64 {
	z := s.skip(n).state
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return z ^ z>>31
}

// skip returns the generator after n calls of next.
func (s rng) skip(n int64) rng { return rng{s.state + uint64(n)*gamma} }

func (s *rng) next() uint64 {
	s.state += gamma
	return s.ahead(0)
}

func (s *rng) below(n int64) int64 { return scale(s.next(), n) }

// scale maps a random number to one that is uniform in [0, n), with a bias of at most n/2^64.
func scale(random uint64, n int64) int64 {
	hi, _ := bits.Mul64(random, uint64(n))
	return int64(hi)
}

// unit maps a random number to one that is uniform in [0, 1).
func unit(random uint64) float64 { return float64(int64(random>>11)) / (1 << 53) }
