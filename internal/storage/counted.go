package storage

import (
	"context"
	"slices"
	"sort"
	"sync"
)

// Counted returns a storage that calls add after each range that it has read from b, with the number of bytes that it
// had not read before. A restore reads a key group of 9 MB twice from the local disk, first to find its sections, and
// would otherwise seem complete when it is half done. add must be safe for concurrent use.
func Counted(b Blobs, add func(bytes int64)) Blobs {
	return &counted{Blobs: b, add: add, read: map[string][]span{}}
}

type counted struct {
	Blobs
	add func(int64)

	mu sync.Mutex
	// read has the ranges of each blob, in ascending order. No two of them touch.
	read map[string][]span
}

type span struct{ start, end int64 }

func (c *counted) GetRange(ctx context.Context, name string, off, n int64) ([]byte, error) {
	data, err := c.Blobs.GetRange(ctx, name, off, n)
	if err == nil {
		c.add(c.cover(name, span{off, off + int64(len(data))}))
	}
	return data, err
}

// cover adds a range of a blob, and returns the number of its bytes that are new.
func (c *counted) cover(name string, s span) int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	spans := c.read[name]
	first := sort.Search(len(spans), func(i int) bool { return spans[i].end >= s.start })
	end := sort.Search(len(spans), func(i int) bool { return spans[i].start > s.end })
	var known int64
	for _, old := range spans[first:end] {
		known += old.end - old.start
		s = span{min(s.start, old.start), max(s.end, old.end)}
	}
	c.read[name] = slices.Replace(spans, first, end, s)
	return s.end - s.start - known
}

// MaxConcurrentRequests keeps the result of Concurrency.
func (c *counted) MaxConcurrentRequests() int { return Concurrency(c.Blobs) }
