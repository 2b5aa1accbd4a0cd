package stream

import (
	"reflect"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/state"
)

// extensible gives package table the jobBuilder. The alias keeps the embedded field unexported.
type extensible = operator.Extensible[jobBuilder]

// jobBuilder implements operator.Builder.
type jobBuilder struct{}

func (jobBuilder) Declare(job any, n *graph.Node, opts any) operator.Declaration {
	j := job.(*Job)
	return declaration{j, applyWithoutWindows(j, n, opts.([]Option))}
}

func (jobBuilder) KeyedInput(keyed any) (any, []graph.Edge) {
	return keyed.(interface{ input() (*Job, []graph.Edge) }).input()
}

func (jobBuilder) SetStream(stream, job any, n *graph.Node) {
	stream.(interface{ set(*Job, *graph.Node) }).set(job.(*Job), n)
}

func (jobBuilder) Option(name, owners string, value any) any {
	return specificOption{name: name, owners: owners, value: value}
}

func (s Keyed[K, T]) input() (*Job, []graph.Edge) { return s.stream.job, keyedEdges(s) }
func (s *Stream[T]) set(j *Job, n *graph.Node)    { *s = from[T](j, n) }

// declaration implements operator.Declaration.
type declaration struct {
	job *Job
	set *settings
}

func (d declaration) Take(name string) (any, bool)                { return d.set.take(name) }
func (d declaration) RecordOptions(t reflect.Type) []state.Option { return d.set.recordOptions(t) }
func (d declaration) HasFailuresTo() bool                         { return len(d.set.failureTags) > 0 }
func (d declaration) Failf(format string, args ...any)            { d.job.failf(d.set.Site, format, args...) }
func (d declaration) Add(n *graph.Node)                           { d.job.add(n) }
