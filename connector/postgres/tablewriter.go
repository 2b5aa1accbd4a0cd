package postgres

import (
	"context"

	"github.com/weirstream/weir/connector"
)

// tableWriter is the common part of the writers that have their own connection.
type tableWriter struct {
	ctx         connector.SinkContext
	session     *session
	destination *destination
	encoder     *rowEncoder
	buffer      rowBuffer
}

func (c *config) openTableWriter(ctx connector.SinkContext) (*tableWriter, error) {
	s, all, err := c.open(ctx.Context(), ctx, ctx.Subtask() == 0)
	if err != nil {
		return nil, err
	}
	// A fenced writer would overwrite newer rows, or prepare transactions that block the new attempt.
	s.stopsIfFenced = true
	d := all[0]
	encoder, err := c.newRowEncoder(d)
	if err == nil {
		err = d.checkRecords(ctx.Context(), s)
	}
	if err != nil {
		s.close()
		return nil, err
	}
	encoder.describe = s.describe
	return &tableWriter{ctx: ctx, session: s, destination: d, encoder: encoder}, nil
}

// begin begins a transaction for the rows of the encoder.
func (w *tableWriter) begin(ctx context.Context) (*transaction, error) {
	t, err := begin(ctx, w.session, w.destination, &w.encoder.layout)
	if err == nil {
		err = w.encoder.checkDates(t.table)
	}
	if err != nil {
		return nil, err
	}
	return t, nil
}

func (w *tableWriter) Close() error {
	w.session.close()
	return nil
}
