package graph

import (
	"fmt"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/eventtime/timestamps"
	"github.com/weirstream/weir/window"
)

// untimed describes the records of a stream that are known to have no timestamp.
type untimed struct {
	// source is a source of such records, or nil if none is known.
	source *Node
	// certain is true if the stream has such records and no others, and no function can have removed them all.
	certain bool
}

// untimedOutputs holds the main output of each node.
type untimedOutputs map[*Node]untimed

func (u untimedOutputs) input(n *Node, second bool) untimed {
	in := untimed{certain: true}
	for _, e := range n.Inputs {
		if e.Second != second {
			continue
		}
		var from untimed
		if e.Tag == "" {
			from = u[e.From]
		}
		in.certain = in.certain && from.certain
		if in.source == nil {
			in.source = from.source
		}
	}
	return in
}

// output assumes that each kind of operator that it does not list can assign timestamps.
func (u untimedOutputs) output(n *Node) untimed {
	switch n.Kind {
	case "source":
		if use := n.Abilities().Timestamps; !n.AssignsTimestamps && (use == timestamps.Absent || use == timestamps.AbsentOrEmpty) {
			return untimed{n, use == timestamps.Absent}
		}
	case "map", "async-map", "dedupe", "reduce", "running-aggregate", "running-top":
		return u.input(n, false)
	case "assign-event-time":
		if !n.AssignsTimestamps {
			return u.input(n, false)
		}
	case "filter", "flatmap", "latest-join":
		return untimed{source: u.input(n, false).source}
	}
	return untimed{}
}

// needsTimestamps reports whether a node fails on each record of an input that has no timestamp.
func needsTimestamps(n *Node, input int) bool {
	check := n.Failures.CheckTime
	return check != nil && check(input, connector.NoTimestamp) != nil || n.Abilities().Timestamps == timestamps.Required
}

// missingTimestamps finds the nodes that need timestamps from a source that has none. It returns an
// error if every record of an input would fail, and a warning if the job could still work.
func (g *Graph) missingTimestamps() (errs []error, warnings []string) {
	outputs := untimedOutputs{}
	for _, n := range g.Nodes {
		outputs[n] = outputs.output(n)
		for input := range 2 {
			in := outputs.input(n, input == 1)
			if in.source == nil || !needsTimestamps(n, input) {
				continue
			}
			err := fmt.Errorf("%s: %s %q fails on every record from source %q (%s): %w; "+
				"pass the source a watermark strategy with a timestamp function, such as watermark.Bounded(5*time.Second, eventTimeOfRecord)",
				site(n), kind(n), n.Label(), in.source.Label(), site(in.source), window.ErrNoTimestamp)
			if in.certain && !n.Failures.Diverts() {
				errs = append(errs, err)
			} else {
				warnings = append(warnings, err.Error())
			}
			delete(outputs, n) // No such record reaches a later node.
		}
	}
	return errs, warnings
}
