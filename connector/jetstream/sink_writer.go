package jetstream

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/internal/badrecord"
	"github.com/weirstream/weir/connector/writeahead"
	"github.com/weirstream/weir/internal/health"
)

// targetAge is how old the settings of a stream may be when they refuse a message.
const targetAge = 10 * time.Second

// writer appends checked messages to the write-ahead log. It connects only to look up the stream.
type writer struct {
	*writeahead.Writer[logRecord]
	ctx      connector.SinkContext
	config   *sinkConfig
	target   *target
	lookedUp time.Time
	// loggedHeaders keeps the cost of the warning away from later records.
	loggedHeaders bool

	message Message
	// records and times hold the messages of one Write, and buffer their bytes.
	records []logRecord
	times   []int64
	buffer  []byte
}

func openWriter(ctx connector.SinkContext, c *sinkConfig) (w *writer, err error) {
	if c.err != nil {
		return nil, c.err
	}
	w = &writer{ctx: ctx, config: c}
	if err := w.lookUp(); err != nil {
		return nil, err
	}
	if w.target.Config.RePublish != nil {
		health.WarnOnce(ctx.Context(), "the stream "+c.stream+" republishes messages with the headers of the JetStream sink's atomic batches, "+
			"so a stream on the republished subjects may store none of them; list "+c.stream+" among the sources of that stream instead")
	}
	w.Writer, err = c.log().OpenWriter(ctx)
	return w, err
}

func (w *writer) lookUp() error {
	conn := &connection{clientConfig: &w.config.clientConfig}
	defer conn.close()
	return conn.persist(w.ctx.Context(), "looking up the JetStream stream", func() (err error) {
		w.target, err = describeTarget(w.ctx.Context(), conn, w.config.subject)
		w.lookedUp = time.Now()
		return err
	})
}

type typedWriter[T any] struct {
	*writer
	fn Encoder[T]
}

func (w *typedWriter[T]) Write(vals []T, times []int64) error {
	w.records = w.records[:0]
	w.times = w.times[:0]
	w.buffer = w.buffer[:0]
	for i, v := range vals {
		cause := w.encode(v)
		if cause == nil {
			var err error
			if cause, err = w.add(times[i]); err != nil {
				return err
			}
		}
		if cause != nil {
			if err := w.config.unwritable(w.ctx, connector.NewRecordError(v, times[i], nil, cause)); err != nil {
				return err
			}
		}
	}
	return w.store()
}

func (w *typedWriter[T]) encode(v T) (err error) {
	defer badrecord.Recover(&err)
	w.message = Message{Subject: w.config.subject}
	return w.fn(v, &w.message)
}

// add appends the encoded message to the records, or returns why the stream refuses it.
func (w *writer) add(eventTime int64) (refusal, err error) {
	w.dropServerHeaders()
	if _, refusal = w.target.check(&w.message); refusal != nil && time.Since(w.lookedUp) > targetAge {
		if err := w.lookUp(); err != nil {
			return nil, err
		}
		_, refusal = w.target.check(&w.message)
	}
	if refusal == nil {
		start := len(w.buffer)
		w.buffer = appendLogRecord(w.buffer, &w.message)
		w.records, w.times = append(w.records, w.buffer[start:]), append(w.times, eventTime)
	}
	return refusal, nil
}

// dropServerHeaders lets a job forward the headers that it has read. It changes a copy, because the map may belong to a record.
func (w *writer) dropServerHeaders() {
	original, copied := w.message.Header, false
	for name := range original {
		if !isServerHeader(name) {
			continue
		}
		if !copied {
			w.message.Header, copied = maps.Clone(original), true
		}
		delete(w.message.Header, name)
	}
	if copied && !w.loggedHeaders {
		w.loggedHeaders = true
		health.Logger(w.ctx.Context()).Info("the JetStream sink leaves out the headers that begin with Nats-, which are instructions to the server; " +
			"it needs no Nats-Msg-Id to prevent duplicates; to keep a value, copy it to a header with another name")
	}
}

func (w *writer) store() error { return w.Writer.Write(w.records, w.times) }

// unwritable applies the sink's policy to a record that cannot be written.
func (c *sinkConfig) unwritable(counter connector.Counter, e *connector.RecordError) error {
	ctx := counter.Context()
	if ctx.Err() != nil {
		return context.Cause(ctx) // A codec that sends requests fails when the attempt ends.
	}
	if errors.Is(e.Err, codec.ErrUnavailable) {
		return fmt.Errorf("encode %s: %w", e.Identity(), e.Err)
	}
	if handled, err := badrecord.Divert(ctx, e, false); handled {
		return err
	}
	if !c.skipUnwritable {
		e.Err = badrecord.WithRemedy(ctx, fmt.Errorf("%w; correct the record or the stream, or add jetstream.SkipUnwritable", e.Err))
		return e
	}
	connector.ReportSkipped(counter, 1, e.Identity(), e.Err)
	return nil
}
