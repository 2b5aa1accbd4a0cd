package stage

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/base/redact"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/jobcontext"
)

// ConnectorRecords applies the Failures of a node to one reader, writer or committer.
type ConnectorRecords struct {
	jobcontext.BadRecords
	failures *graph.Failures
	limit    *Limit
	// skipLimit applies to the connector's own options. It is nil if limit is only the default.
	skipLimit *Limit
	divert    func(context.Context, BadRecord) error
	// allowed is true between Begin and End.
	allowed bool
}

// NewConnectorRecords returns the handling of a connector's bad records. divert sets a record aside and
// adds it to limit; it is called only with f.SetAside.
func NewConnectorRecords(operator string, f *graph.Failures, limit *Limit, divert func(context.Context, BadRecord) error) *ConnectorRecords {
	c := &ConnectorRecords{failures: f, limit: limit, divert: divert}
	if f.MaxPerHour > 0 {
		c.skipLimit = limit
	}
	c.Operator = operator
	c.HasDir = f.SetAside
	c.Table.Value = f.Table
	c.Topic.Value = f.Topic
	c.SetAside = c.setAside
	c.CheckLimit = c.skipLimit.Check
	return c
}

// SetAsideNow publishes the bad record of a committer before it returns, without a checkpoint.
type SetAsideNow func(context.Context, connector.CommitterContext, BadRecord) error

// NewCommitterRecords is NewConnectorRecords for the committer of n, which has a limit of its own.
func NewCommitterRecords(n *graph.Node, committer connector.CommitterContext, now func() int64) *ConnectorRecords {
	limit := NewLimit(n, now)
	c := NewConnectorRecords(n.ID, &n.Failures, limit, func(ctx context.Context, r BadRecord) error {
		// The record is published at once, so the limit must refuse it beforehand.
		if err := limit.Check(1); err != nil {
			return fmt.Errorf("%w; the last cause: %w", err, redact.AboutRecord(r.Err))
		}
		if err := n.Failures.SetAsideNow.(SetAsideNow)(ctx, committer, r); err != nil {
			return fmt.Errorf("set a record aside in bad-records.%s.dir: %w", n.ID, err)
		}
		if drops := health.DropsOf(ctx, health.Skipped); drops.NeedsExample() {
			drops.SetExample(describeSetAside(ctx, r, &n.Failures))
		}
		committer.Count(connector.SkippedCounter, 1)
		committer.Count(connector.DeadLetteredCounter, 1)
		return limit.Add(1)
	})
	c.InCommitter = true
	return c
}

// Bind returns the context to pass to the connector.
func (c *ConnectorRecords) Bind(ctx context.Context) context.Context {
	return jobcontext.With(ctx, func(v *jobcontext.Values) { v.BadRecords = &c.BadRecords })
}

// Begin precedes a call in which the connector may set records aside.
func (c *ConnectorRecords) Begin() { c.allowed = true }

// End takes the result of a call of the connector. It returns that error, or else the error of an
// exceeded limit. It must also follow the call that takes the connector's snapshot.
func (c *ConnectorRecords) End(err error) error {
	c.allowed = false
	if err != nil {
		return err
	}
	return c.limit.Check(0)
}

// Count adds the records that the connector counts as skipped to the limit. Any goroutine may call it.
func (c *ConnectorRecords) Count(name string, n int64) {
	if name == connector.SkippedCounter {
		_ = c.skipLimit.Add(n) // End returns the error.
	}
}

// CheckKeys returns an error if the writer, which has been created, ignores a key.
func (c *ConnectorRecords) CheckKeys() error {
	const format = "bad-records.%[1]s.%[2]s applies only to a %[3]s sink; remove the key, or use bad-records.%[1]s.dir"
	switch {
	case c.Table.Ignored():
		return connector.Fatal(fmt.Errorf(format, c.Operator, "table", "PostgreSQL"))
	case c.Topic.Ignored():
		return connector.Fatal(fmt.Errorf(format, c.Operator, "topic", "Kafka"))
	}
	return nil
}

func (c *ConnectorRecords) setAside(ctx context.Context, b jobcontext.BadRecord) error {
	if !c.allowed {
		return connector.Fatal(fmt.Errorf("connector.SetAside may be called only in Poll, Write, Flush, Finish and Commit; the record's error: %w", redact.AboutRecord(b.Err)))
	}
	r := BadRecord{Operator: c.Operator, Data: b.Data, Key: b.Key, Split: b.Split, Position: b.Position, EventTime: b.EventTime, Err: b.Err}
	if b.Record != nil {
		// BadRecord.Value is a pointer to the record.
		p := reflect.New(reflect.TypeOf(b.Record))
		p.Elem().Set(reflect.ValueOf(b.Record))
		r.Value = p.Interface()
	}
	if c.HasDir {
		if message, _, hasStack := strings.Cut(r.Err.Error(), "\ngoroutine "); hasStack {
			r.Err = errors.New(message)
		}
		return c.divert(ctx, r)
	}
	if r.Key != "" {
		r.Err = fmt.Errorf("key %s: %w", printable.Excerpt(r.Key), r.Err)
	}
	err := newRecordError(r, c.failures, true)
	if c.InCommitter {
		return connector.Fatal(err) // The checkpoint is complete, so each retry has the same record.
	}
	return err
}
