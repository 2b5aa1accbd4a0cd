//go:build long

package randomjobs

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// plan is all that a seed decides, apart from the input.
type plan struct {
	seed uint64
	// disorder is the out-of-orderness of all splits in milliseconds.
	disorder int64
	// finite is true if all sources are bounded. The job then finishes by itself; any other job is drained.
	finite bool
	// sensitive is true if the plan is made to show whether the order of its inputs at a start matters. Its sources can
	// fall idle, it has a branch whose results are late if it is overtaken, and it starts often.
	sensitive bool
	sources   []sourcePlan
	// nodes begins with a node for each source. The inputs of a node precede it.
	nodes []node
	first settings
	steps []step
	// last are the settings of a start right before the end, or nil.
	last *settings
}

// node is a source or an operator.
type node struct {
	operator
	kind   string
	inputs []int
	// sources has the indexes of the sources from which records reach the node.
	sources []int
	// slow is true if every second subtask falls behind the others.
	slow bool
	// followsAssigner is true if an operator before the node derives its watermark from its own results.
	followsAssigner bool
	// awaitsValues is true if the node or one before it has a second stream that ends only in a finite plan.
	awaitsValues bool
}

func nodeID(index int) string { return fmt.Sprint("n", index) }

// settings are the options that can change at each start.
type settings struct {
	parallelism int
	// backend is "heap", "lsm", or "disk" for lsm with almost no memory.
	backend     string
	incremental bool
	interval    time.Duration
}

func (s settings) String() string {
	return fmt.Sprintf("-p %d, %s, incremental %t, checkpoints every %v",
		s.parallelism, s.backend, s.incremental, s.interval)
}

// maxParallelism is no multiple of most parallelisms, so that subtasks have different numbers of key groups.
const maxParallelism = 20

func (s settings) lsmMemory() int64 {
	if s.backend == "disk" {
		return 1000
	}
	return 1 << 30
}

// drawSettings rarely picks many subtasks or the disk, which cost the most.
func drawSettings(r *rand.Rand) settings {
	s := settings{
		parallelism: 1 + r.IntN(4),
		backend:     pick(r, "heap", "heap", "heap", "lsm", "lsm"),
		incremental: oneIn(r, 2),
		interval:    pick(r, time.Second, 4*time.Second, time.Hour),
	}
	if oneIn(r, 10) {
		s.backend = "disk"
	}
	if oneIn(r, 10) {
		s.parallelism = pick(r, 7, 16)
	}
	return s
}

func newPlan(seed uint64) *plan {
	r := rand.New(rand.NewPCG(seed, 1))
	p := &plan{seed: seed, disorder: pick[int64](r, 0, 3, 12), finite: oneIn(r, 8), first: drawSettings(r)}
	p.sensitive = !p.finite && oneIn(r, 3)
	p.drawSources(r)
	p.drawOperators(r)
	if p.sensitive {
		p.drawBranch(r)
	}
	p.drawSteps(r)
	return p
}

// drawSources begins with a source that lasts as long as the life, so that the job does not finish early.
func (p *plan) drawSources(r *rand.Rand) {
	n := pick(r, 1, 2, 2, 3)
	if p.sensitive {
		n = pick(r, 2, 3, 3)
	}
	for i := range n {
		s := drawSource(r, filtered(sourceKinds, func(k sourceKind) bool {
			if p.sensitive {
				return !k.bounded
			}
			if i == 0 {
				return k.bounded == p.finite && !(k.bounded && k.archive)
			}
			return k.bounded || !p.finite
		}))
		if p.sensitive && !s.has("Idle") && !s.has("FollowWallClock") {
			s.options = append(s.options, "Idle")
		}
		p.sources = append(p.sources, s)
		about := fmt.Sprint(s.splits, " splits ", s.options)
		p.nodes = append(p.nodes, node{operator: operator{about: about}, kind: s.name, sources: []int{i}, slow: oneIn(r, 4)})
	}
}

// drawOperators derives the kinds of the first two operators from the seed itself, and chains them. With n kinds, any
// n² seeds in a row thus have each kind after each kind.
func (p *plan) drawOperators(r *rand.Rand) {
	var weighted []operatorKind
	for _, k := range operatorKinds {
		weighted = append(weighted, slices.Repeat([]operatorKind{k}, k.weight)...)
	}
	n := uint64(len(operatorKinds))
	kinds := []operatorKind{operatorKinds[p.seed%n], operatorKinds[(p.seed/n+7*p.seed)%n]}
	for range 1 + r.IntN(4) {
		kinds = append(kinds, pick(r, weighted...))
	}
	for i, k := range kinds {
		inputs := []int{len(p.nodes) - 1}
		if i != 1 && oneIn(r, 3) {
			inputs[0] = r.IntN(len(p.nodes))
		}
		if k.inputs == 2 {
			other := r.IntN(pick(r, len(p.sources), len(p.nodes)))
			inputs = slices.Insert(inputs, r.IntN(2), other)
		}
		p.addNode(r, k.name, k.draw(r), inputs...)
	}
}

// addNode returns the index of the new node.
func (p *plan) addNode(r *rand.Rand, kind string, op operator, inputs ...int) int {
	n := node{operator: op, kind: kind, inputs: inputs, slow: oneIn(r, 3), awaitsValues: op.loadsFirst && !p.finite}
	for _, input := range inputs {
		from := p.nodes[input]
		n.sources = append(n.sources, from.sources...)
		n.followsAssigner = n.followsAssigner || from.assigns || from.followsAssigner
		n.awaitsValues = n.awaitsValues || from.awaitsValues
	}
	slices.Sort(n.sources)
	n.sources = slices.Compact(n.sources)
	p.nodes = append(p.nodes, n)
	return len(p.nodes) - 1
}

// drawBranch dates back the records of the first source, and lets them meet the other sources.
func (p *plan) drawBranch(r *rand.Rand) {
	p.sources[0].datedBack = true
	branch, others := p.addNode(r, "assign event time", drawDatedBack(r), 0), 1
	if len(p.sources) > 2 {
		others = p.addNode(r, "union", drawUnion(r), 1, 2)
	}
	p.addNode(r, "co-process", drawCoProcess(r), branch, others)
}

// pausedSources returns the indexes of the sources that wait for job.load at the first start. An index can repeat.
func (p *plan) pausedSources() (sources []int) {
	for _, n := range p.nodes {
		if n.loadsFirst && !p.finite {
			sources = append(sources, n.sources...)
		}
	}
	return sources
}

// drawSteps keeps the splits level in two lives out of three. Hardly any late record has an excuse there.
func (p *plan) drawSteps(r *rand.Rand) {
	level := !oneIn(r, 3)
	var weighted []stepKind
	for _, k := range stepKinds {
		if p.sensitive && k.scheduled {
			k.weight *= 8
		}
		if !(k.uneven && level) && !(k.scheduled && p.finite) {
			weighted = append(weighted, slices.Repeat([]stepKind{k}, k.weight)...)
		}
	}
	current := p.first
	for range 5 + r.IntN(5) {
		k := pick(r, weighted...)
		if k.starts && !oneIn(r, 3) { // A chain of deltas continues only with the same settings.
			current = drawSettings(r)
		}
		p.steps = append(p.steps, step{k, current})
	}
	if oneIn(r, 3) {
		p.last = new(drawSettings(r))
	}
}

func (p *plan) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "seed %d, disorder %d ms\ngraph:\n", p.seed, p.disorder)
	for i, n := range p.nodes {
		fmt.Fprintf(&b, "  %s = %s%v %s", nodeID(i), n.kind, mapped(n.inputs, nodeID), n.about)
		if n.slow {
			b.WriteString(" (slow)")
		}
		b.WriteString("\n")
	}
	fmt.Fprintf(&b, "life:\n  start: %v\n", p.first)
	for i, s := range p.steps {
		fmt.Fprintf(&b, "  %d. %s", i+1, s.name)
		if s.starts {
			fmt.Fprint(&b, ": ", s.settings)
		}
		b.WriteString("\n")
	}
	fmt.Fprintf(&b, "  end: drain %t, after a start with %v", !p.finite, p.last)
	return b.String()
}
