package main

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/bench/internal/process"
	"github.com/weirstream/weir/internal/host/local"
)

// probe is what a scenario sets and measures.
type probe struct {
	options local.Options
	store   store
	began   time.Time
	// read and done count the records of the source and of the bottleneck. work is the bottleneck's time for one
	// record of the source, and yield the number of its records for one of the source.
	read, done atomic.Int64
	work       time.Duration
	yield      float64
	// slept is the time in the bottleneck, which can sleep lanes times at once. If lanes is 0, limit is its rate.
	slept        atomic.Int64
	lanes, limit float64
	// fullBatch is 0 unless the bottleneck takes the same time for any batch up to this size.
	fullBatch float64
	// Unless slowUntil is 0, the bottleneck is slow only in this part of the run.
	slowFrom, slowUntil time.Duration
	calls, written      atomic.Int64

	mu        sync.Mutex
	latencies []time.Duration
}

func (m *probe) now() time.Duration { return time.Since(m.began) }

// sleep is the bottleneck's work for n records. It counts the true duration, which a busy machine lengthens.
func (m *probe) sleep(d time.Duration, n int) {
	begin := time.Now()
	time.Sleep(d)
	m.slept.Add(int64(time.Since(begin)))
	m.done.Add(int64(n))
}

type sample struct {
	at, slept, cpu             time.Duration
	read, done, calls, written float64
}

func (m *probe) sample() sample {
	return sample{m.now(), time.Duration(m.slept.Load()), process.CPUTime(),
		float64(m.read.Load()), float64(m.done.Load()), float64(m.calls.Load()), float64(m.written.Load())}
}

func (m *probe) report(samples []sample) (line string) {
	at := func(t time.Duration) sample {
		i, _ := slices.BinarySearchFunc(samples, t, func(s sample, t time.Duration) int { return int(s.at - t) })
		return samples[min(i, len(samples)-1)]
	}
	perSecond := func(a, b sample) float64 { return (b.done - a.done) / (b.at - a.at).Seconds() }
	a, b := at(*duration/4), at(*duration)
	if m.slowUntil > 0 {
		a, b = at(m.slowFrom+time.Second), at(m.slowUntil-time.Second/2)
	}
	line = fmt.Sprintf(" rate=%.0f/s", perSecond(a, b))
	stretch := 1.0
	if m.lanes > 0 && b.done > a.done {
		busy := float64(b.slept-a.slept) / float64(b.at-a.at) / m.lanes
		if m.fullBatch > 0 {
			busy *= (b.written - a.written) / (b.calls - a.calls) / m.fullBatch
		}
		stretch = float64(b.slept-a.slept) / (b.done - a.done) / float64(perRecord())
		line += fmt.Sprintf(" share=%.0f%%", 100*busy)
	} else if m.limit > 0 {
		line += fmt.Sprintf(" share=%.0f%%", 100*perSecond(a, b)/m.limit)
	}
	if m.work > 0 {
		var most float64
		for _, s := range samples {
			if m.slowUntil == 0 || s.at > m.slowFrom && s.at < m.slowUntil {
				most = max(most, s.read-s.done/m.yield)
			}
		}
		line += fmt.Sprintf(" queued=%.1fs", most*m.work.Seconds()*stretch)
	}
	if m.slowUntil > 0 { // Recovered is half of the earlier rate, for half a second.
		earlier, t := perSecond(at(m.slowFrom/2), at(m.slowFrom-time.Second/5)), m.slowUntil
		for t < *duration && !(perSecond(at(t), at(t+time.Second/2)) >= earlier/2) {
			t += 100 * time.Millisecond
		}
		line += fmt.Sprintf(" earlier=%.0f/s recovery=%.1fs", earlier, (t - m.slowUntil).Seconds())
	}
	if b.calls > a.calls && b.done > a.done {
		line += fmt.Sprintf(" batch=%.0f cpu=%.2fµs", (b.written-a.written)/(b.calls-a.calls), float64(b.cpu-a.cpu)/1e3/(b.done-a.done))
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if l := m.latencies; len(l) > 0 {
		slices.Sort(l)
		line += fmt.Sprintf(" p50=%v p99=%v", l[len(l)/2].Round(time.Microsecond), l[len(l)*99/100].Round(time.Microsecond))
	}
	return line
}

func checkpoints(job *local.Job) string {
	type took struct {
		time.Duration
		mark string
	}
	var all []took
	for _, s := range job.History().Snapshots {
		switch {
		case s.Savepoint:
		case s.State == local.SnapshotCompleted:
			all = append(all, took{s.Ended.Sub(s.Triggered), ""})
		case s.Ended.IsZero():
			all = append(all, took{time.Since(s.Triggered), ">"})
		default:
			all = append(all, took{s.Ended.Sub(s.Triggered), ">"})
		}
	}
	if len(all) == 0 {
		return "none"
	}
	slices.SortFunc(all, func(a, b took) int { return int(a.Duration - b.Duration) })
	median, longest := all[len(all)/2], all[len(all)-1]
	return fmt.Sprintf("%s%.2f/%s%.2fs(n=%d)", median.mark, median.Seconds(), longest.mark, longest.Seconds(), len(all))
}
