package main

import "strconv"

// peakFactor is the number of records in a step of the peak, relative to another step.
const peakFactor = 20

// Record has a key that never repeats, unless -keys is set. Its event time is Step, in hours.
type Record struct {
	Key, Note   string
	Index, Step int64
	Deleted     bool
}

// firstOf returns the index of the first record of a step.
func (s *settings) firstOf(step int64) int64 {
	peakSteps := min(max(step-s.peak, 0), s.life)
	return s.keys + s.per*(step+(peakFactor-1)*peakSteps)
}

// stepOf is the inverse of firstOf. The records that load the keys belong to step 0.
func (s *settings) stepOf(index int64) int64 {
	step := max(index-s.keys, 0) / s.per
	if step <= s.peak {
		return step
	}
	return max(s.peak+(step-s.peak)/peakFactor, step-(peakFactor-1)*s.life)
}

// mix is the finalizer of SplitMix64, which maps different numbers to different numbers.
func mix(z uint64) uint64 {
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return z ^ z>>31
}

// generate returns the record with an index. Each byte of its note has six random bits, so it hardly compresses.
func (s *settings) generate(index int64) Record {
	step, key, size := s.stepOf(index), uint64(index), s.size
	if s.keys > 0 && index >= s.keys {
		key = mix(key) % uint64(s.keys)
	}
	if s.drift {
		size = size * (1 + step%100) / 50
	}
	note := make([]byte, size)
	for j := range note {
		note[j] = '0' + byte(mix(uint64(index)<<12|uint64(j/9))>>(j%9*6)&63)
	}
	return Record{Key: "order-" + strconv.FormatUint(mix(key), 16), Note: string(note), Index: index, Step: step}
}
