package graph

import (
	"fmt"
	"strings"
	"testing"
)

// describeOrder lists the parallelism of each node, after the partition of each edge that changes it.
func describeOrder(p *Plan) string {
	var words []string
	for _, s := range p.Stages {
		for _, e := range s.Inputs {
			if e.Partition != e.Edge.Partition {
				words = append(words, string(e.Partition))
			}
		}
		for range s.Nodes {
			words = append(words, fmt.Sprint(s.Parallelism))
		}
	}
	return strings.Join(words, " ")
}

// line connects each node with its predecessor. A node without inputs gets a Forward edge.
func line(nodes ...Node) *Graph {
	g := &Graph{}
	for i := range nodes {
		n := &nodes[i]
		n.ID = fmt.Sprint("n", i)
		if i > 0 {
			e := Edge{Partition: Forward}
			if n.Inputs != nil {
				e = n.Inputs[0]
			}
			e.From = &nodes[i-1]
			n.Inputs = []Edge{e}
		}
		g.Nodes = append(g.Nodes, n)
	}
	return g
}

func TestPlanKeepsTheOrderOfAKey(t *testing.T) {
	hash := in(nil, Hash)
	keyed := func(kind string) Node { return Node{Kind: kind, Keyed: true, Inputs: hash} }
	windows := func(w Windows, time EventTime) Node {
		return Node{Keyed: true, Inputs: hash, Windows: &w, EventTime: time}
	}
	one, plain, eight := Node{Role: Source, Parallelism: 1}, Node{}, Node{Parallelism: 8}
	upserts := Node{Role: Sink, NeedsKeyOrder: true}
	values := Node{Kind: "latest-join", Keyed: true, Inputs: []Edge{{Partition: Hash, Second: true}}}
	const refused = "Parallelism(8) spreads the records of a key"
	for name, c := range map[string]struct {
		graph *Graph
		want  string
	}{
		"maps before a KeyBy":      {line(one, plain, plain, keyed("reduce")), "1 1 1 4"},
		"a wider input":            {line(eight, plain, keyed("reduce")), "8 8 4"},
		"a sink that upserts":      {line(one, plain, upserts), "1 1 1"},
		"an assigner":              {line(one, plain, Node{Role: Operator, EventTime: MakesWatermarks}), "1 1 1"},
		"a broadcast state":        {line(one, plain, Node{Inputs: []Edge{{Partition: Broadcast, Second: true}}}), "1 1 4"},
		"a sink without keys":      {line(one, plain, Node{Role: Sink}), "1 rebalance 4 4"},
		"a Rebalance":              {line(one, plain, Node{Inputs: in(nil, Rebalance)}, upserts), "1 rebalance 4 4 4"},
		"unordered calls":          {line(one, Node{Asynchronous: true}, upserts), "1 rebalance 4 4"},
		"commutative windows":      {line(one, plain, windows(Windows{Commutative: true}, UsesEventTime), upserts), "1 rebalance 4 4 4"},
		"other windows":            {line(one, plain, windows(Windows{}, UsesEventTime)), "1 1 4"},
		"triggered windows":        {line(one, plain, windows(Windows{Commutative: true, Triggered: true}, UsesEventTime)), "1 1 4"},
		"processing-time windows":  {line(one, plain, windows(Windows{Commutative: true}, PassesEventTime)), "1 1 4"},
		"fewer subtasks":           {line(eight, Node{Parallelism: 2}, upserts), "8 pinned 2 2"},
		"more before a function":   {line(one, eight, keyed("process"), upserts), "1 rebalance 8 4 4"},
		"more before upserts":      {line(one, eight, plain, upserts), refused},
		"more before a table":      {line(one, eight, keyed("table")), refused},
		"more before values":       {line(one, eight, values), refused},
		"more before LatestBy":     {line(one, eight, windows(Windows{KeepsLatest: true}, UsesEventTime)), refused},
		"more of a sink":           {line(one, Node{Role: Sink, NeedsKeyOrder: true, Parallelism: 8}), "feed the sink with stream.KeyedTo"},
		"more after a KeyBy":       {line(one, Node{Role: Sink, NeedsKeyOrder: true, Parallelism: 8, Inputs: hash}), "1 8"},
		"more after a Rebalance":   {line(one, Node{Parallelism: 8, Inputs: in(nil, Rebalance)}, upserts), "1 8 8"},
		"as many as the input has": {line(plain, Node{Parallelism: 4}, upserts), "4 4 4"},
	} {
		p, err := c.graph.Plan(4, 0)
		if err != nil {
			if !strings.Contains(err.Error(), "Parallelism(8)") || !strings.Contains(err.Error(), c.want) {
				t.Errorf("%s: got the error %q, want %q", name, err, c.want)
			}
		} else if got := describeOrder(p); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestUnionOfDifferentParallelismsIsPinned(t *testing.T) {
	a, b := &Node{ID: "a", Parallelism: 1}, &Node{ID: "b", Parallelism: 3}
	both := &Node{ID: "both", Inputs: append(in(a, Forward), in(b, Forward)...)}
	keyed := &Node{ID: "keyed", Keyed: true, Inputs: in(both, Hash)}
	for parallelism, want := range map[int]string{2: "1 3 pinned pinned 2 2", 4: "1 3 pinned 3 4"} {
		p, err := (&Graph{Nodes: []*Node{a, b, both, keyed}}).Plan(parallelism, 0)
		if err != nil {
			t.Fatal(err)
		}
		if got := describeOrder(p); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestScaledStagesKeepTheOrder(t *testing.T) {
	call := Node{Asynchronous: true, Calls: Calls{Ordered: true}}
	sums := Node{Keyed: true, Inputs: in(nil, Hash), Windows: &Windows{Commutative: true}, EventTime: UsesEventTime}
	upserts := Node{Role: Sink, NeedsKeyOrder: true, Parallelism: 5}
	for want, g := range map[string]*Graph{
		"2 2 2":           line(Node{}, call, Node{Role: Sink}),
		"2 rebalance 5 3": line(Node{}, call, sums),
		"2 pinned 5":      line(Node{}, upserts),
	} {
		p, err := g.PlanScalable(3, map[string]int{"n0": 2, "n1": 5}, 0)
		if err != nil {
			t.Fatal(err)
		}
		if got := describeOrder(p); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
