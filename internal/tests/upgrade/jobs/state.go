//go:build long

package main

import (
	"github.com/weirstream/weir/connector/postgres"
	"github.com/weirstream/weir/internal/tests/upgrade/shapes"
	"github.com/weirstream/weir/stream"
)

// stateJob sends records of each shape through each kind of state.
func stateJob(j *stream.Job, s settings) {
	type result struct{ Line string }
	lines := shapes.All(shapes.Input{
		Numbers:  numbers(j, s),
		Keys:     40,
		Describe: shapes.Record.Kept,
		Pending:  func(n int64) bool { return s.watch && n >= s.pendingFrom },
	})
	stream.To(stream.Map(lines, func(line string) result { return result{line} }), "lines", postgres.Sink[result]("lines"))
}
