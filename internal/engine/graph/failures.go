package graph

import (
	"reflect"
	"slices"

	"github.com/weirstream/weir/internal/gotype/erased"
)

// LogsContent reports whether errors and warnings may show the content of records. All nodes that the job has built
// have the same setting.
func (g *Graph) LogsContent() bool {
	return slices.ContainsFunc(g.Nodes, func(n *Node) bool { return n.Failures.LogContent })
}

// Failures describes what a node does with the records on which it fails. With the zero value, such
// a record fails the attempt.
type Failures struct {
	// Outputs holds the side outputs of stream.FailuresTo by tag, each a func() *stage.FailureOutput.
	Outputs map[string]any
	// SetAside is true if a chained sink consumes the output stage.SetAsideTag.
	SetAside bool
	// SetAsideNow is the stage.SetAsideNow of a node with SetAside.
	SetAsideNow any
	// Table and Topic name the dead-letter output of a PostgreSQL or a Kafka sink, or are empty.
	Table, Topic string
	// MaxPerHour limits the bad records of the node in one process. It is 0 if it is not set, and
	// negative for no limit.
	MaxPerHour int64
	// LogContent is true if errors and warnings show the content of a bad record.
	LogContent bool

	// CheckTime returns the error of a keyed node for a record with an event time, on the input 0 or 1.
	// It is nil if the node accepts every time.
	CheckTime func(input int, millis int64) error
	// Checks are for keyed nodes that cannot continue after their function has failed. It has one
	// element for each input. Checks run only if the node diverts.
	Checks [2]Check
}

// Check runs the functions of a node for a record without changing state. The zero value checks nothing.
type Check struct {
	Records reflect.Type
	Run     func(record erased.Ref) error
}

// Diverts reports whether bad records go to an output instead of failing the attempt.
func (f *Failures) Diverts() bool { return f.SetAside || len(f.Outputs) > 0 }
