package twophase

import (
	"context"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/killpoint"
)

// abortTimeout bounds the abort of the open transaction when the writer closes.
const abortTimeout = 10 * time.Second

// writer adapts a Participant to connector.Writer. Only its method Write needs the type of the records.
type writer[T, C any] struct {
	participant Participant[T, C]
	core        transactions[C]
}

func (w *writer[T, C]) Write(vals []T, times []int64) error {
	if len(vals) == 0 {
		return nil
	}
	if !w.core.open {
		if err := w.core.begin(); err != nil {
			return err
		}
	}
	return w.participant.Write(w.core.txn, vals, times)
}

func (w *writer[T, C]) Flush(ctx context.Context) error { return w.core.flush(ctx) }

func (w *writer[T, C]) PreCommit(checkpoint int64) ([]Committable[C], error) {
	return w.core.preCommit(checkpoint)
}

func (w *writer[T, C]) Committed(checkpoint int64) error {
	w.core.slots.committed(checkpoint)
	return nil
}

func (w *writer[T, C]) Close() error { return w.core.close() }

// transactions begins and ends the transactions of one subtask. A transaction lasts from the first
// record after a barrier to the next barrier.
type transactions[C any] struct {
	ctx         connector.SinkContext
	participant transactor[C]
	slots       slots

	open bool
	name Name
	txn  C
}

// transactor is the part of a Participant that does not depend on the type of the records.
type transactor[C any] interface {
	Begin(ctx context.Context, name Name) (C, error)
	Flush(ctx context.Context, txn C) error
	PreCommit(ctx context.Context, txn C) (C, bool, error)
	Abort(ctx context.Context, txn C) error
	Close() error
}

// barrierListener is a Participant of one of Weir's own connectors, which writes the id of the checkpoint into the
// transaction.
type barrierListener interface {
	BeforePreCommit(checkpoint int64)
}

func (w *transactions[C]) begin() error {
	w.name = Name{
		Lineage:  w.ctx.Lineage(),
		Attempt:  w.ctx.Attempt(),
		Operator: w.ctx.Operator(),
		Subtask:  w.ctx.Subtask(),
		Slot:     w.slots.take(),
	}
	killpoint.Reach("transaction.begin")
	txn, err := w.participant.Begin(w.ctx.Context(), w.name)
	if err != nil {
		return err
	}
	w.open, w.txn = true, txn
	killpoint.Reach("transaction.begun")
	return nil
}

func (w *transactions[C]) flush(ctx context.Context) error {
	if !w.open {
		return nil
	}
	killpoint.Reach("precommit.flush")
	err := w.participant.Flush(ctx, w.txn)
	killpoint.Reach("precommit.flushed")
	return err
}

func (w *transactions[C]) preCommit(checkpoint int64) ([]Committable[C], error) {
	if !w.open {
		return nil, nil
	}
	if listener, ok := w.participant.(barrierListener); ok {
		listener.BeforePreCommit(checkpoint)
	}
	txn, ok, err := w.participant.PreCommit(w.ctx.Context(), w.txn)
	if err != nil {
		return nil, err
	}
	killpoint.Reach("precommit.done")
	w.open = false
	if !ok {
		w.slots.free(w.name.Slot)
		return nil, nil
	}
	w.slots.pend(w.name.Slot, checkpoint)
	return []Committable[C]{{Attempt: w.ctx.Attempt(), Checkpoint: checkpoint, Txn: txn}}, nil
}

func (w *transactions[C]) close() error {
	if w.open {
		w.open = false
		// The attempt's context may have ended already.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(w.ctx.Context()), abortTimeout)
		defer cancel()
		if err := w.participant.Abort(ctx, w.txn); err != nil {
			w.ctx.Logger().Warn("open transaction was not aborted; the next recovery or the transaction's timeout will abort it",
				"transaction", w.name.String(), "error", err)
		}
	}
	return w.participant.Close()
}

// minSlots keeps a slot from being used again right after its commit.
const minSlots = 3

// slots allocates the slots of one subtask. The slot of a transaction in a checkpoint is reused
// only when a later completed checkpoint no longer lists the transaction, because until then a
// restore may commit it again.
type slots struct {
	pooled  bool
	made    int
	idle    []int // in order of release
	pending []pendingSlot
}

type pendingSlot struct {
	slot       int
	checkpoint int64
}

func (s *slots) take() int {
	if len(s.idle) > 0 && s.made >= minSlots {
		slot := s.idle[0]
		s.idle = s.idle[1:]
		return slot
	}
	s.made++
	return s.made - 1
}

func (s *slots) free(slot int) {
	if s.pooled {
		s.idle = append(s.idle, slot)
	}
}

func (s *slots) pend(slot int, checkpoint int64) {
	if s.pooled {
		s.pending = append(s.pending, pendingSlot{slot, checkpoint})
	}
}

func (s *slots) committed(checkpoint int64) {
	kept := s.pending[:0]
	for _, p := range s.pending {
		if p.checkpoint <= checkpoint {
			s.free(p.slot)
		} else {
			kept = append(kept, p)
		}
	}
	s.pending = kept
}
