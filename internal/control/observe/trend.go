package observe

import (
	"math"
	"slices"
	"time"
)

// trend holds the readings of the running attempt within trendWindow. A sink that writes in large batches
// makes the whole job move in bursts, so the rules compare more than two readings where they can.
type trend struct {
	// interval leads from the oldest reading to the present.
	interval
	elapsed  time.Duration
	readings []*reading
}

// trendUntil returns the trend that ends with now. The caller holds r.mu.
func (r *Recorder) trendUntil(now *reading) trend {
	from := r.baseline(now, trendWindow)
	all := append(slices.Clip(r.readings), now)
	return trend{interval{from, now}, now.at.Sub(from.at), all[slices.Index(all, from):]}
}

// minDecline is how long a backlog must have been below its peak to count as shrinking, once the attempt
// has run for longer than that.
const minDecline = 15 * time.Second

// backlogDecline returns by how many records per second the backlog shrinks since its peak, and the rate
// of the input in that time. decline is 0 unless it clearly exceeds the scatter of the readings.
func (t trend) backlogDecline() (decline, input float64) {
	var since []*reading
	for _, r := range t.readings {
		switch {
		case r.pending == nil:
		case since == nil || *r.pending >= *since[0].pending:
			since = append(since[:0], r)
		default:
			since = append(since, r)
		}
	}
	if len(since) < 4 || t.to.at.Sub(since[0].at) < min(minDecline, t.elapsed*2/3) {
		return 0, 0
	}
	since = since[1:] // One burst after the peak is no trend.
	slope, scatter := fitLine(since, func(r *reading) int64 { return *r.pending })
	input = interval{since[0], t.to}.rate(since[0].job.in, t.to.job.in)
	if input == 0 || -slope*t.to.at.Sub(since[0].at).Seconds() <= 3*scatter {
		return 0, 0
	}
	return -slope, input
}

// fitLine returns the least-squares slope of a value per second, and the standard deviation around
// that line.
func fitLine(readings []*reading, value func(*reading) int64) (slope, scatter float64) {
	var sumX, sumY, sumXX, sumXY, sumYY float64
	for _, r := range readings {
		x, y := r.at.Sub(readings[0].at).Seconds(), float64(value(r)-value(readings[0]))
		sumX = sumX + x
		sumY = sumY + y
		sumXX = sumXX + x*x
		sumXY = sumXY + x*y
		sumYY = sumYY + y*y
	}
	n := float64(len(readings))
	xx := n*sumXX - sumX*sumX
	xy := n*sumXY - sumX*sumY
	yy := n*sumYY - sumY*sumY
	if xx <= 0 {
		return 0, 0
	}
	return xy / xx, math.Sqrt(max(yy-xy*xy/xx, 0)) / n
}
