package liveread

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
)

// ErrNoCheckpoints is the error of a committed read in a job without checkpoints.
var ErrNoCheckpoints = errors.New("a committed read needs checkpoints, but the job takes none; give it a checkpoint directory, or read the current value")

// committedRead is a read that waits for a checkpoint.
type committedRead struct {
	items []Item
	claim *Claim
	// owners has the subtask of each item.
	owners []*Subtask
	done   chan answer
	// partial has the answers by checkpoint, and is guarded by Router.mu.
	partial map[int64]*partialAnswer
}

type partialAnswer struct {
	answer
	// read counts the items that have been read.
	read int
}

// Committed returns the values that items have in one checkpoint, when that checkpoint is complete. Its
// barrier reaches the subtasks after the call. It charges their memory to claim.
func (r *Router) Committed(ctx context.Context, claim *Claim, items []Item) ([]any, error) {
	if len(items) == 0 {
		return nil, nil
	}
	if len(items) > maxKeys {
		return nil, fmt.Errorf("the read has %d keys, and the limit is %d; divide it", len(items), maxKeys)
	}
	return claim.run(ctx, func() answer { return r.atNextCheckpoint(ctx, claim, items) })
}

func (r *Router) atNextCheckpoint(ctx context.Context, claim *Claim, items []Item) answer {
	c := &committedRead{items: items, claim: claim, done: make(chan answer, 1), partial: map[int64]*partialAnswer{}}
	for _, item := range items {
		s, err := r.owner(item.Hash)
		switch {
		case err != nil:
			return answer{err: err}
		case !s.Checkpoints:
			return answer{err: ErrNoCheckpoints}
		}
		c.owners = append(c.owners, s)
	}
	if !r.add(c) {
		return answer{err: errTooMany}
	}
	defer r.remove(c)
	// The subtasks of a keyed operator are in one region, so they end together.
	return c.owners[0].await(ctx, c.done, "the next checkpoint")
}

func (r *Router) add(c *committedRead) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.committed == nil {
		r.committed = map[*committedRead]bool{}
	}
	if len(r.committed) < maxWaiting {
		r.committed[c] = true
	}
	return r.committed[c]
}

func (r *Router) remove(c *committedRead) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.committed, c)
}

// Barrier reads the share of s in the waiting reads. s calls it with the state that it is about to freeze.
func (r *Router) Barrier(s *Subtask, checkpoint int64) {
	r.mu.Lock()
	reads := slices.Collect(maps.Keys(r.committed))
	r.mu.Unlock()
	for _, c := range reads {
		for i, owner := range c.owners {
			if owner == s {
				r.note(c, checkpoint, i, s.peek(c.items[i], c.claim))
			}
		}
	}
}

func (r *Router) note(c *committedRead, checkpoint int64, item int, read result) {
	r.mu.Lock()
	defer r.mu.Unlock()
	a := c.partial[checkpoint]
	if a == nil {
		a = &partialAnswer{answer: answer{values: make([]any, len(c.items))}}
		c.partial[checkpoint] = a
	}
	a.set(item, read)
	a.read++
}

// Ended answers the reads of a checkpoint that is complete, or forgets those of one that is aborted.
func (r *Router) Ended(checkpoint int64, complete bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for c := range r.committed {
		if a := c.partial[checkpoint]; complete && a != nil && a.read == len(c.items) {
			c.done <- a.answer
			delete(r.committed, c)
		} else if a != nil {
			c.claim.forget(a.bytes)
		}
		delete(c.partial, checkpoint)
	}
}
