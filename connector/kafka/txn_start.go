package kafka

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"
)

// txnStart begins a transaction on its own goroutine, and holds the first chunks until then. Beginning takes three
// connections and several requests, 30 ms with TLS and SCRAM, for which the stage would otherwise wait.
// The client connects to any broker, to the transaction coordinator, and to each broker that it writes to. That delays
// the commit only if the next checkpoint begins in the meantime.
//
// An id is initialized only for a record. The id is then free, and a subtask without records sends nothing.
type txnStart struct {
	producer *producer
	// limit bounds the bytes of held.
	limit int
	// done is closed when the held chunks are produced, or the producer's tracker has the failure.
	done chan struct{}
	// began may be read after done. It is zero if the transaction has not begun.
	began time.Time

	mu        sync.Mutex
	finished  bool
	held      []*chunk
	heldBytes int
}

// startTxn calls begin in the background. The caller must call wait or interrupt before it closes the producer.
func startTxn(pr *producer, limit int, begin func() error) *txnStart {
	s := &txnStart{producer: pr, limit: cmp.Or(limit, maxInFlight), done: make(chan struct{})}
	go func() {
		defer close(s.done)
		s.finish(begin())
	}()
	return s
}

// finish produces the held chunks, or drops them if the transaction could not begin.
func (s *txnStart) finish(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.finished = true
	if err == nil {
		s.began = time.Now()
	} else {
		s.producer.produced.fail(err)
	}
	for _, c := range s.held {
		s.sendLocked(c)
	}
	s.held = nil
}

func (s *txnStart) sendLocked(c *chunk) {
	if s.began.IsZero() {
		c.pool.put(c)
		return
	}
	produce(s.producer.client, c, &s.producer.produced)
}

// produce holds a chunk or passes it to the client. It blocks while too much is held or in flight.
func (s *txnStart) produce(c *chunk) {
	full := s.add(c)
	if full {
		<-s.done
	}
}

func (s *txnStart) add(c *chunk) (full bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.finished {
		s.sendLocked(c)
		return false
	}
	s.held = append(s.held, c)
	s.heldBytes += c.bytes()
	return s.heldBytes >= s.limit
}

// wait returns when the client has all chunks. It returns the first failure of the transaction.
func (s *txnStart) wait(ctx context.Context) error {
	select {
	case <-s.done:
		return s.producer.produced.failure()
	case <-ctx.Done():
		return fmt.Errorf("kafka sink: flush: the transaction has not begun: %w", ctx.Err())
	}
}

// interrupt ends the goroutine, and reports whether the transaction has begun.
func (s *txnStart) interrupt() (began bool) {
	select {
	case <-s.done:
	default:
		s.producer.produced.stop()
		<-s.done
	}
	return !s.began.IsZero()
}
