package sampling

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/google/pprof/profile"

	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/engine/stage"
)

const (
	// maxFrames limits the frames of a profile, apart from the roots, and maxStack their depth. The time
	// of an omitted frame remains in its parent.
	maxFrames = 4000
	maxStack  = 64
	// maxName limits the characters in the name of a function.
	maxName = 160
)

// node is a frame under construction.
type node struct {
	name     string
	cpu      time.Duration
	children map[string]*node
}

// flameGraphs groups the samples of a CPU profile of runtime/pprof by operator.
func flameGraphs(p *profile.Profile, operators []string) rest.Profile {
	names := make(map[*profile.Function]string, len(p.Function))
	for _, f := range p.Function {
		names[f] = shortName(f.Name)
	}
	// The children of byOperator are the roots of the operators.
	byOperator, other := &node{}, &node{name: "other"}
	for _, s := range p.Sample {
		root, stack := other, stackOf(s, names)
		if label := s.Label[stage.OperatorLabel]; len(label) > 0 && slices.Contains(operators, label[0]) {
			root, stack = byOperator.child(label[0]), operatorStack(stack)
		}
		// The values of a sample are a count and nanoseconds.
		root.add(stack[:min(len(stack), maxStack)], time.Duration(s.Value[1]))
	}
	roots := byOperator.sorted()
	cutoff := cutoffOf(append(slices.Clip(roots), other))
	doc := rest.Profile{Operators: []rest.OperatorProfile{}, Other: other.frame(cutoff)}
	for _, root := range roots {
		doc.Operators = append(doc.Operators, rest.OperatorProfile{Operator: root.name, Root: root.frame(cutoff)})
	}
	return doc
}

// stackOf returns the functions of a sample, including inlined functions, the outermost first.
func stackOf(s *profile.Sample, names map[*profile.Function]string) []string {
	var stack []string
	for _, location := range slices.Backward(s.Location) {
		for _, line := range slices.Backward(location.Line) {
			stack = append(stack, names[line.Function])
		}
	}
	return stack
}

// operatorStack removes the task loop and the upstream operators from a stack. An operator is called
// either by its task or through the connection from its producer.
func operatorStack(stack []string) []string {
	for i, name := range slices.Backward(stack) {
		if name == "stage.(*connection).Receive" || strings.HasPrefix(name, "stage.(*Task).") {
			return stack[min(i+1, len(stack)-1):]
		}
	}
	return stack
}

// packagePath matches the directories of an import path. It keeps the last element before a major
// version, which is the package's name.
var packagePath = regexp.MustCompile(`^(?:.*/)?([^/]+)/v\d+\.|^.*/([^/.]+)\.`)

// shortName returns the name of a function without type arguments and without the directories of its
// package.
func shortName(name string) string {
	depth := 0
	name = strings.Map(func(r rune) rune {
		switch {
		case r == '[':
			depth++
		case r == ']':
			depth = max(0, depth-1)
		case depth == 0:
			return r
		}
		return -1
	}, name)
	name = strings.ReplaceAll(packagePath.ReplaceAllString(name, "$1$2."), "%2e", ".")
	if runes := []rune(name); len(runes) > maxName {
		return string(runes[:maxName-1]) + "…"
	}
	return name
}

func (n *node) child(name string) *node {
	if n.children == nil {
		n.children = map[string]*node{}
	}
	if n.children[name] == nil {
		n.children[name] = &node{name: name}
	}
	return n.children[name]
}

func (n *node) add(stack []string, cpu time.Duration) {
	n.cpu += cpu
	for _, name := range stack {
		n = n.child(name)
		n.cpu += cpu
	}
}

// sorted returns the children, the child with the most time first.
func (n *node) sorted() []*node {
	return slices.SortedFunc(maps.Values(n.children), func(a, b *node) int {
		return cmp.Or(cmp.Compare(b.cpu, a.cpu), cmp.Compare(a.name, b.name))
	})
}

// cutoffOf returns the lowest time that at most maxFrames descendants of the roots exceed. No child has
// more time than its parent, so these descendants form trees.
func cutoffOf(roots []*node) time.Duration {
	var times []time.Duration
	var visit func(*node)
	visit = func(n *node) {
		for _, child := range n.children {
			times = append(times, child.cpu)
			visit(child)
		}
	}
	for _, root := range roots {
		visit(root)
	}
	if len(times) <= maxFrames {
		return 0
	}
	slices.Sort(times)
	return times[len(times)-maxFrames-1]
}

// frame returns the node with the descendants whose time exceeds cutoff.
func (n *node) frame(cutoff time.Duration) rest.Frame {
	f := rest.Frame{Name: n.name, Value: n.cpu.Milliseconds(), Children: []rest.Frame{}}
	for _, child := range n.sorted() {
		if child.cpu > cutoff {
			f.Children = append(f.Children, child.frame(cutoff))
		}
	}
	return f
}
