package storage

import "context"

// Counted returns a storage that passes the size of each range that it has read from b to add, which must be safe for
// concurrent use.
func Counted(b Blobs, add func(bytes int64)) Blobs { return counted{b, add} }

type counted struct {
	Blobs
	add func(int64)
}

func (c counted) GetRange(ctx context.Context, name string, off, n int64) ([]byte, error) {
	data, err := c.Blobs.GetRange(ctx, name, off, n)
	if err == nil {
		c.add(int64(len(data)))
	}
	return data, err
}

// MaxConcurrentRequests keeps the result of Concurrency.
func (c counted) MaxConcurrentRequests() int { return Concurrency(c.Blobs) }
