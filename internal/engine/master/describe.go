package master

import (
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/engine/worker"
)

// describer implements recovery.Describer. It asks the job's connectors for human-readable
// descriptions of splits and committables, which only they can decode.
type describer struct{ factories map[string]any }

func newDescriber(g *graph.Graph) describer {
	d := describer{map[string]any{}}
	for _, n := range g.Nodes {
		d.factories[n.ID] = n.Body
	}
	return d
}

// Split implements recovery.Describer.
func (d describer) Split(operator string, data []byte) (id, position string) {
	b, ok := d.factories[operator].(stage.SplitDescriber)
	if !ok {
		return "", ""
	}
	// A split that cannot be decoded fails the attempt later, with its own message.
	_ = worker.Guard(func() (err error) {
		id, position, err = b.DescribeSplit(data)
		return err
	})
	return id, position
}

// Committable implements recovery.Describer.
func (d describer) Committable(operator string, data []byte) (text string) {
	b, ok := d.factories[operator].(stage.CommittableDescriber)
	if !ok {
		return ""
	}
	_ = worker.Guard(func() (err error) {
		text, err = b.DescribeCommittable(data)
		return err
	})
	return text
}
