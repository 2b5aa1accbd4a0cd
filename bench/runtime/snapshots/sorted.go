package main

import (
	"context"
	"math/bits"
	"slices"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/internal/state/keygroup"
)

const (
	groups = 128
	// sortedTogether is the number of key groups whose keys are in memory at a time.
	sortedTogether = 16
)

// row packs the hash and the encoding of a key below 2^32, so that rows sort in the order of keys
// within a key group.
type row uint64

func (r row) key() int64 { return int64(bits.ReverseBytes32(uint32(r))) }

// sortRows fills lists with the sorted rows of the keys in [0, keys). listOf returns the list index
// for a key group. Key groups with an index out of range are skipped.
func sortRows(lists *[sortedTogether][]row, hashOf func(int64) uint32, keys int64, listOf func(group int) int) {
	for i := range lists {
		lists[i] = lists[i][:0]
	}
	for k := range keys {
		hash := hashOf(k)
		if i := listOf(keygroup.Group(hash, groups)); uint(i) < sortedTogether {
			lists[i] = append(lists[i], row(hash)<<32|row(bits.ReverseBytes32(uint32(k))))
		}
	}
	for _, list := range lists {
		slices.Sort(list)
	}
}

// script is a list of keys that the source generates once each. After that the source repeats key
// 0.
type script struct {
	keys []uint32
	made atomic.Int64
}

func (s *script) next() int64 {
	if n := s.made.Add(1) - 1; n < int64(len(s.keys)) {
		return int64(s.keys[n])
	}
	return 0
}

// scriptOf alternates between keys of the lower and the upper half of the key groups, so that two
// subtasks have work.
func scriptOf(lists *[sortedTogether][]row) *script {
	s := &script{}
	for i, lower := range lists[:sortedTogether/2] {
		upper := lists[sortedTogether/2+i]
		for n := range max(len(lower), len(upper)) {
			for _, list := range [...][]row{lower, upper} {
				if n < len(list) {
					s.keys = append(s.keys, uint32(list[n].key()))
				}
			}
		}
	}
	return s
}

// sortedCheckpoint updates a percentage of the keys once, in the order of their rows,
// and takes a checkpoint.
func (r *running) sortedCheckpoint(ctx context.Context, f flags, c *control, percent int) error {
	hasher, err := keygroup.NewHasher[int64]()
	if err != nil {
		return err
	}
	const rounds = groups / sortedTogether
	set, begin := f.keys*int64(percent)/100, time.Now()
	var lists [sortedTogether][]row
	for round := range rounds {
		sortRows(&lists, hasher.Hash, set, func(group int) int {
			if group%rounds != round {
				return -1
			}
			return group / rounds
		})
		s := scriptOf(&lists)
		c.script.Store(s)
		if err := r.await(c, int64(len(s.keys))); err != nil {
			return err
		}
	}
	return r.checkpoint(ctx, f, c, measurement{What: "checkpoint", Changed: percent, PerSecond: float64(set) / time.Since(begin).Seconds()})
}

// sortedCheckpoints measures a checkpoint for each percentage in -changed, after one checkpoint
// that covers all earlier changes.
func (r *running) sortedCheckpoints(ctx context.Context, f flags, c *control) error {
	c.script.Store(&script{})
	defer c.script.Store(nil)
	for _, percent := range append([]int{0}, f.changed...) {
		if err := r.sortedCheckpoint(ctx, f, c, percent); err != nil {
			return err
		}
	}
	return nil
}
