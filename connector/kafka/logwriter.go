package kafka

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/writeahead"
)

// logWriter is the writer of a WriteAheadSink.
type logWriter[T any] struct {
	*appender
	encode encode[T]
}

func (w *logWriter[T]) Write(vals []T, times []int64) error {
	c, err := prepare(w.output, w.encode, vals, times)
	if err != nil {
		return err
	}
	return w.appendChunk(c)
}

// appender appends checked records to the write-ahead log. Its client only looks up topics.
type appender struct {
	*writeahead.Writer[*kgo.Record]
	output *output
	admin  *kgo.Client
	// records and timestamps are reused for each chunk.
	records    []*kgo.Record
	timestamps []int64
}

func openAppender(ctx connector.SinkContext, c *sinkConfig, log *writeahead.Sink[*kgo.Record]) (*appender, error) {
	if err := c.check(); err != nil {
		return nil, err
	}
	o, err := newOutput(ctx, c)
	if err != nil {
		return nil, err
	}
	a := &appender{output: o}
	if a.admin, err = o.config.open(); err != nil {
		return nil, err
	}
	if a.Writer, err = log.OpenWriter(ctx); err != nil {
		a.admin.Close()
		return nil, err
	}
	if err := o.start(a.admin, featureTransactions); err != nil {
		return nil, errors.Join(err, a.Close())
	}
	return a, nil
}

// appendChunk copies the records to the log and returns the chunk to its pool.
func (a *appender) appendChunk(c *chunk) error {
	defer a.output.chunks.put(c)
	a.records, a.timestamps = a.records[:0], a.timestamps[:0]
	for i := range c.records {
		r := &c.records[i]
		a.records, a.timestamps = append(a.records, r), append(a.timestamps, timestampOf(r))
	}
	return a.Write(a.records, a.timestamps)
}

func (a *appender) Close() error {
	a.output.close()
	a.admin.Close()
	return a.Writer.Close()
}
