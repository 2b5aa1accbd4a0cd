package observe

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stall"
)

func (f *facts) stalls() []rest.Finding {
	var all []rest.Finding
	effect := "No output"
	if len(f.state.Stalls) > 0 && f.hasOutput() {
		effect = "Partial output"
	}
	for _, s := range f.state.Stalls {
		unread := slices.ContainsFunc(f.Splits, func(p rest.SplitReport) bool {
			return p.Source == s.Source && p.ID == s.Split && p.Pending != nil && *p.Pending > minBacklog
		})
		if _, slow := f.findBottleneck(); s.Source == "" || slow && unread {
			continue // The rule for the throughput names the slow operator.
		}
		holder := f.holder(s.Source, s.Split)
		if s.Folder != "" {
			holder = fmt.Sprintf("folder %s of %s", quote(s.Folder), holder)
		}
		x := rest.Finding{
			Level: rest.LevelWarning, Rule: "event-time-held", Operator: s.Source,
			Summary: effect + ": event time is held by " + holder,
			Advice:  fmt.Sprintf("No window or event timer of %s has fired for %s: %s.", f.name(s.Operator), f.age(s.Since.UnixMilli()), plain(s.Cause)),
		}
		if !slices.ContainsFunc(all, func(o rest.Finding) bool { return o.Summary == x.Summary }) {
			all = append(all, x)
		}
	}
	return all
}

// hasOutput reports whether a sink receives records although event time is held. A sink that no stall
// affects counts from its first record on, so that the sentence does not alternate between the results of
// a window of one minute.
func (f *facts) hasOutput() bool {
	return slices.ContainsFunc(f.state.Plan.Stages, func(s *graph.Stage) bool {
		return slices.ContainsFunc(s.Nodes, func(n *graph.Node) bool {
			before, now := f.recent.from.operators[n.ID].out, f.recent.to.operators[n.ID].out
			return n.WritesResults() && (now > before || now > 0 && !f.followsStall(n, map[*graph.Node]bool{}))
		})
	})
}

// followsStall reports whether event time is held in n or in an operator before n. It skips the nodes in seen.
func (f *facts) followsStall(n *graph.Node, seen map[*graph.Node]bool) bool {
	if seen[n] {
		return false
	}
	seen[n] = true
	return slices.ContainsFunc(f.state.Stalls, func(s stall.Stall) bool { return s.Operator == n.ID }) ||
		slices.ContainsFunc(n.Inputs, func(e graph.Edge) bool { return f.followsStall(e.From, seen) })
}

// holder names a split, or its source if split is "". A split with the id TOPIC-NUMBER that reports
// its pending records is taken to be a partition, as those of Kafka are.
func (f *facts) holder(source, split string) string {
	if split == "" {
		return f.name(source)
	}
	hasLag := slices.ContainsFunc(f.Splits, func(s rest.SplitReport) bool { return s.Source == source && s.ID == split && s.Pending != nil })
	if i := strings.LastIndex(split, "-"); hasLag && i > 0 {
		if number, err := strconv.Atoi(split[i+1:]); err == nil {
			return fmt.Sprintf("partition %d of %s", number, quote(split[:i]))
		}
	}
	return fmt.Sprintf("split %s of %s", quote(split), f.name(source))
}
