// Package decodelimit sizes the batches that a fetcher decodes. A fetcher cannot be
// interrupted within a batch, so a slow decoder would otherwise delay the first
// records of a split and the stop of the job.
package decodelimit

import "time"

const (
	// target is how long decoding one batch may take.
	target = 100 * time.Millisecond
	// The limit starts at first records and grows by at most growth per batch.
	first, growth = 16, 4
)

// Limit is the size of the next batch. The zero value is ready for use.
type Limit struct{ records int }

// Next returns the number of records for the next batch, from 1 to most.
func (l *Limit) Next(most int) int {
	if l.records == 0 {
		l.records = first
	}
	l.records = min(l.records, most)
	return l.records
}

// Observe reports that decoding n records took d.
func (l *Limit) Observe(n int, d time.Duration) {
	if n > 0 {
		fitting := int64(n) * int64(target) / max(int64(d), 1)
		l.records = int(max(1, min(fitting, int64(l.records)*growth)))
	}
}
