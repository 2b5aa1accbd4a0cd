// Package prior is how recovery asks an exactly-once sink which output of the job its destination has. The sink only
// reports. Package recovery decides whether the job's directory knows that output.
package prior

import (
	"context"
	"time"
)

// Finder is an optional interface of a committer, and of the publisher or the coordinator behind it.
type Finder interface {
	// FindOutput returns the output that sinks with this sink's id have committed to this sink's destination, under
	// the job's name or in one of the lineages of q. It runs before the first commit of an attempt, and publishes
	// nothing.
	FindOutput(ctx context.Context, q Query) (Output, error)
}

// Find calls FindOutput if sink is a Finder. Otherwise it returns the zero Output.
func Find(ctx context.Context, sink any, q Query) (Output, error) {
	finder, ok := sink.(Finder)
	if !ok {
		return Output{}, nil
	}
	return finder.FindOutput(ctx, q)
}

// Query describes the start for which recovery asks.
type Query struct {
	// Lineages are those of the job's directory and of the restored snapshot. They identify the job also after it was
	// renamed.
	Lineages []string
	// Resumes is true if the job continues in a directory in which it has run. Such starts are frequent and urgent, so
	// the sink may omit the commits that precede a commit of Lineages, and those that it cannot find quickly.
	Resumes bool
	// Table is true for the sink of a table.
	Table bool
}

// Output is the answer to a Query.
type Output struct {
	// Destination names the destination in messages, such as "the topic orders".
	Destination string
	// Commits has at least the last commit of each lineage, in any order.
	Commits []Commit
	// IsEmpty reports whether the destination has no record or row that the sink may have written. It is nil if the
	// sink cannot find that out.
	IsEmpty func(context.Context) (bool, error)
	// HowToEmpty tells the user of a table how to make IsEmpty true, or Commits empty.
	HowToEmpty string
}

// Commit is the trace that a commit has left in the destination.
type Commit struct {
	Lineage    string
	Checkpoint int64
	// Bounded is true if the job is known to have had only bounded sources.
	Bounded bool
	// Time is zero if it is unknown.
	Time time.Time
}
