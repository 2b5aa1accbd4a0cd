package lsm

import (
	"bytes"
	"math/rand/v2"
	"slices"
)

// sampleSteps bounds the halvings of a range. With keys that are spread evenly, 30 of them select one of a billion.
const sampleSteps = 64

// Sample implements spill.Table. It halves the range until one key is left, and chooses each half by its size.
func (e *elements) Sample(from, to []byte) ([]byte, error) {
	var first []byte
	for range sampleSteps {
		first = nil
		err := e.Scan(from, to, func(key, _ []byte) bool {
			first = bytes.Clone(key)
			return false
		})
		if err != nil || first == nil {
			return nil, err
		}
		last, err := e.Last(from, to)
		if err != nil || bytes.Equal(first, last) {
			return first, err
		}
		middle := keyBetween(first, last)
		lower, err := e.weigh(first, middle)
		if err != nil {
			return nil, err
		}
		upper, err := e.weigh(middle, to)
		if err != nil {
			return nil, err
		}
		if rand.Uint64N(lower+upper) < lower {
			to = middle
		} else {
			from = middle
		}
	}
	return first, nil
}

// weigh estimates the bytes in a range. The result is positive, because the estimate omits the memtable.
func (e *elements) weigh(from, to []byte) (uint64, error) {
	n, err := e.tier.db.EstimateDiskUsage(e.tier.space.bounds(from, to))
	return n + 1, withRemedy(err)
}

// keyBetween returns a key after first and at or before last, which must be greater than first. For "ab1" and "ab9x"
// it returns "ab5".
func keyBetween(first, last []byte) []byte {
	n := 0
	for n < len(first) && first[n] == last[n] {
		n++
	}
	middle := slices.Clone(last[:n+1])
	if n < len(first) {
		middle[n] -= (last[n] - first[n]) / 2
	}
	return middle
}
