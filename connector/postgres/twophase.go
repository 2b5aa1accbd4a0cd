package postgres

import (
	"context"
	"errors"
	"fmt"
	"reflect"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/postgres/internal/catalog"
	"github.com/weirstream/weir/connector/postgres/internal/client"
	"github.com/weirstream/weir/connector/twophase"
	"github.com/weirstream/weir/internal/contract/ability"
	"github.com/weirstream/weir/internal/gotype/erased"
)

// TwoPhaseSink returns a sink that inserts each record into a table exactly once, with a two-phase
// commit. Each subtask copies its rows into an open transaction and prepares it at the barrier. The
// job commits the transactions when the checkpoint is complete.
//
// The server's max_prepared_transactions must be at least twice the sink's parallelism. A lost
// connection restarts the job from its last checkpoint. A job that is abandoned after a crash leaves
// prepared transactions, which hold their locks until they are rolled back. Prefer [Sink], unless
// the output is too large for the checkpoint storage or for one connection.
func TwoPhaseSink[T any](table string, opts ...Option) connector.Sink[T, twophase.Committable[Transaction]] {
	c := newConfig(twoPhaseMode, reflect.TypeFor[T](), table, opts)
	inserts := ability.WithWrites(ability.Declaration{}, ability.Inserts)
	return twoPhaseSink[T]{twophase.Sink(protocol[T]{config: c}), inserts, c}
}

// twoPhaseSink wraps the kit's writer, because a participant is not told the checkpoint's id.
type twoPhaseSink[T any] struct {
	connector.Sink[T, twophase.Committable[Transaction]]
	ability.Declaration
	config *config
}

func (s twoPhaseSink[T]) NewWriter(ctx connector.SinkContext) (connector.Writer[T, twophase.Committable[Transaction]], error) {
	p, err := s.config.openParticipant(ctx)
	if err != nil {
		return nil, err
	}
	w, err := twophase.Sink(protocol[T]{s.config, p}).NewWriter(ctx)
	if err != nil {
		p.session.close()
		return nil, err
	}
	return twoPhaseWriter[T]{w, p}, nil
}

type twoPhaseWriter[T any] struct {
	connector.Writer[T, twophase.Committable[Transaction]]
	participant *participant
}

func (w twoPhaseWriter[T]) PreCommit(checkpoint int64) ([]twophase.Committable[Transaction], error) {
	p := w.participant
	// The detection of deadlocks needs all rows to be sent before the barrier counts as reached.
	if err := p.Flush(p.ctx.Context(), Transaction{}); err != nil {
		return nil, err
	}
	p.checkpoint = checkpoint
	return w.Writer.PreCommit(checkpoint)
}

// protocol implements twophase.Protocol. Only the protocol of a writer has a participant.
type protocol[T any] struct {
	config      *config
	participant *participant
}

func (protocol[T]) HandleCodec() codec.Codec[Transaction] { return transactionCodec{} }

func (p protocol[T]) NewParticipant(connector.SinkContext) (twophase.Participant[T, Transaction], error) {
	return typedParticipant[T]{p.participant}, nil
}

func (p protocol[T]) NewCoordinator(ctx connector.CommitterContext) (twophase.Coordinator[Transaction], error) {
	return &coordinator{config: p.config, ctx: ctx}, p.config.err
}

type typedParticipant[T any] struct{ *participant }

func (p typedParticipant[T]) Write(_ Transaction, vals []T, times []int64) error {
	p.encoder.described = false
	for i := range vals {
		if err := p.add(erased.RefTo(&vals[i]), times[i]); err != nil {
			return err
		}
	}
	return nil
}

// participant writes the transactions of one subtask. It begins a transaction on the server only
// when it has rows to send, so that it holds locks for as short a time as possible.
type participant struct {
	*tableWriter
	// open is nil until the first rows of a transaction are sent.
	open *transaction
	// checkpoint is the id of the last barrier.
	checkpoint int64
}

func (c *config) openParticipant(ctx connector.SinkContext) (*participant, error) {
	w, err := c.openTableWriter(ctx)
	if err != nil {
		return nil, err
	}
	if have, need := w.destination.maxPrepared, 2*ctx.Parallelism(); have < need {
		w.session.close()
		return nil, client.Fatalf("max_prepared_transactions is %d on the server %s, and the sink needs two transactions for each of its %d subtasks; "+
			"set it to at least %d and restart the server, lower the parallelism, or use postgres.Sink", have, w.session.address, ctx.Parallelism(), need)
	}
	if ctx.Subtask() == 0 {
		err = w.session.retry(ctx.Context(), "writing to PostgreSQL", func() error {
			return recordTargets(ctx.Context(), w.session, []*destination{w.destination})
		})
		if err != nil {
			w.session.close()
			return nil, err
		}
	}
	p := &participant{tableWriter: w}
	w.encoder.describe = func(ctx context.Context, name catalog.TableName) (*catalog.Table, error) {
		if p.open != nil {
			return p.open.table, nil // The transaction has locked the table.
		}
		return w.session.describe(ctx, name)
	}
	// A transaction of a checkpoint whose barrier this subtask has not reached waits for this subtask.
	w.session.watcher.waitsForCaller = func(gid string) bool {
		id, ok := parseTransactionID(gid)
		isOfAttempt := ok && id.lineage == shortID(ctx.Lineage()) && id.attempt == ctx.Attempt()
		return isOfAttempt && id.checkpoint > p.checkpoint
	}
	return p, nil
}

func (p *participant) Begin(context.Context, twophase.Name) (Transaction, error) {
	return Transaction{}, nil
}

func (p *participant) add(record erased.Ref, eventTime int64) error {
	if err := p.encoder.add(p.ctx.Context(), &p.buffer, record, eventTime); err != nil || !p.buffer.full() {
		return err
	}
	return p.Flush(p.ctx.Context(), Transaction{})
}

func (p *participant) Flush(ctx context.Context, _ Transaction) error {
	if p.buffer.len() == 0 {
		return nil
	}
	if p.open == nil {
		err := p.session.retry(ctx, "writing to PostgreSQL", func() (err error) {
			p.open, err = p.begin(ctx)
			return err
		})
		if err != nil {
			return err
		}
	}
	// Earlier rows of the transaction are no longer in memory, so an error fails the attempt.
	defer p.buffer.reset()
	if err := p.open.write(ctx, &p.buffer); err != nil {
		return notePrepared(client.MarkFatal(err))
	}
	return p.open.deadLetters.setAside(ctx)
}

// notePrepared extends an error that ends the job. Its remedy is often a change of the table, which
// would wait for the transactions that other subtasks have prepared for an incomplete checkpoint.
func notePrepared(err error) error {
	if !errors.Is(err, connector.ErrFatal) {
		return err
	}
	return fmt.Errorf("%w. Prepared transactions in pg_prepared_xacts can block a change of the table until the next start; "+
		"you may roll back those of this job whose name ends in a higher number than the checkpoint from which it resumes", err)
}

func (p *participant) PreCommit(ctx context.Context, _ Transaction) (Transaction, bool, error) {
	if p.open == nil {
		return Transaction{}, false, nil
	}
	s := p.session
	t := Transaction{markers: p.destination.markers, id: transactionID{
		lineage: shortID(p.ctx.Lineage()), attempt: p.ctx.Attempt(), operator: shortID(p.ctx.Operator()),
		subtask: int64(p.ctx.Subtask()), checkpoint: p.checkpoint,
	}}
	err := s.watch(ctx, func() error {
		if err := insertProof(ctx, s, t.markers, t.id); err != nil {
			return err
		}
		return s.conn.QueryRow(ctx, `SELECT pg_current_xact_id()::text::bigint, current_database()::text`).Scan(&t.xid, &t.database)
	})
	if err == nil {
		err = p.open.end(ctx, "PREPARE TRANSACTION "+t.id.literal(), "PREPARE TRANSACTION")
	}
	if client.SQLState(err) == client.OutOfMemory {
		err = fmt.Errorf("%w; raise max_prepared_transactions, or roll back the transactions of abandoned jobs in pg_prepared_xacts", err)
	}
	if err != nil {
		return Transaction{}, false, client.MarkFatal(err)
	}
	p.open = nil
	return t, true, nil
}

func (p *participant) Abort(ctx context.Context, _ Transaction) error {
	p.buffer.reset()
	if p.open == nil {
		return nil
	}
	p.open = nil
	if p.session.conn.IsClosed() {
		return nil // The server rolls back the transaction of a closed connection.
	}
	_, err := p.session.exec(ctx, "ROLLBACK")
	return err
}
