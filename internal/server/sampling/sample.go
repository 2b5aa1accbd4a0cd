package sampling

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/engine/stage"
)

const (
	// minWatch is how long a sample watches even a busy edge, so that it spans many batches of all
	// subtasks.
	minWatch = 500 * time.Millisecond
	// pollInterval is how often a sample checks whether it is complete and the attempt still runs.
	pollInterval = 50 * time.Millisecond
)

// The errors of Sample.
var (
	ErrUnknownEdge = errors.New("the job has no such edge")
	ErrNotRunning  = errors.New("the job is not running")
	ErrEdgeBusy    = errors.New("another client is sampling the edge")
)

// Edges gives access to the edges of a job. See observe.Recorder.Taps.
type Edges interface {
	Taps(edge string) (taps []*stage.Tap, known bool)
}

// Sample returns up to the given number of records, which must be positive, chosen at random from
// those that pass an edge. It watches the edge until that many records have passed and half a second
// is over, but no longer than wait.
//
// An edge has one watcher at a time. Sample first waits for its turn, also no longer than wait, and
// otherwise fails with ErrEdgeBusy.
//
// If ctx or the job's attempt ends, Sample returns the records so far. If there are none, it fails with
// the cause of ctx or with ErrNotRunning.
func Sample(ctx context.Context, edges Edges, edge string, records int, wait time.Duration) (rest.Sample, error) {
	taps, known := edges.Taps(edge)
	switch {
	case !known:
		return rest.Sample{}, ErrUnknownEdge
	case len(taps) == 0:
		return rest.Sample{}, ErrNotRunning
	}
	s := sampler{edges: edges, edge: edge, taps: taps, reservoir: reservoir{size: records}}
	defer s.release()
	switch acquired, err := s.poll(ctx, wait, func(time.Duration) bool { return s.acquire() }); {
	case err != nil:
		return rest.Sample{}, err
	case !acquired:
		return rest.Sample{}, ErrEdgeBusy
	}
	_, err := s.poll(ctx, wait, func(elapsed time.Duration) bool { return elapsed >= minWatch && s.reservoir.full() })
	sample := s.reservoir.sample(edge)
	if err != nil && len(sample.Records) == 0 {
		return rest.Sample{}, err
	}
	return sample, nil
}

// sampler is one call of Sample.
type sampler struct {
	edges Edges
	edge  string
	// taps belong to one attempt. They remain valid when a region of that attempt restarts.
	taps      []*stage.Tap
	reservoir reservoir
	stops     []func()
}

// acquire watches all taps or none, and reports which. Samplers acquire taps in ascending order and
// release them in descending order, so the first tap decides between two samplers.
func (s *sampler) acquire() bool {
	for subtask, tap := range s.taps {
		stop, ok := tap.Watch(s.reservoir.watcher(subtask, tap))
		if !ok {
			s.release()
			return false
		}
		s.stops = append(s.stops, stop)
	}
	return true
}

func (s *sampler) release() {
	for _, stop := range slices.Backward(s.stops) {
		stop()
	}
	s.stops = nil
}

// poll calls done until it returns true or the timeout is over, and returns its last result. It fails if
// ctx or the attempt ends first.
func (s *sampler) poll(ctx context.Context, timeout time.Duration, done func(elapsed time.Duration) bool) (bool, error) {
	for start := time.Now(); !done(time.Since(start)); {
		left := timeout - time.Since(start)
		if left <= 0 {
			return false, nil
		}
		select {
		case <-ctx.Done():
			return false, context.Cause(ctx)
		case <-time.After(min(left, pollInterval)):
		}
		if taps, _ := s.edges.Taps(s.edge); !slices.Equal(taps, s.taps) {
			return false, ErrNotRunning
		}
	}
	return true, nil
}
