package nexmark

import "math/bits"

// rng is the SplitMix64 generator (Steele, Lea, Flood, "Fast Splittable Pseudorandom Number
// Generators", 2014). It is seeded again for each event.
type rng struct{ state uint64 }

const gamma = 0x9e3779b97f4a7c15

// random returns the generator for an event.
func random(seed, event uint64) rng {
	s := rng{seed*gamma ^ event}
	return rng{s.next()}
}

func (s *rng) next() uint64 {
	s.state += gamma
	z := s.state
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return z ^ z>>31
}

// below returns a number that is uniform in [0, n), with a bias of at most n/2^64.
func (s *rng) below(n int64) int64 {
	hi, _ := bits.Mul64(s.next(), uint64(n))
	return int64(hi)
}

// float returns a number that is uniform in [0, 1).
func (s *rng) float() float64 { return float64(s.next()>>11) / (1 << 53) }
