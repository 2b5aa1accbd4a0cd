package endpoint

import (
	"context"

	"github.com/weirstream/weir/internal/engine/stage"
)

// connectorContext is the common part of the contexts of readers and writers.
type connectorContext struct {
	c   *stage.Context
	ctx context.Context
	bad *stage.ConnectorRecords
}

func newConnectorContext(c *stage.Context) connectorContext {
	divert := func(_ context.Context, r stage.BadRecord) error { return c.Divert(r) }
	bad := stage.NewConnectorRecords(c.Operator, &c.Failures, c.Limit, divert)
	return connectorContext{c, bad.Bind(c.Context), bad}
}

func (c connectorContext) Context() context.Context { return c.ctx }

func (c connectorContext) Count(name string, n int64) {
	c.c.Metrics.Count(c.ctx, name, n)
	c.bad.Count(name, n)
}
