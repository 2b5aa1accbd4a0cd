package runner

import (
	"flag"
	"testing"

	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
)

// The processes of a cluster have different command lines, and a job can move between the hosts.
func TestTablesHaveTheSameRevisionOnFlink(t *testing.T) {
	build := func(j *stream.Job) {
		numbers := table.Latest(stream.KeyBy(stream.FromSlice(j, "in", []int{1}), func(n int) int { return n }), "numbers")
		table.Serve(numbers, "view", table.NewView[int, int]())
	}
	maker, made := fake(finish)
	h := newHarness(build, maker, Flags(func(fs *flag.FlagSet) { fs.Func("min", "", func(string) error { return nil }) }))
	if code := h.run([]string{"run", "--min", "5"}); code != exitDone {
		t.Fatalf("exit code %d: %s", code, &h.err)
	}
	last := len(made().graph.Nodes) - 1
	local := made().graph.Nodes[last].Revision
	onFlink := func(value string) string {
		j, err := h.prepareChild(&shippedJob{Flags: []ownFlag{{"min", value}}})
		expect.NoError(t, err)
		return j.graph.Nodes[last].Revision
	}
	if same, other := onFlink("5"), onFlink("6"); same != local || other == local {
		t.Errorf("the revision is %q, and on Flink %q with the same flag and %q with another", local, same, other)
	}
	h.leadingArgs = []string{"--region=east"}
	if onFlink("5") == local {
		t.Error("the revision ignores the arguments before the command")
	}
}
