package liveread

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/state"
)

// The limits of reads. docs/jobs/live-reads.md states them too.
const (
	maxWaiting = 1024
	maxKeys    = 1000
)

var (
	errNotRunning = fmt.Errorf("%w: the job is starting, restoring or standing by, or has ended", state.ErrNotReady)
	errLoading    = fmt.Errorf("%w: the job is reading its initial load, or computing its tables again after a deployment", state.ErrNotReady)
	errTooMany    = fmt.Errorf("%w: the limit is %d; try again later", state.ErrTooManyReads, maxWaiting)
)

// Item is one state of one key.
type Item struct {
	Key   any
	Hash  uint32
	State string
	// Admit is set for Subtask.Peek, which calls it with the stored size of a value before it copies the
	// value, and returns its error.
	Admit func(bytes int) error
	// Charge is Admit for further memory that the decoded value needs.
	Charge func(bytes int) error
}

// Subtask is the end of a Router in one subtask.
type Subtask struct {
	// Context ends when the subtask no longer answers.
	Context                            context.Context
	Index, Parallelism, MaxParallelism int
	// Checkpoints is true if the job can take checkpoints.
	Checkpoints bool
	// Post runs a function on the subtask's goroutine, and Loaded reports whether the initial load is
	// over. Any goroutine may call both. Post is nil if the reader's goroutine drives the subtask.
	Post   func(func())
	Loaded func() bool
	// Peek returns the value of an item, or nil if it has none.
	Peek func(Item) (any, error)

	waiting atomic.Int32
}

// peek reads an item, and charges its memory to c. If that memory is not at hand, the result has the
// bytes that the item needs, and short is true.
func (s *Subtask) peek(item Item, c *Claim) (r result) {
	defer func() {
		if p := recover(); p != nil {
			r.err = fmt.Errorf("its codec or aggregator panicked: %v", p)
		}
		if r.short {
			r.err = nil
		} else if r.err != nil {
			r.err = fmt.Errorf("state %q: %w", item.State, printable.Cause(r.err))
		}
	}()
	item.Admit = func(stored int) error { return item.Charge(stored * int(copies+c.Copies)) }
	item.Charge = func(bytes int) error {
		r.bytes += int64(bytes)
		if !c.take(int64(bytes)) {
			r.short = true
			return ErrNoMemory
		}
		return nil
	}
	r.value, r.err = s.Peek(item)
	return r
}

// Router passes reads to the subtasks of one operator, in all attempts. The zero value is ready, and it
// is safe for concurrent use.
type Router struct {
	// Exclusive makes Attach fail instead of replacing a running subtask.
	Exclusive bool

	mu sync.Mutex
	// subtasks has nil for a subtask that is not attached.
	subtasks       []*Subtask
	maxParallelism int
	committed      map[*committedRead]bool

	// served is nil unless the operator is a served table with a published state. events is raised when the
	// table publishes a state or learns of the end of its job.
	served atomic.Pointer[servedTable]
	events signal
}

// Attach makes s answer the reads of its key groups.
func (r *Router) Attach(s *Subtask) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	rescaled := len(r.subtasks) != s.Parallelism || r.maxParallelism != s.MaxParallelism
	for i, old := range r.subtasks {
		if r.Exclusive && (rescaled || i == s.Index) && old != nil && old.Post != nil && old.Context.Err() == nil {
			return errors.New("its view already serves another table or another running job; create a view for each")
		}
	}
	if rescaled {
		r.subtasks, r.maxParallelism = make([]*Subtask, s.Parallelism), s.MaxParallelism
	}
	r.subtasks[s.Index] = s
	return nil
}

// Detach removes s unless another subtask has replaced it.
func (r *Router) Detach(s *Subtask) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if s.Index < len(r.subtasks) && r.subtasks[s.Index] == s {
		r.subtasks[s.Index] = nil
	}
}

// owner returns the subtask of a key if that subtask is ready.
func (r *Router) owner(hash uint32) (*Subtask, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.subtasks) == 0 {
		return nil, errNotRunning
	}
	s := r.subtasks[keygroup.Subtask(keygroup.Group(hash, r.maxParallelism), len(r.subtasks), r.maxParallelism)]
	switch {
	case s == nil || s.Context.Err() != nil:
		return nil, errNotRunning
	case !s.Loaded():
		return nil, errLoading
	}
	return s, nil
}

// result is the outcome of reading one item.
type result struct {
	value any
	err   error
	bytes int64
	short bool
}

// answer has a value, or nil, for each item of a read.
type answer struct {
	values []any
	err    error
	// bytes is the memory that the values need. If short is true, the claim did not cover it, and values
	// are missing.
	bytes int64
	short bool
}

func (a *answer) set(item int, r result) {
	a.values[item] = r.value
	a.err = cmp.Or(a.err, r.err)
	a.bytes = a.bytes + r.bytes
	a.short = a.short || r.short
}

// Current returns the values of one or more items, which all have the same key. It charges their memory to c.
func (r *Router) Current(ctx context.Context, c *Claim, items []Item) ([]any, error) {
	return c.run(ctx, func() answer { return r.current(ctx, c, items) })
}

func (r *Router) current(ctx context.Context, c *Claim, items []Item) answer {
	s, err := r.owner(items[0].Hash)
	if err != nil {
		return answer{err: err}
	}
	if s.waiting.Add(1) > maxWaiting {
		s.waiting.Add(-1)
		return answer{err: errTooMany}
	}
	done := make(chan answer, 1)
	read := func() {
		s.waiting.Add(-1)
		a := answer{values: make([]any, len(items)), err: context.Cause(ctx)}
		for i := 0; i < len(items) && a.err == nil; i++ {
			a.set(i, s.peek(items[i], c))
		}
		done <- a
	}
	if s.Post == nil {
		read()
	} else {
		s.Post(read)
	}
	return s.await(ctx, done, "the subtask, which may be blocked in a function or a sink")
}

func (s *Subtask) await(ctx context.Context, done <-chan answer, what string) answer {
	select {
	case a := <-done:
		return a
	case <-s.Context.Done():
		return answer{err: errNotRunning}
	case <-ctx.Done():
		return answer{err: fmt.Errorf("waiting for %s: %w", what, context.Cause(ctx))}
	}
}
