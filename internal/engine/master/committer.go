package master

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/contract/prior"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/engine/worker"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/jobcontext"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
)

// openCommitters creates the committers of the sinks that have one. After an error,
// Close closes those that were created.
func (m *Master) openCommitters(ctx context.Context, attempt *recovery.Attempt) error {
	m.committers = map[string]stage.Committer{}
	now := m.cfg.Start.Now
	if now == nil {
		now = func() int64 { return time.Now().UnixMilli() }
	}
	input := jobcontext.InputOf(m.cfg.Graph.Bounded())
	for _, n := range withRemovedSinks(m.cfg.Graph, attempt.Restored) {
		b, ok := n.Body.(stage.SinkFactory)
		if !ok {
			continue
		}
		reporting := health.WithOperator(ctx, n.ID)
		report := func(name string, count int64) { stage.ReportCounted(reporting, name, count) }
		host := committerContext{&m.cfg, attempt, n.ID, report}
		bad := stage.NewCommitterRecords(n, host, now)
		err := worker.Guard(func() error {
			c, err := b.NewCommitter(limitedContext{host, bad})
			if c != nil {
				m.committers[n.ID] = guardedCommitter{c, n.ID, b.CommittableFormat(), bad, &m.requests, input}
			}
			return err
		})
		if err != nil {
			return fmt.Errorf("sink %q: %w", n.ID, err)
		}
	}
	return nil
}

// withRemovedSinks returns the nodes of g, and a sink for the bad records in the snapshot whose key
// has been removed from the configuration. restored may be nil.
func withRemovedSinks(g *graph.Graph, restored *snapshot.Metadata) []*graph.Node {
	nodes := slices.Clone(g.Nodes)
	if restored == nil {
		return nodes
	}
	for _, op := range restored.Operators {
		if op.Kind == graph.SetAsideKind && len(op.Committables) > 0 && !slices.ContainsFunc(g.Nodes, func(n *graph.Node) bool { return n.ID == op.ID }) {
			nodes = append(nodes, &graph.Node{ID: op.ID, Body: g.RemovedSetAside})
		}
	}
	return nodes
}

// HasCommitter reports whether an operator is a sink with a committer. It is valid
// after Recover.
func (m *Master) HasCommitter(operator string) bool { return m.committers[operator] != nil }

// Close closes the committers and logs their errors. Call it last, also if Recover failed.
func (m *Master) Close() {
	for id, c := range m.committers {
		if err := c.Close(); err != nil {
			m.cfg.Logger.Warn("could not close a committer", "operator", id, "error", err)
		}
	}
}

// committerContext implements connector.CommitterContext.
type committerContext struct {
	cfg     *Config
	attempt *recovery.Attempt
	op      string
	// report adds a count to the balance of the sink.
	report func(name string, n int64)
}

func (c committerContext) Logger() *slog.Logger { return c.cfg.Logger.With("operator", c.op) }
func (c committerContext) Job() string          { return c.cfg.Graph.Job }
func (c committerContext) Lineage() string      { return c.attempt.Lineage }
func (c committerContext) Attempt() int64       { return c.attempt.Number }
func (c committerContext) Operator() string     { return c.op }
func (c committerContext) FormerLineages() []connector.FormerLineage {
	return c.attempt.FormerLineages
}

func (c committerContext) Count(name string, n int64) {
	c.cfg.Count(c.op, name, n)
	c.report(name, n)
}

// OfSink returns the context in which package twophase reports an aborted transaction of any sink.
func (c committerContext) OfSink(id string) connector.CommitterContext {
	if !slices.ContainsFunc(c.cfg.Graph.Nodes, func(n *graph.Node) bool { return n.ID == id }) {
		return removedSinkContext{c, id}
	}
	c.op = id
	return c
}

func (c committerContext) FirstCheckpoint() int64 { return c.attempt.NextID }
func (c committerContext) SinkStorage() storage.Blobs {
	return storage.Sub(c.cfg.Observe(c.cfg.Start.Blobs), snapshot.SinkDir(c.cfg.Graph.Job, c.op))
}

// removedSinkContext logs for a sink that the job no longer has. Such a sink has no metrics, so the sink
// that cleans up after it counts.
type removedSinkContext struct {
	committerContext
	id string
}

func (c removedSinkContext) Logger() *slog.Logger { return c.cfg.Logger.With("operator", c.id) }

// limitedContext adds the records that a committer skips to their limit.
type limitedContext struct {
	committerContext
	bad *stage.ConnectorRecords
}

func (c limitedContext) Count(name string, n int64) {
	c.committerContext.Count(name, n)
	c.bad.Count(name, n)
}

// guardedCommitter turns the panics of a sink's committer into errors, and attributes
// the committer's retries to the sink.
type guardedCommitter struct {
	inner    stage.Committer
	operator string
	format   codec.Format
	bad      *stage.ConnectorRecords
	requests *atomic.Int64
	input    jobcontext.Input
}

func (g guardedCommitter) bind(ctx context.Context) context.Context {
	ctx = jobcontext.With(ctx, func(v *jobcontext.Values) {
		v.CheckpointRequests = g.requests.Load()
		v.Input = g.input
	})
	return g.bad.Bind(health.WithOperator(ctx, g.operator))
}

// CommittableFormat implements stage.FormatReporter.
func (g guardedCommitter) CommittableFormat() codec.Format { return g.format }

// Commit implements stage.Committer.
func (g guardedCommitter) Commit(ctx context.Context, committables [][]byte) error {
	g.bad.Begin()
	err := worker.Guard(func() error { return g.inner.Commit(g.bind(ctx), committables) })
	return stage.WithoutContent(ctx, g.bad.End(err))
}

// Inspect implements stage.Inspector.
func (g guardedCommitter) Inspect(ctx context.Context, committables [][]byte) error {
	inspector, ok := g.inner.(stage.Inspector)
	if !ok {
		return nil
	}
	return stage.WithoutContent(ctx, worker.Guard(func() error { return inspector.Inspect(g.bind(ctx), committables) }))
}

// FindOutput implements prior.Finder.
func (g guardedCommitter) FindOutput(ctx context.Context, q prior.Query) (out prior.Output, err error) {
	err = worker.Guard(func() (err error) {
		out, err = prior.Find(g.bind(ctx), g.inner, q)
		return err
	})
	return out, err
}

// Sweep implements stage.Committer.
func (g guardedCommitter) Sweep(ctx context.Context, stillNewest func() error) error {
	return worker.Guard(func() error { return g.inner.Sweep(g.bind(ctx), stillNewest) })
}

// Close implements stage.Committer.
func (g guardedCommitter) Close() error { return worker.Guard(g.inner.Close) }
