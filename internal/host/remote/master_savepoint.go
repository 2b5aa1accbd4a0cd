package remote

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"

	"github.com/weirstream/weir/internal/engine/coord"
	"github.com/weirstream/weir/internal/host/remote/frame"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage/location"
)

// request implements carrierHost.
func (m *masterAttempt) request(c *carrier) {
	m.running.Go(func() {
		r := coord.Request{Kind: snapshot.Checkpoint}
		var err error
		if c.purpose != frame.Checkpoint {
			r, err = m.prepareSavepoint(c)
		}
		if err == nil {
			// The coordinator answers every request, also when it ends.
			_, err = m.master.Coordinator().Trigger(context.WithoutCancel(m.ctx), r)
		}
		if err != nil && c.purpose != frame.Checkpoint {
			m.log.Warn("the savepoint that the cluster asked for has failed", "path", c.path, "error", err)
		}
		m.carriers.answered(c, err)
	})
}

// withdraw implements carrierHost.
func (m *masterAttempt) withdraw(barrier int64) { m.master.Coordinator().Withdraw(barrier) }

// prepareSavepoint makes all subtasks open the location of a savepoint, and returns its request.
func (m *masterAttempt) prepareSavepoint(c *carrier) (coord.Request, error) {
	r := coord.Request{Kind: snapshot.Savepoint, Stop: c.stops(), Drain: c.purpose == frame.Drain, Native: c.native}
	var err error
	if r.Path, err = m.opener.Check(c.path); err != nil {
		return r, err
	}
	parent, name, err := location.Split(r.Path)
	if err != nil {
		return r, err
	}
	if err = m.checkUnused(parent, name); err == nil {
		err = m.showWitness(&witness{ID: c.id, Location: parent, Name: name + ".witness", Content: []byte(rand.Text())})
	}
	if err != nil {
		return r, fmt.Errorf("savepoint to %s: %w", c.path, err)
	}
	return r, m.carriers.requesting(c, parent, name)
}

// checkUnused refuses a directory that holds files. The coordinator would answer a used directory by
// trying the next ID, without end, because the ID does not change the path.
func (m *masterAttempt) checkUnused(parent, name string) error {
	blobs, err := m.opener.Open(m.ctx, parent)
	if err != nil {
		return err
	}
	return blobs.List(m.ctx, name+"/", func(string, int64) error {
		return errors.New("the directory is not empty: ask for the savepoint again, which chooses a new directory")
	})
}

// showWitness writes a witness, waits until every subtask has read it, and deletes it.
func (m *masterAttempt) showWitness(w *witness) error {
	ctx, cancel := context.WithTimeoutCause(m.ctx, m.job.Checkpoint.Timeout, errors.New("not all subtasks have opened the directory within the checkpoint timeout"))
	defer cancel()
	blobs, err := m.opener.Open(ctx, w.Location)
	if err != nil {
		return err
	}
	if err := blobs.PutIfAbsent(ctx, w.Name, w.Content); err != nil {
		return err
	}
	defer func() {
		deleting, cancel := context.WithTimeout(context.WithoutCancel(ctx), discardTimeout)
		defer cancel()
		if err := blobs.Delete(deleting, w.Name); err != nil {
			m.log.Warn("could not delete a temporary file", "file", w.Name, "in", blobs.String(), "error", err)
		}
	}()
	answers := m.savepoints.expect(w.ID, cap(m.ready))
	defer m.savepoints.forget(w.ID)
	m.broadcast(command{Open: w})
	for range cap(answers) {
		select {
		case a := <-answers:
			if a.Message != "" {
				return a
			}
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}

// savepointRequests routes the answers of the subtasks to the goroutines that wait for them. The zero
// value is ready, and it is safe for concurrent use.
type savepointRequests struct {
	mu      sync.Mutex
	answers map[int64]chan *failure
}

func (s *savepointRequests) expect(id int64, subtasks int) <-chan *failure {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.answers == nil {
		s.answers = map[int64]chan *failure{}
	}
	s.answers[id] = make(chan *failure, subtasks)
	return s.answers[id]
}

func (s *savepointRequests) forget(id int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.answers, id)
}

// opened delivers an answer, unless its request has already failed.
func (s *savepointRequests) opened(answer *failure) {
	s.mu.Lock()
	defer s.mu.Unlock()
	select {
	case s.answers[answer.ID] <- answer:
	default:
	}
}
