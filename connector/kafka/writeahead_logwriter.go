package kafka

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/writeahead"
)

// logWriter appends checked records to the write-ahead log. Its client only looks up topics.
type logWriter struct {
	*writeahead.Writer[*kgo.Record]
	output  *output
	encoder *encoder
	admin   *kgo.Client
	// records and timestamps are reused for each chunk.
	records    []*kgo.Record
	timestamps []int64
}

func openLogWriter(ctx connector.SinkContext, c *sinkConfig, e *encoder, log *writeahead.Sink[*kgo.Record]) (*logWriter, error) {
	c.BeginAttempt(ctx.Logger())
	o, err := newOutput(ctx, c)
	if err != nil {
		return nil, err
	}
	w := &logWriter{output: o, encoder: e}
	if w.admin, err = o.config.Open(); err != nil {
		return nil, err
	}
	if w.Writer, err = log.OpenWriter(ctx); err != nil {
		w.admin.Close()
		return nil, err
	}
	if err := o.start(w.admin, featureTransactions); err != nil {
		return nil, errors.Join(err, w.Close())
	}
	return w, nil
}

// Write encodes the elements and copies their records to the log.
func (w *logWriter) Write(vals []opaque, times []int64) error {
	c, err := w.output.prepare(w.encoder, vals, times)
	if err != nil {
		return err
	}
	defer w.output.chunks.put(c)
	w.records, w.timestamps = w.records[:0], w.timestamps[:0]
	for i := range c.records {
		r := &c.records[i]
		w.records = append(w.records, r)
		w.timestamps = append(w.timestamps, timestampOf(r))
	}
	return w.Writer.Write(w.records, w.timestamps)
}

func (w *logWriter) Close() error {
	w.output.close()
	w.admin.Close()
	return w.Writer.Close()
}
