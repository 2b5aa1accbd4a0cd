package delay

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"
)

// enoughForP999 is the minimum number of samples for reporting p99.9.
const enoughForP999 = 1000

// Summary holds the delays of a run, in milliseconds.
type Summary struct {
	// Produced is the rate of the records that were due within the span.
	Produced float64 `json:"produced_per_second"`
	Samples  int     `json:"samples"`
	// Windows is the number of windows that contributed samples. All results of a window arrive together, so this is
	// the real size of the sample.
	Windows int     `json:"windows,omitempty"`
	P50     float64 `json:"p50_ms"`
	P99     float64 `json:"p99_ms"`
	// P999 is 0 if there are too few samples.
	P999 float64 `json:"p999_ms,omitempty"`
	Max  float64 `json:"max_ms"`
}

func (s Summary) String() string {
	if s.Samples == 0 {
		return "no results"
	}
	text := fmt.Sprintf("p50 %.1f ms, p99 %.1f ms", s.P50, s.P99)
	if s.Samples >= enoughForP999 {
		text += fmt.Sprintf(", p99.9 %.1f ms", s.P999)
	}
	text += fmt.Sprintf(", max %.1f ms, of %d results", s.Max, s.Samples)
	if s.Windows > 0 {
		text += fmt.Sprintf(" of %d windows", s.Windows)
	}
	return text
}

// samples collects the results that were due within the span. All times are in microseconds.
type samples struct {
	mu       sync.Mutex
	from, to int64
	// fed and newest are the latest due times of a record and of a result.
	fed, newest int64
	// records counts the records that were due within the span.
	records int
	all     []sample
}

type sample struct{ due, delay int64 }

func (s *samples) setSpan(from, to time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	// The feeder may be ahead by a rounding error, and has not counted the records that it has sent.
	s.from, s.to = max(from.UnixMicro(), s.fed+1), to.UnixMicro()
}

// expect notes that n records are sent with a due time.
func (s *samples) expect(due int64, n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fed = due
	if s.from <= due && due < s.to {
		s.records += n
	}
}

// add notes a result that arrived at the time now.
func (s *samples) add(due, now int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.newest = max(s.newest, due)
	if s.from <= due && due < s.to {
		s.all = append(s.all, sample{due, now - due})
	}
}

func (s *samples) hasDueAfter(t time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.newest > t.UnixMicro()
}

// allAnswered reports whether all records of the span are sent, and as many results have arrived.
func (s *samples) allAnswered() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.fed >= s.to && len(s.all) >= s.records
}

func (s *samples) progress() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return fmt.Sprintf("%d results of %d records", len(s.all), s.records)
}

func (s *samples) summarize(job Job) (Summary, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.all) == 0 {
		return Summary{}, errors.New("no result was due within the measured time: measure for longer")
	}
	delays := make([]int64, len(s.all))
	windows := map[int64]bool{}
	for i, result := range s.all {
		delays[i] = result.delay
		if job.Name == "window" {
			windows[result.due] = true
		}
	}
	slices.Sort(delays)
	at := func(q float64) float64 { return float64(delays[min(len(delays)-1, int(q*float64(len(delays))))]) / 1e3 }
	summary := Summary{
		Produced: float64(s.records) * 1e6 / float64(s.to-s.from),
		Samples:  len(delays), Windows: len(windows), P50: at(0.5), P99: at(0.99), Max: at(1),
	}
	if len(delays) >= enoughForP999 {
		summary.P999 = at(0.999)
	}
	return summary, nil
}
