package graph

import (
	"bytes"
	"strings"
	"testing"
)

// sales is a job with calls that span stages, and with stages that hold parts of several calls.
func sales(t *testing.T) *Plan {
	t.Helper()
	db := &Node{ID: "db", Role: Source, Site: "main.go:10"}
	edits := &Node{ID: "flat-map-2", Call: "orders", Kind: "flat-map", Role: Operator, Inputs: in(db, Forward)}
	orders := &Node{ID: "orders", Kind: "table", Role: Operator, Inputs: in(edits, Hash), Site: "main.go:11"}
	references := &Node{ID: "sales-references", Call: "sales", Kind: "references", Role: Operator, Inputs: in(orders, Forward)}
	join := &Node{ID: "sales", Kind: "join", Role: Operator, Inputs: append(in(references, Hash), in(orders, Hash)...), Site: "main.go:12"}
	results := &Node{ID: "sales-results", Call: "sales", Kind: "results", Role: Operator, Inputs: in(join, Hash)}
	out := &Node{ID: "out", Role: Sink, Inputs: in(results, Forward), Site: "main.go:13"}
	bad := &Node{ID: "sales-results.bad-records", Call: "sales", Kind: SetAsideKind, Role: Sink, Inputs: in(results, Forward)}
	p, err := (&Graph{Job: "sales", Nodes: []*Node{db, edits, orders, references, join, results, out, bad}}).Plan(1, 0)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestWriteFollowsCalls(t *testing.T) {
	p := sales(t)
	var text, chart, doc bytes.Buffer
	for _, err := range []error{p.WriteText(&text), p.WriteMermaid(&chart), p.WriteJSON(&doc)} {
		if err != nil {
			t.Fatal(err)
		}
	}
	golden(t, "calls.txt", text.Bytes())
	golden(t, "calls.mmd", chart.Bytes())
	if n := strings.Count(doc.String(), `"call": "sales"`); n != 3 {
		t.Errorf("%d operators name the call, want 3:\n%s", n, &doc)
	}
}
