package graph

import (
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/window"
)

func TestWarningsOfResultsThatAreNotReplaced(t *testing.T) {
	deleting := Windows{KeepsLatest: true, Deletes: true}
	for name, c := range map[string]struct {
		from, to  Windows
		tag, want string
	}{
		"side output":        {from: Windows{Retracts: true}, tag: "previews", want: "pass stream.LatestBy"},
		"late records":       {from: Windows{LateTags: [2]string{"late"}}, tag: "late"},
		"bad records":        {tag: "bad"},
		"emptied window":     {from: deleting, to: Windows{KeepsLatest: true}, want: "all deleted"},
		"emptied, retracted": {from: Windows{Deletes: true, Retracts: true}, to: deleting},
	} {
		c.from.Refires = true
		c.from.Assigner = window.Tumbling(time.Minute)
		c.to.Assigner = c.from.Assigner
		from := &Node{ID: "first", Windows: &c.from}
		from.Failures.Outputs = map[string]any{"bad": nil}
		to := &Node{ID: "second", Kind: "aggregate", Windows: &c.to, Inputs: []Edge{{From: from, Tag: c.tag}}}
		g := Graph{Nodes: []*Node{from, to}}
		got := strings.Join(g.refiringWarnings(), "\n")
		if !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
