package postgres

import (
	"context"
	"reflect"
	"slices"
	"sync"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/writeahead"
	"github.com/weirstream/weir/internal/contract/ability"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/jobcontext"
)

// Sink returns a sink that inserts each record into a table exactly once.
//
// The rows wait in a write-ahead log in the job's checkpoint storage. When a checkpoint is complete,
// one transaction copies its rows into the table and advances a marker in the [MarkerTable]. No
// transaction stays open across a checkpoint, and the sink waits for a server that is down. A marker
// that has gone backwards ends the job, unless [writeahead.Retain] has kept the lost rows.
// Package writeahead describes the guarantees.
func Sink[T any](table string, opts ...Option) connector.Sink[T, writeahead.Committable] {
	c := newConfig(writeAheadMode, reflect.TypeFor[T](), table, opts)
	return writeAheadSink[T]{newRowLog(c, writeAheadSink[T]{})}
}

type writeAheadSink[T any] struct{ *rowLog }

func (s writeAheadSink[T]) NewWriter(ctx connector.SinkContext) (connector.Writer[T, writeahead.Committable], error) {
	w, err := s.openWriter(ctx)
	if err != nil {
		return nil, err
	}
	return writeAheadWriter[T]{w}, nil
}

type writeAheadWriter[T any] struct{ *logWriter }

func (w writeAheadWriter[T]) Write(vals []T, times []int64) error {
	return w.writeEach(len(vals), func(i int) error {
		return w.encoders[0].add(w.ctx, &w.buffer, erased.RefTo(&vals[i]), times[i])
	})
}

// newRowLog returns the log for a sink that has the type of owner.
func newRowLog(c *config, owner any) *rowLog {
	upserts := func(table *config) bool { return table.mode == upsertTargetMode }
	ordered := c.mode == tableMode || slices.ContainsFunc(c.targets, upserts)
	l := &rowLog{config: c}
	declared := ability.Declare(owner, ability.Private{RecordUse: ability.OnlyReads, Warnings: ability.Of(l.kit(codec.Format{})).Warnings})
	writes := ability.Inserts
	if ordered {
		writes = ability.Upserts
	}
	l.Declaration = ability.WithWrites(ability.WithKeyOrder(declared, ordered), writes)
	return l
}

// rowLog is the part of the write-ahead sink that needs no type parameter.
type rowLog struct {
	ability.Declaration
	config *config

	// The writers of an attempt share one description of the table, because all rows of a checkpoint
	// must have the same layout.
	mu           sync.Mutex
	lineage      string
	attempt      int64
	destinations []*destination
}

func (l *rowLog) kit(format codec.Format) *writeahead.Sink[[]byte] {
	return writeahead.New(rowCodec{format}, l.config.openPublisher, l.config.logOptions...)
}

func (l *rowLog) Delivery() connector.Delivery { return connector.ExactlyOnce }

func (l *rowLog) CommittableCodec() codec.Codec[writeahead.Committable] {
	return l.kit(codec.Format{}).CommittableCodec()
}

func (l *rowLog) NewCommitter(ctx connector.CommitterContext) (connector.Committer[writeahead.Committable], error) {
	if l.config.err != nil {
		return nil, l.config.err
	}
	return l.kit(codec.Format{}).NewCommitter(ctx)
}

func (l *rowLog) describe(ctx connector.SinkContext) ([]*destination, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.destinations == nil || l.lineage != ctx.Lineage() || l.attempt != ctx.Attempt() {
		s, all, err := l.config.open(ctx.Context(), ctx, false)
		if err != nil {
			return nil, err
		}
		defer s.close()
		for _, d := range all {
			if err := d.checkRecords(ctx.Context(), s); err != nil {
				return nil, err
			}
		}
		l.destinations = all
		l.lineage = ctx.Lineage()
		l.attempt = ctx.Attempt()
	}
	return l.destinations, nil
}

func (l *rowLog) openWriter(ctx connector.SinkContext) (*logWriter, error) {
	jobcontext.From(ctx.Context()).BadRecords.Table.Use() // The shared description includes the key.
	w := &logWriter{ctx: ctx.Context(), dateChanges: l.config.dateChanges.Load()}
	all, err := l.describe(ctx)
	if err != nil {
		return nil, err
	}
	if w.session, err = l.config.newSession(w.ctx, ctx); err != nil {
		return nil, err
	}
	for _, d := range all {
		e, err := d.config.newRowEncoder(d)
		if err != nil {
			return nil, err
		}
		e.describe = w.session.describe
		w.encoders = append(w.encoders, e)
	}
	format := w.encoders[0].layout.format()
	if l.config.mode == multiMode {
		format = multiFormat(l.config.tableNames(), w.encoders)
		for i, e := range w.encoders {
			e.prefix = tablePrefix(i)
		}
	}
	w.Writer, err = l.kit(format).OpenWriter(ctx)
	return w, err
}

// logWriter encodes records and appends the rows to the log.
type logWriter struct {
	*writeahead.Writer[[]byte]
	ctx context.Context
	// session connects only if a value does not fit its column, or a column has changed.
	session *session
	// dateChanges is the last value of config.dateChanges that the writer has seen.
	dateChanges int64
	// encoders has one element for each table.
	encoders []*rowEncoder
	buffer   rowBuffer
	rows     [][]byte
}

// writeEach writes a batch of n records. add adds the rows of one record to the buffer.
func (w *logWriter) writeEach(n int, add func(i int) error) error {
	dateChanges := w.session.config.dateChanges.Load()
	for _, e := range w.encoders {
		e.described = false
		if dateChanges != w.dateChanges {
			if err := e.followTable(w.ctx); err != nil {
				return err
			}
		}
	}
	w.dateChanges = dateChanges
	for i := range n {
		err := add(i)
		if err == nil && w.buffer.full() {
			err = w.appendToLog()
		}
		if err != nil {
			return err
		}
	}
	return w.appendToLog()
}

func (w *logWriter) Close() error {
	w.session.close()
	return w.Writer.Close()
}

func (w *logWriter) appendToLog() error {
	w.rows = w.rows[:0]
	for i := range w.buffer.len() {
		w.rows = append(w.rows, w.buffer.row(i))
	}
	defer w.buffer.reset()
	return w.Write(w.rows, w.buffer.times)
}
