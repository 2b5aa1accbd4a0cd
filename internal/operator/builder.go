package operator

import (
	"reflect"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/state"
)

// Builder lets a package other than stream add operators to a job. Package stream implements it, so
// the types of that package appear as any.
type Builder interface {
	// Declare applies a []stream.Option to a new node of a *stream.Job, and sets the node's call site.
	Declare(job any, n *graph.Node, opts any) Declaration
	// KeyedInput returns the job of a stream.Keyed and the edges through which an operator consumes it.
	KeyedInput(keyed any) (job any, edges []graph.Edge)
	// SetStream makes a *stream.Stream the main output of a node.
	SetStream(stream, job any, n *graph.Node)
	// Option returns a stream.Option for Declaration.Take. owners describes the operators that accept it.
	Option(name, owners string, value any) any
}

// Declaration is one call that adds operators to a job. An option that is not taken is a build error.
type Declaration interface {
	// Take returns the value of the last option with a name.
	Take(name string) (value any, ok bool)
	// RecordOptions takes stream.RecordCodec and stream.MigrateRecords for a type.
	RecordOptions(records reflect.Type) []state.Option
	// HasFailuresTo reports whether stream.FailuresTo is among the options.
	HasFailuresTo() bool
	// Failf records a build error at the call site.
	Failf(format string, args ...any)
	// Add appends a node to the job, after the nodes of its inputs.
	Add(n *graph.Node)
}

// Extensible is embedded in stream.Job, which thereby offers the zero B without a public name.
type Extensible[B Builder] struct{}

func (Extensible[B]) builder() Builder { return *new(B) }

// BuilderOf returns the Builder of a stream.Job.
func BuilderOf(job interface{ builder() Builder }) Builder { return job.builder() }
