package graph

import (
	"strings"
	"testing"
)

func TestOrderWarnings(t *testing.T) {
	type step struct {
		partition   Partition
		parallelism int
		keyedSink   bool
	}
	for name, test := range map[string]struct {
		steps  []step
		remedy string
	}{
		"a smaller keyed sink":       {[]step{{Forward, 2, true}}, "feed the sink with stream.KeyedTo"},
		"a map before a keyed sink":  {[]step{{Forward, 2, false}, {Forward, 3, true}}, "KeyBy of a stream.KeyedTo"},
		"maps before a KeyBy":        {[]step{{Forward, 8, false}, {Forward, 1, false}, {Hash, 0, false}, {Hash, 0, false}}, `of "in"`},
		"the same parallelism":       {steps: []step{{Forward, 4, true}}},
		"one subtask":                {steps: []step{{Forward, 1, true}}},
		"a sink that is fed by key":  {steps: []step{{Hash, 2, true}}},
		"no keys":                    {steps: []step{{Forward, 2, false}}},
		"a Rebalance of the program": {steps: []step{{Forward, 2, false}, {Rebalance, 3, false}, {Hash, 0, false}}},
	} {
		nodes := []*Node{{ID: "in", Role: Source}}
		for i, s := range test.steps {
			n := &Node{ID: "op", Role: Operator, Parallelism: s.parallelism, NeedsKeyOrder: s.keyedSink, Inputs: in(nodes[i], s.partition)}
			if s.keyedSink {
				n.Role = Sink
			}
			nodes = append(nodes, n)
		}
		p, err := (&Graph{Nodes: nodes}).Plan(4, 0)
		if err != nil {
			t.Fatal(err)
		}
		if got := p.OrderWarnings(); len(got) != min(1, len(test.remedy)) || !strings.Contains(strings.Join(got, ""), test.remedy) {
			t.Errorf("%s: got %q, want the remedy %q", name, got, test.remedy)
		}
	}
}
