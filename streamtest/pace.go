package streamtest

import (
	"errors"
	"sync"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/engine/stage"
)

// errCrash is the error with which an injected crash ends an attempt.
var errCrash = errors.New("crash injected by the test")

// pace controls the sources of one attempt. They emit one record at a time across all subtasks, up
// to the number that release has allowed, and then wait or crash.
type pace struct {
	// reached receives a value when the sources have emitted all allowed records.
	reached chan struct{}

	mu               sync.Mutex
	emitted, allowed int64
	// crashAt is the number of records after which the attempt crashes, or 0 for never.
	crashAt int64
	crashed bool
	wakes   []func()
}

func newPace(crashAt int64) *pace {
	return &pace{reached: make(chan struct{}, 1), crashAt: crashAt}
}

// release allows n more records.
func (p *pace) release(n int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.allowed = p.emitted + n
	select {
	case <-p.reached: // Discard a stale signal: every waiting subtask sends one.
	default:
	}
	p.wake()
}

// emittedCount returns the number of records emitted so far.
func (p *pace) emittedCount() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.emitted
}

// crash makes the next poll of a source fail.
func (p *pace) crash() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.crashed = true
	p.wake()
}

func (p *pace) wake() {
	for _, w := range p.wakes {
		w()
	}
}

// classifyExit distinguishes an injected crash from the success or the real failure of a job.
func classifyExit(err error) (crashed bool, _ error) {
	if errors.Is(err, errCrash) {
		return true, nil
	}
	return false, err
}

// pacedFactory wraps the operator factory of a source so that a pace controls the source.
type pacedFactory struct {
	stage.SourceFactory
	pace *pace
}

// NewOperator returns the wrapped factory's source, controlled by the pace.
func (b pacedFactory) NewOperator() stage.Operator {
	return &pacedSource{Source: b.SourceFactory.NewOperator().(stage.Source), pace: b.pace}
}

type pacedSource struct {
	stage.Source
	pace *pace
	out  *stage.Metrics
}

// Open implements stage.Operator.
func (s *pacedSource) Open(c *stage.Context) error {
	s.out = c.Metrics
	c.PollLimit = 1
	s.pace.mu.Lock()
	s.pace.wakes = append(s.pace.wakes, c.Wake)
	s.pace.mu.Unlock()
	return s.Source.Open(c)
}

// Poll implements stage.Source. Only one subtask polls at a time.
func (s *pacedSource) Poll() (connector.Status, bool, error) {
	p := s.pace
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.crashAt > 0 && p.emitted >= p.crashAt {
		p.crashed = true
	}
	switch {
	case p.crashed:
		return connector.Nothing, false, errCrash
	case p.emitted >= p.allowed:
		select {
		case p.reached <- struct{}{}:
		default:
		}
		return connector.Nothing, false, nil
	}
	before := s.out.RecordsOut.Load()
	st, forward, err := s.Source.Poll()
	p.emitted += s.out.RecordsOut.Load() - before
	return st, forward, err
}
