package master

import (
	"context"
	"fmt"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/engine/worker"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// otherInput implements recovery.StartOptions.OtherInput.
func (m *Master) otherInput(ctx context.Context, final *snapshot.Metadata) (change string, err error) {
	stored := snapshot.NewIndex(final)
	for _, n := range m.cfg.Graph.Nodes {
		if n.Role != graph.Source {
			continue
		}
		err := worker.Guard(func() (err error) {
			change, err = inputChange(ctx, n, stored.Operator(n.ID))
			return err
		})
		if err != nil {
			return "", fmt.Errorf("source %q: %w", n.ID, err)
		}
		if change != "" {
			return fmt.Sprintf("source %q: %s", n.ID, change), nil
		}
	}
	return "", nil
}

// inputChange describes how the input of a source differs from the input that it has read, or returns "".
func inputChange(ctx context.Context, source *graph.Node, stored *snapshot.Operator) (string, error) {
	if stored.ID == "" {
		return "it is new", nil
	}
	input := source.Input()
	if now := input.DescribeInput(); stored.Input != "" && now != "" && now != stored.Input {
		return fmt.Sprintf("it has read %s, and now names %s", stored.Input, now), nil
	}
	factory, ok := source.Body.(stage.SourceFactory)
	if !ok || stored.EnumeratorFormat == nil || stored.Enumerator == nil {
		return "", nil
	}
	was, now := *stored.EnumeratorFormat, factory.EnumeratorFormat()
	if was.ID == now.ID {
		return input.InputChange(ctx, stored.Enumerator)
	}
	// The user's own source may have changed its format without reading anything else.
	if snapshot.IsBuiltIn(was) || snapshot.IsBuiltIn(now) {
		return "it is a source of another kind", nil
	}
	return "", nil
}
