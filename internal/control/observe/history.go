package observe

import (
	"math"
	"slices"
	"sync"
	"time"

	"github.com/weirstream/weir/internal/control/rest"
)

// The history keeps every point for fineAge, and then a point per coarseStep until maxAge.
const (
	fineAge    = 5 * time.Minute
	coarseStep = 5 * time.Second
	maxAge     = time.Hour
)

// History holds the series of a job. The zero value is empty. It is safe for concurrent use.
type History struct {
	mu sync.Mutex
	// series only grows, and index gives the position of each series in it and in a point.
	series []seriesID
	index  map[seriesID]int
	// The points of coarse precede those of fine. Times are strictly ascending.
	coarse, fine []point
}

type seriesID struct{ metric, stage, operator string }

// point has a value for each series that existed at its time. NaN stands for an unknown value.
type point struct {
	time   int64
	values []float64
}

// Add adds a point with the figures of a report.
func (h *History) Add(r *rest.Report) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.fine) > 0 && r.Time <= h.fine[len(h.fine)-1].time {
		h.dropAfter(r.Time) // The wall clock was set back.
	}
	p := point{time: r.Time}
	eachValue(r, func(id seriesID, v float64) {
		at, ok := h.index[id]
		if !ok {
			if h.index == nil {
				h.index = map[seriesID]int{}
			}
			at, h.series = len(h.series), append(h.series, id)
			h.index[id] = at
		}
		for len(p.values) <= at {
			p.values = append(p.values, math.NaN())
		}
		p.values[at] = v
	})
	h.fine = append(h.fine, p)
	for ; r.Time-h.fine[0].time > fineAge.Milliseconds(); h.fine = h.fine[1:] {
		step := coarseStep.Milliseconds()
		if n := len(h.coarse); n == 0 || h.fine[0].time/step > h.coarse[n-1].time/step {
			h.coarse = append(h.coarse, h.fine[0])
		}
	}
	for len(h.coarse) > 0 && r.Time-h.coarse[0].time > maxAge.Milliseconds() {
		h.coarse = h.coarse[1:]
	}
}

func (h *History) dropAfter(millis int64) {
	later := func(p point) bool { return p.time >= millis }
	h.coarse, h.fine = slices.DeleteFunc(h.coarse, later), slices.DeleteFunc(h.fine, later)
}

// eachValue calls fn with the known values of a report.
func eachValue(r *rest.Report, fn func(seriesID, float64)) {
	ifKnown := func(id seriesID, v *int64) {
		if v != nil {
			fn(id, float64(*v))
		}
	}
	t := r.Totals
	fn(seriesID{metric: "rate-in"}, t.RateIn)
	fn(seriesID{metric: "rate-out"}, t.RateOut)
	fn(seriesID{metric: "rate-late"}, t.RateLate)
	fn(seriesID{metric: "rate-skipped"}, t.RateSkipped)
	ifKnown(seriesID{metric: "pending"}, t.Pending)
	ifKnown(seriesID{metric: "watermark-lag"}, t.WatermarkLag)
	ifKnown(seriesID{metric: "state-bytes"}, t.StateBytes)
	for _, s := range r.Stages {
		var busy, backPressured float64
		for _, t := range s.Subtasks {
			busy, backPressured = max(busy, t.Busy), max(backPressured, t.BackPressured)
		}
		fn(seriesID{metric: "busy", stage: s.ID}, busy)
		fn(seriesID{metric: "backpressured", stage: s.ID}, backPressured)
	}
	for _, o := range r.Operators {
		fn(seriesID{metric: "rate-in", operator: o.ID}, o.RateIn)
		fn(seriesID{metric: "rate-out", operator: o.ID}, o.RateOut)
		ifKnown(seriesID{metric: "watermark-lag", operator: o.ID}, o.WatermarkLag)
		ifKnown(seriesID{metric: "state-bytes", operator: o.ID}, o.StateBytes)
	}
}

// History returns the points after since, in milliseconds since the epoch.
func (r *Recorder) History(since int64) rest.History { return r.history.Since(since) }

// Since is as Recorder.History.
func (h *History) Since(since int64) rest.History {
	h.mu.Lock()
	series, points := slices.Clone(h.series), slices.Concat(h.coarse, h.fine)
	h.mu.Unlock()
	points = slices.DeleteFunc(points, func(p point) bool { return p.time <= since })
	doc := rest.History{Times: make([]int64, len(points)), Series: make([]rest.Series, len(series))}
	for i, id := range series {
		doc.Series[i] = rest.Series{Metric: id.metric, Stage: id.stage, Operator: id.operator, Values: make([]*float64, len(points))}
	}
	for k, p := range points {
		doc.Times[k] = p.time
		for i, v := range p.values {
			if !math.IsNaN(v) {
				doc.Series[i].Values[k] = &v
			}
		}
	}
	return doc
}
