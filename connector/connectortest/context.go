// Package connectortest runs sources and sinks without the engine, for testing connectors.
//
// [TestSource] and [TestSink] are the acceptance suites for sources and sinks. [StartSource] returns
// a run that a test drives step by step. [Context] stands in for the engine in tests of writers and
// committers.
package connectortest

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/storage/mem"
	"github.com/weirstream/weir/storage"
)

// Context is a fake of the engine's side of a connector. It implements [connector.SinkContext]
// and [connector.CommitterContext], and configures a [SourceRun]. The zero value of each field is
// usable.
type Context struct {
	Ctx           context.Context
	Log           *slog.Logger
	JobName       string
	LineageID     string
	Former        []connector.FormerLineage
	AttemptNumber int64
	OperatorID    string
	SubtaskIndex  int
	SubtaskCount  int
	Interval      time.Duration
	Timeout       time.Duration
	// Hosts holds the host name of each reader, by subtask. Readers beyond its length have no host
	// name.
	Hosts []string
	// Storage is the sink's directory in the checkpoint storage. The writers and the committers of
	// one sink need the same storage; see [NewStorage].
	Storage storage.Blobs
	// FirstCheckpointID is the lowest checkpoint id of the attempt.
	FirstCheckpointID int64

	mu       sync.Mutex
	counters map[string]int64
	gauges   map[[2]string]int64
}

// Context returns Ctx, or the background context.
func (c *Context) Context() context.Context {
	if c.Ctx == nil {
		return context.Background()
	}
	return c.Ctx
}

// Logger returns Log, or a logger that discards its output if Log is nil.
func (c *Context) Logger() *slog.Logger {
	if c.Log == nil {
		return slog.New(slog.DiscardHandler)
	}
	return c.Log
}

// Job returns JobName.
func (c *Context) Job() string { return c.JobName }

// Lineage returns LineageID.
func (c *Context) Lineage() string { return c.LineageID }

// FormerLineages returns Former.
func (c *Context) FormerLineages() []connector.FormerLineage { return c.Former }

// Attempt returns AttemptNumber.
func (c *Context) Attempt() int64 { return c.AttemptNumber }

// Operator returns OperatorID.
func (c *Context) Operator() string { return c.OperatorID }

// Subtask returns SubtaskIndex.
func (c *Context) Subtask() int { return c.SubtaskIndex }

// Parallelism returns SubtaskCount, at least 1.
func (c *Context) Parallelism() int { return max(1, c.SubtaskCount) }

// CheckpointInterval returns Interval.
func (c *Context) CheckpointInterval() time.Duration { return c.Interval }

// CheckpointTimeout returns Timeout.
func (c *Context) CheckpointTimeout() time.Duration { return c.Timeout }

// NewStorage returns an empty storage in memory.
func NewStorage() storage.Blobs { return mem.New() }

// SinkStorage returns Storage, which it sets to an empty storage if it is nil.
func (c *Context) SinkStorage() storage.Blobs {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.Storage == nil {
		c.Storage = NewStorage()
	}
	return c.Storage
}

// FirstCheckpoint returns FirstCheckpointID, at least 1.
func (c *Context) FirstCheckpoint() int64 { return max(1, c.FirstCheckpointID) }

// Count adds to a counter.
func (c *Context) Count(name string, n int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.counters == nil {
		c.counters = map[string]int64{}
	}
	c.counters[name] += n
}

// Counter returns the value of a counter.
func (c *Context) Counter(name string) int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.counters[name]
}

// Config returns the job configuration that a source sees. MaxParallelism is always 128.
func (c *Context) Config() connector.Config {
	return connector.Config{
		Job: c.JobName, Operator: c.OperatorID, Attempt: c.AttemptNumber, MaxParallelism: 128,
		CheckpointInterval: c.Interval, CheckpointTimeout: c.Timeout,
	}
}

func (c *Context) host(subtask int) string {
	if subtask < len(c.Hosts) {
		return c.Hosts[subtask]
	}
	return ""
}

// SetGauge sets a gauge, or removes it if value is [connector.UnknownGauge].
func (c *Context) SetGauge(name, split string, value int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if value == connector.UnknownGauge {
		delete(c.gauges, [2]string{name, split})
		return
	}
	if c.gauges == nil {
		c.gauges = map[[2]string]int64{}
	}
	c.gauges[[2]string{name, split}] = value
}

// Gauge returns the last value that any subtask set for a gauge, and whether the gauge is set.
func (c *Context) Gauge(name, split string) (value int64, set bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	value, set = c.gauges[[2]string{name, split}]
	return value, set
}
