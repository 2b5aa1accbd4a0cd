package postgres

import (
	"context"
	"reflect"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/contract/ability"
	"github.com/weirstream/weir/internal/gotype/erased"
)

// UpsertSink returns a sink that inserts each record into a table, or updates the row that has the
// record's [Key]. Of several records with one key, the last record of a subtask wins, so feed the sink
// by that key, as stream.KeyedTo does. With [DeleteWhen], a record can also delete its row.
//
// Delivery is at least once. After a failure the job writes records again, so a row can show an
// older value until the job has caught up. Each subtask writes a batch in one transaction when
// [BatchSize] or [BatchDelay] is reached, and at every checkpoint. It repeats a batch until the
// server accepts it.
func UpsertSink[T any](table string, opts ...Option) connector.Sink[T, connector.NoCommit] {
	declared := ability.Declare(upsertSink[T]{}, ability.Private{RecordUse: ability.OnlyReads})
	ordered := ability.WithKeyOrder(declared, true)
	return upsertSink[T]{ability.WithWrites(ordered, ability.Upserts), newConfig(upsertMode, reflect.TypeFor[T](), table, opts)}
}

type upsertSink[T any] struct {
	ability.Declaration
	config *config
}

func (upsertSink[T]) Delivery() connector.Delivery { return connector.AtLeastOnce }

func (upsertSink[T]) CommittableCodec() codec.Codec[connector.NoCommit] {
	return connector.NoCommitCodec{}
}

func (upsertSink[T]) NewCommitter(connector.CommitterContext) (connector.Committer[connector.NoCommit], error) {
	return nil, nil
}

func (s upsertSink[T]) NewWriter(ctx connector.SinkContext) (connector.Writer[T, connector.NoCommit], error) {
	w, err := s.config.openTableWriter(ctx)
	if err != nil {
		return nil, err
	}
	return upsertWriter[T]{&upserter{w, s.config}}, nil
}

type upsertWriter[T any] struct{ *upserter }

func (w upsertWriter[T]) Write(vals []T, times []int64) error {
	w.encoder.described = false
	for i := range vals {
		if err := w.add(erased.RefTo(&vals[i]), times[i]); err != nil {
			return err
		}
	}
	return nil
}

// upserter is the part of an upsert writer that needs no type parameter.
type upserter struct {
	*tableWriter
	config *config
}

func (u *upserter) add(record erased.Ref, eventTime int64) error {
	if err := u.encoder.add(u.ctx.Context(), &u.buffer, record, eventTime); err != nil {
		return err
	}
	if u.buffer.len() < u.config.batchSize && !u.buffer.full() {
		return nil
	}
	return u.Flush(u.ctx.Context())
}

// FlushDelay implements connector.TimedFlusher.
func (u *upserter) FlushDelay() time.Duration { return u.config.batchDelay }

func (u *upserter) Flush(ctx context.Context) error {
	if u.buffer.len() == 0 {
		return nil
	}
	var t *transaction
	err := u.session.retry(ctx, "writing to PostgreSQL", func() (err error) {
		t, err = u.begin(ctx)
		if err != nil {
			return err
		}
		if err := t.write(ctx, &u.buffer); err != nil {
			return err
		}
		return t.commit(ctx)
	})
	if err != nil {
		return err
	}
	u.buffer.reset()
	return t.deadLetters.setAside(ctx)
}

func (*upserter) PreCommit(int64) ([]connector.NoCommit, error) { return nil, nil }
func (*upserter) Committed(int64) error                         { return nil }
