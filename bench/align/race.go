package main

import (
	"sync/atomic"
	"time"
)

// race tracks the progress of the two sources through their timestamp functions.
type race struct {
	records, perSecond int64

	begin time.Time // time of the slow source's first record
	took  time.Duration
	// at is the slow source's event time, and lead the fast source's maximum lead, both in
	// milliseconds.
	at, lead atomic.Int64
}

func newRace(records, perSecond int64) *race {
	return &race{records: records, perSecond: perSecond}
}

// sampleEvery is the number of records between two samples of a source's event time.
const sampleEvery = 256

// slow returns the event time of record i of the slow source.
func (r *race) slow(i int64) int64 {
	t := i * 1000 / r.perSecond
	if i%sampleEvery == 0 {
		r.at.Store(t)
	}
	switch i {
	case 0:
		r.begin = time.Now()
	case r.records - 1:
		r.took = time.Since(r.begin)
	}
	return t
}

// fast returns the event time of record i of the fast source.
func (r *race) fast(i int64) int64 {
	t := i * 1000 * ahead / r.perSecond
	if i%sampleEvery == 0 {
		r.lead.Store(max(r.lead.Load(), t-r.at.Load()))
	}
	return t
}
