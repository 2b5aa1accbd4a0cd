// Package batchtest makes and reads batches for tests that drive an operator or an edge without a job.
package batchtest

import (
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
)

// Rows returns a batch that shares the memory of its arguments.
func Rows[T any](vals []T, times []int64) *stage.Rows {
	return &stage.Rows{Layout: &stage.Layout{Records: erased.Of[T]()}, Vals: erased.SliceOf(vals), Times: times}
}

// Keyed returns a batch as it arrives through a keyed edge.
func Keyed[K comparable, T any](vals []T, times []int64, key func(T) K) *stage.Rows {
	b := Rows(vals, times)
	edge := stage.NewHashEdge(key)
	keys := make([]K, len(vals))
	for i, v := range vals {
		keys[i] = key(v)
	}
	b.Layout = edge.Layout()
	b.Keys = erased.SliceOf(keys)
	b.Hashes = edge.Hashes(b.Vals)
	return b
}

// Collect returns a receiver that appends the records to *to.
func Collect[T any](to *[]T) *stage.Receiver {
	return &stage.Receiver{Receive: func(b *stage.Rows) error {
		*to = append(*to, stage.Vals[T](b)...)
		return nil
	}}
}
