package postgres

import (
	"context"
	"reflect"
	"sync"
	"unsafe"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/writeahead"
	"github.com/weirstream/weir/internal/base/jobcontext"
)

// Sink returns a sink that inserts each record into a table exactly once.
//
// The rows wait in a write-ahead log in the job's checkpoint storage. When a checkpoint is complete,
// one transaction copies its rows into the table and advances a marker in the [MarkerTable]. No
// transaction stays open across a checkpoint, and the sink waits for a server that is down. A marker
// that has gone backwards ends the job. Package writeahead describes the guarantees.
func Sink[T any](table string, opts ...Option) connector.Sink[T, writeahead.Committable] {
	return writeAheadSink[T]{&rowLog{config: newConfig(writeAheadMode, reflect.TypeFor[T](), table, opts)}}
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
	for i := range vals {
		if err := w.add(unsafe.Pointer(&vals[i]), times[i]); err != nil {
			return err
		}
	}
	return w.appendToLog()
}

// rowLog is the part of the write-ahead sink that needs no type parameter.
type rowLog struct {
	config *config

	// The writers of an attempt share one description of the table, because all rows of a checkpoint
	// must have the same layout.
	mu          sync.Mutex
	lineage     string
	attempt     int64
	destination *destination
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

func (l *rowLog) describe(ctx connector.SinkContext) (*destination, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.destination == nil || l.lineage != ctx.Lineage() || l.attempt != ctx.Attempt() {
		s, d, err := l.config.open(ctx.Context(), ctx, false)
		if err != nil {
			return nil, err
		}
		s.close()
		l.destination, l.lineage, l.attempt = d, ctx.Lineage(), ctx.Attempt()
	}
	return l.destination, nil
}

func (l *rowLog) openWriter(ctx connector.SinkContext) (*logWriter, error) {
	jobcontext.BadRecordsFrom(ctx.Context()).Table.Use() // The shared description includes the key.
	d, err := l.describe(ctx)
	if err != nil {
		return nil, err
	}
	encoder, err := l.config.newRowEncoder(d)
	if err != nil {
		return nil, err
	}
	w, err := l.kit(encoder.layout.format()).OpenWriter(ctx)
	return &logWriter{Writer: w, ctx: ctx.Context(), encoder: encoder}, err
}

// logWriter encodes records and appends the rows to the log. It has no connection.
type logWriter struct {
	*writeahead.Writer[[]byte]
	ctx     context.Context
	encoder *rowEncoder
	buffer  rowBuffer
	rows    [][]byte
}

func (w *logWriter) add(record unsafe.Pointer, eventTime int64) error {
	if err := w.encoder.add(w.ctx, &w.buffer, record, eventTime); err != nil || !w.buffer.full() {
		return err
	}
	return w.appendToLog()
}

func (w *logWriter) appendToLog() error {
	w.rows = w.rows[:0]
	for i := range w.buffer.len() {
		w.rows = append(w.rows, w.buffer.row(i))
	}
	defer w.buffer.reset()
	return w.Write(w.rows, w.buffer.times)
}

// publisher implements writeahead.Publisher. The kit repeats its calls after an error.
type publisher struct {
	session     *session
	destination *destination
}

func (c *config) openPublisher(ctx context.Context, o connector.CommitterContext) (writeahead.Publisher[[]byte], error) {
	s, d, err := c.open(ctx, o, true)
	if err != nil {
		return nil, err
	}
	return &publisher{s, d}, nil
}

func (p *publisher) Marker(ctx context.Context, key writeahead.Key) (m writeahead.Marker, err error) {
	err = p.session.try(ctx, func() (err error) {
		m, err = readMarker(ctx, p.session, p.destination.markers, key)
		return err
	})
	return m, err
}

func (p *publisher) Publish(ctx context.Context, b *writeahead.Batch[[]byte]) error {
	l, err := parseLayout(b.Format)
	if err != nil {
		return fatalf("cannot read the write-ahead log: %w; run the previous version of the job until it has published the log, and suspend it", err)
	}
	return p.session.try(ctx, func() error {
		t, err := begin(ctx, p.session, p.destination, l)
		if err != nil {
			return err
		}
		// The marker comes first, so that a second publisher of the batch stops before it sends rows.
		if err := advanceMarker(ctx, p.session, p.destination.markers, b.Key, b.Previous, b.Marker); err != nil {
			return err
		}
		if err := writeBatch(ctx, t, b); err != nil {
			return err
		}
		return t.commit(ctx)
	})
}

// writeBatch streams the batch into one COPY. Only if the server rejects a row does it read the
// batch again, in chunks that are small enough to search for the bad rows.
func writeBatch(ctx context.Context, t *transaction, b *writeahead.Batch[[]byte]) error {
	hasDeadLetters := false
	rejection, err := t.trySend(ctx, func(fn func(row []byte) error) error {
		return b.Encoded(ctx, func(row []byte, _ int64) error {
			if isDeadLetter(row) {
				hasDeadLetters = true
				return nil
			}
			return fn(row)
		})
	})
	switch {
	case err != nil:
		return err
	case rejection != nil:
		var chunk rowBuffer
		err := b.Encoded(ctx, func(row []byte, eventTime int64) error {
			if chunk.extend(append(chunk.data, row...), eventTime); chunk.len() < searchRows && !chunk.full() {
				return nil
			}
			defer chunk.reset()
			return t.write(ctx, &chunk)
		})
		if err != nil {
			return err
		}
		return t.write(ctx, &chunk)
	case hasDeadLetters:
		return b.Encoded(ctx, func(row []byte, eventTime int64) error { return t.addIfDeadLetter(ctx, row, eventTime) })
	}
	return nil
}

// searchRows limits the chunks of a batch that has a bad row. Each failed statement leaves its rows
// in the table as dead tuples.
const searchRows = 4096

func (p *publisher) Close() error {
	p.session.close()
	return nil
}
