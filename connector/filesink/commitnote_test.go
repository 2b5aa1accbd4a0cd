package filesink

import (
	"slices"
	"testing"

	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/internal/contract/prior"
)

func TestStoredCommitNote(t *testing.T) {
	want := []prior.Commit{{Lineage: "7291f27a9a8b9bb4", Checkpoint: 17}}
	find := func(job string, lineages ...string) []prior.Commit {
		c := must(New[string](Local("testdata/commits"), Lines()).NewCommitter(&connectortest.Context{JobName: job, OperatorID: "out"}))
		defer c.Close()
		return must(prior.Find(t.Context(), c, prior.Query{Lineages: lineages})).Commits
	}
	if got := find("large_orders"); !slices.Equal(got, want) {
		t.Errorf("the job finds %v, want %v", got, want)
	}
	if got := find("renamed", want[0].Lineage); !slices.Equal(got, want) {
		t.Errorf("the renamed job finds %v, want %v", got, want)
	}
	if got := find("other"); len(got) > 0 {
		t.Errorf("another job finds %v", got)
	}
}

func FuzzCommitNote(f *testing.F) {
	f.Add("_orders.7291f27a9a8b9bb4.17.weir-commit")
	f.Add("_a.b.+1.weir-commit")
	f.Fuzz(func(t *testing.T, name string) {
		if note, ok := parseCommitNote(name); ok && note.name() != name {
			t.Fatalf("%q gives the note %q", name, note.name())
		}
	})
}
