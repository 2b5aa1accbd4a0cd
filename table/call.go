package table

import (
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator/declare"
	"github.com/weirstream/weir/internal/operator/tables"
	"github.com/weirstream/weir/stream"
)

// This file holds what the functions of this package share. Each function only wraps the functions of the user
// for package tables, which has no type parameters; see docs/internals/generic-code.md.

// begin starts the declaration of an operator.
func begin(id, kind string, opts []stream.Option, inputs ...declare.Input) *declare.Call {
	for _, in := range inputs {
		if in.Job() == nil {
			panic("table: a zero Table or Keyed is used: tables come from table.From, table.Latest and their transformations")
		}
	}
	c := declare.Begin(id, kind, options().Unwrap(opts), inputs...)
	tables.TakeVersion(c)
	if c.HasFailuresTo() && kind != enrichKind {
		c.Job.Failf(c.Site, "FailuresTo does not apply to a table, which has no side outputs; use the key bad-records.ID.dir")
	}
	return c
}

func options() declare.Options {
	_, o := declare.Open(new(stream.Job))
	return o
}

// connectorOptions returns the options of a call that apply to its source or sink.
func connectorOptions(c *declare.Call) []stream.Option {
	opts := []stream.Option{stream.Parallelism(c.Parallelism), stream.Named(c.Name)}
	if limit := c.Failures.MaxPerHour; limit != 0 {
		opts = append(opts, stream.MaxBadRecordsPerHour(limit))
	}
	return opts
}

func inputOf[K comparable, T any](s stream.Keyed[K, T]) declare.Input {
	return declare.Untyped(declare.Keyed[K, T](s))
}

// copyOf returns a pointer that user code may keep, or nil if v is nil.
func copyOf[V any](v erased.Ref) *V {
	if v.IsNil() {
		return nil
	}
	return new(*erased.As[V](v))
}
