package graph

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// maxID is the longest id in bytes: ids become parts of file names and of
// transactional ids, both of which are limited.
const maxID = 128

// Validate returns all mistakes in the graph, each with its call site. Plan checks what depends on
// the job's parallelism.
func (g *Graph) Validate() error {
	v := &validation{}
	if err := CheckID(g.Job); err != nil {
		v.addf("job name %w", err)
	}
	v.roles(g.Nodes)
	v.ids(g.Nodes)
	v.edges(g.Nodes)
	v.loads(g.Nodes)
	v.afterRetries(g.Nodes)
	for _, n := range g.Nodes {
		v.eventTime(n)
		v.repeats(n, refiring, overlapping)
		v.intended(n)
		if err := n.Abilities().Invalid; err != nil {
			v.at(n, "%w", err)
		}
		if n.Parallelism < 0 {
			v.at(n, "parallelism %d: it must be at least 1", n.Parallelism)
		}
	}
	untimed, _ := g.missingTimestamps()
	return errors.Join(append(v.errs, untimed...)...)
}

// ValidateStreaming returns the further mistakes of a job that does not run in batch mode. In that mode a running
// aggregate emits only one result per key, which replaces nothing.
func (g *Graph) ValidateStreaming() error {
	v := &validation{}
	for _, n := range g.Nodes {
		v.repeats(n, running)
	}
	return errors.Join(v.errs...)
}

// Warnings returns what is legal but likely a mistake: results that nothing consumes, options without effect, and codecs
// that lose a part of a value.
func (g *Graph) Warnings() []string {
	consumed := map[*Node]bool{}
	for _, n := range g.Nodes {
		for _, e := range n.Inputs {
			consumed[e.From] = consumed[e.From] || n.Kind != SetAsideKind
		}
	}
	var out []string
	for _, n := range g.Nodes {
		// An asynchronous call may be a write, whose results nothing needs.
		if n.Role != Sink && !n.Served && !n.Asynchronous && !consumed[n] {
			out = append(out, fmt.Sprintf("%s: nothing consumes the output of %s %q; end the stream with a sink, or remove it",
				site(n), kind(n), n.Label()))
		}
	}
	_, untimed := g.missingTimestamps()
	return slices.Concat(g.BuildWarnings, out, untimed, g.connectorWarnings(), g.operatorTexts(storing.Warnings))
}

// HiddenFields returns a sentence for each hidden field of a stored type, which says whether snapshots have it.
func (g *Graph) HiddenFields() []string { return g.operatorTexts(storing.HiddenFields) }

// storing is the factory of an operator with state.
type storing interface {
	Warnings() []string
	HiddenFields() []string
}

// connectorWarnings returns the warnings of the sources and sinks.
func (g *Graph) connectorWarnings() (out []string) {
	for _, n := range g.Nodes {
		for _, text := range n.Abilities().Warnings {
			out = append(out, warningOf(n, text))
		}
	}
	return out
}

// warningOf puts the call site and the name of a node before a text.
func warningOf(n *Node, text string) string {
	return fmt.Sprintf("%s: %s %q: %s", site(n), kind(n), n.Label(), text)
}

// operatorTexts returns the texts of all factories. Many operators may store the same type, so each text appears once, for
// the first operator.
func (g *Graph) operatorTexts(of func(storing) []string) (out []string) {
	seen := map[string]bool{}
	for _, n := range g.Nodes {
		factory, ok := n.Body.(storing)
		if !ok {
			continue
		}
		for _, text := range of(factory) {
			if !seen[text] {
				out = append(out, warningOf(n, text))
			}
			seen[text] = true
		}
	}
	return out
}

// CheckID returns an error unless id is a valid name of a job or an operator: 1 to 128 letters,
// digits, dots, underscores and hyphens, not beginning with a dot.
func CheckID(id string) error {
	const allowed = "use letters, digits, '.', '_' and '-'"
	switch {
	case id == "":
		return errors.New("is empty: " + allowed)
	case len(id) > maxID:
		return fmt.Errorf("%q… is %d bytes long: at most %d are allowed", id[:20], len(id), maxID)
	case id[0] == '.':
		return fmt.Errorf("%q starts with a dot: begin with a letter, digit, '_' or '-'", id)
	}
	for _, r := range id {
		if !legal(r) {
			return fmt.Errorf("%q contains %q: %s", id, r, allowed)
		}
	}
	return nil
}

func legal(r rune) bool {
	return 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9' || strings.ContainsRune("._-", r)
}

type validation struct{ errs []error }

func (v *validation) addf(format string, args ...any) {
	v.errs = append(v.errs, fmt.Errorf(format, args...))
}

// at adds a problem of a node.
func (v *validation) at(n *Node, format string, args ...any) {
	v.addf("%s: %s %q: %w", site(n), kind(n), n.Label(), fmt.Errorf(format, args...))
}

// intended refuses stream.Intended on a node that no check could refuse without it.
func (v *validation) intended(n *Node) {
	applies := n.Aggregator != "" || n.Role == Sink || n.EventTime == UsesEventTime
	if n.Intended && !applies {
		v.at(n, "stream.Intended is an option of aggregates, sinks and operators that need event time; "+
			"pass it to the operator that was refused")
	}
}

func (v *validation) roles(nodes []*Node) {
	sources, sinks := 0, 0
	for _, n := range nodes {
		switch n.Role {
		case Source:
			sources++
			if len(n.Inputs) > 0 {
				v.at(n, "a source cannot have inputs")
			}
			continue
		case Sink:
			sinks++
		}
		if len(n.Inputs) == 0 {
			v.at(n, "it has no input; every operator and sink needs one")
		}
	}
	if sources == 0 {
		v.addf("the job has no source; begin a stream with stream.From or stream.FromSlice")
	}
	if sinks == 0 && !slices.ContainsFunc(nodes, func(n *Node) bool { return n.Served }) {
		v.addf("the job has no sink; end a stream with stream.To or stream.Print")
	}
}

func (v *validation) ids(nodes []*Node) {
	first := map[string]*Node{}
	for _, n := range nodes {
		if n.ID == "" {
			v.at(n, "it has no id; sources, sinks and stateful operators need an id that is unique in the job and the same in every run")
			continue
		}
		if err := CheckID(n.ID); err != nil {
			v.at(n, "its id %w", err)
		}
		if other := first[n.ID]; other != nil {
			v.at(n, "duplicate operator id %q, first used at %s; give each operator an id of its own (names may be equal)", n.ID, site(other))
			continue
		}
		first[n.ID] = n
	}
}

// edges checks that every input comes from an earlier node of the same job,
// which also rules out cycles.
func (v *validation) edges(nodes []*Node) {
	earlier := map[*Node]bool{}
	for _, n := range nodes {
		for i, e := range n.Inputs {
			switch {
			case e.From == nil:
				v.at(n, "input %d has no producer", i)
			case !earlier[e.From]:
				v.at(n, "input %d is %s %q (%s), which was not created before it in this job; do not mix streams of two jobs",
					i, kind(e.From), e.From.Label(), site(e.From))
			case e.From.Role == Sink:
				v.at(n, "input %d is sink %q (%s), which has no output", i, e.From.Label(), site(e.From))
			}
			switch e.Partition {
			case Forward, Hash, Rebalance, Broadcast, Custom, Global:
			default:
				v.at(n, "input %d has unknown partition %q", i, e.Partition)
			}
		}
		earlier[n] = true
	}
}

func site(n *Node) string {
	if n.Site == "" {
		return "unknown location"
	}
	return n.Site
}

func kind(n *Node) string {
	if n.Kind == "" {
		return string(n.Role)
	}
	return n.Kind
}
