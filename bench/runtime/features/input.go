package main

import (
	"strconv"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
)

// input is a sequence of events that are a millisecond apart.
type input struct{ records int64 }

type event struct {
	ID       int64  `json:"id"`
	Customer string `json:"customer"`
	Units    int64  `json:"units"`
	Millis   int64  `json:"millis"`
}

const (
	recordsPerKey     = 20
	recordsPerFile    = 1000
	recordsPerRequest = 1000
	// firstMillis is in the past, so that no event is ahead of the clock.
	firstMillis = 1_700_000_000_000
)

func (e event) id() int64        { return e.ID }
func (e event) customer() string { return e.Customer }
func (e event) units() int64     { return e.Units }
func (e event) time() time.Time  { return time.UnixMilli(e.Millis) }
func (e event) isRequest() bool  { return e.ID%recordsPerRequest == 0 }

var eventTime = watermark.Bounded(time.Second, event.time)

func (in input) event(i int64) event {
	scattered := uint64(i) * 0x9e3779b97f4a7c15 >> 32 // Fibonacci hashing
	key := scattered % uint64(in.records/recordsPerKey)
	return event{ID: i, Customer: "customer-" + strconv.FormatUint(key, 10), Units: i % 100, Millis: firstMillis + i}
}

// span returns a share of the time that the input covers.
func (in input) span(parts int64) time.Duration {
	return time.Duration(in.records/parts) * time.Millisecond
}

func (in input) source() *datagen.Sequence[event] {
	return datagen.Source(in.records, in.event, datagen.Interleaved())
}

func (t trial) events() stream.Stream[event] {
	return stream.From(t.job, "events", t.source(), eventTime)
}

func (t trial) byCustomer() stream.Keyed[string, event] {
	return stream.KeyBy(t.events(), event.customer)
}

func discard[T any](s stream.Stream[T]) { stream.To(s, "out", connector.Discard[T]()) }

// either returns the variant of the feature, or that of the baseline.
func either[T any](on bool, feature, baseline T) T {
	if on {
		return feature
	}
	return baseline
}

// when returns the options only for the feature.
func when[T any](on bool, options ...T) []T { return either(on, options, nil) }
