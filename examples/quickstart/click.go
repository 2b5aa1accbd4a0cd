package main

import (
	"fmt"
	"strconv"
	"time"
)

// click is one page view, as stored in the input topic.
type click struct {
	ID      string  `json:"id"`
	Page    string  `json:"page"`
	Latency float64 `json:"latency_ms"`
	// At is the event time in milliseconds since the epoch.
	At int64 `json:"at"`
	// Marked is true for the click at which the job injects its error.
	Marked bool `json:"marked,omitempty"`
}

// RequestID returns the id of the request. Duplicates have the same id.
func (c click) RequestID() string { return c.ID }

// PageName returns the page that was viewed.
func (c click) PageName() string { return c.Page }

// LatencyMS returns the page's latency in milliseconds.
func (c click) LatencyMS() float64 { return c.Latency }

// EventTime returns the time of the page view.
func (c click) EventTime() time.Time { return time.UnixMilli(c.At) }

// result is the job's output for one page and window.
type result struct {
	Page string `json:"page"`
	// Start (inclusive) and End (exclusive) bound the window, in milliseconds since the epoch.
	Start int64 `json:"start"`
	End   int64 `json:"end"`
	// Count is the number of distinct requests.
	Count int64 `json:"count"`
	// P75 and P99 are percentiles of the latency in milliseconds.
	P75 float64 `json:"p75_ms"`
	P99 float64 `json:"p99_ms"`
}

// packedClick is the generator's compact form of a click, because the driver keeps millions in
// memory.
type packedClick struct {
	at        int64
	request   uint32
	latency   int32 // hundredths of a millisecond
	page      uint8
	partition uint8
	marked    bool
}

func (s packedClick) id() string         { return fmt.Sprintf("req-%08d", s.request) }
func (s packedClick) pageName() string   { return fmt.Sprintf("/page/%02d", s.page) }
func (s packedClick) latencyMS() float64 { return float64(s.latency) / 100 }

func (s packedClick) click() click {
	return click{ID: s.id(), Page: s.pageName(), Latency: s.latencyMS(), At: s.at, Marked: s.marked}
}

// append appends the click's JSON to dst. Duplicates of a request encode to the same bytes.
func (s packedClick) append(dst []byte) []byte {
	dst = append(dst, `{"id":"`...)
	dst = append(dst, s.id()...)
	dst = append(dst, `","page":"`...)
	dst = append(dst, s.pageName()...)
	dst = append(dst, `","latency_ms":`...)
	dst = strconv.AppendFloat(dst, s.latencyMS(), 'f', 2, 64)
	dst = append(dst, `,"at":`...)
	dst = strconv.AppendInt(dst, s.at, 10)
	if s.marked {
		dst = append(dst, `,"marked":true`...)
	}
	return append(dst, '}')
}
