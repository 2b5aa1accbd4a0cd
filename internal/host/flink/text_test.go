package flink

import (
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/engine/graph"
)

var traces = map[string]string{
	"no trace": "no trace",
	"org.apache.flink.runtime.JobException: Recovery is suppressed\n\tat a.B.c(B.java:1)\n" +
		"Caused by: org.apache.flink.util.SerializedThrowable: io.weirstream.flink.WeirFailure: main.go: panic\n\t/src/main.go:7\n\tat a.B.c(B.java:1)\n" +
		"Caused by: java.io.IOException: Broken pipe\n\t... 3 more\n": "main.go: panic\n\t/src/main.go:7",
	"a.Outer: x\n\tat a.B.c(B.java:1)\n\tSuppressed: a.Other: y\n\tCaused by: a.Hidden: z\nCaused by: java.io.IOException: reset\n\t... 3 more": "IOException: reset",
	"java.lang.NullPointerException\n\tat a.B.c(B.java:1)": "NullPointerException",
}

func TestRootCause(t *testing.T) {
	for trace, want := range traces {
		if got := RootCause(trace); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func FuzzRootCause(f *testing.F) {
	for trace := range traces {
		f.Add(trace)
	}
	f.Fuzz(func(t *testing.T, trace string) {
		if got := RootCause(trace); strings.Contains(got, "\n\tat ") || len(got) > len(trace) {
			t.Errorf("got %q", got)
		}
	})
}

func TestSavepointPaths(t *testing.T) {
	const name = "savepoint-0a1b2c-0123456789ab"
	for location, want := range map[string]string{
		"file:/data/" + name:             "/data/" + name + "-weir",
		"file:///data/" + name + "/":     "/data/" + name + "-weir",
		"/data/" + name + "/_metadata":   "/data/" + name + "-weir",
		"s3://b/" + name + "?region=one": "s3://b/" + name + "-weir?region=one",
	} {
		if got := WeirSavepoint(location); got != want || !IsSavepoint(location) || IsSavepoint(want) {
			t.Errorf("%s: got %s, want %s; IsSavepoint: %v and %v", location, got, want, IsSavepoint(location), IsSavepoint(want))
		}
	}
}

func TestProperties(t *testing.T) {
	source := &graph.Node{ID: "in", Kind: "source", Site: "a.go:1", Parallelism: 1}
	sink := &graph.Node{ID: "out", Kind: "sink", Site: "a.go:2", Inputs: []graph.Edge{{From: source, Partition: graph.Hash}}}
	plan, err := (&graph.Graph{Job: "größe", Nodes: []*graph.Node{source, sink}}).Plan(2, 0)
	if err != nil {
		t.Fatal(err)
	}
	p := Plan{Protocol: 1, Fingerprint: "f", Layout: graph.SeparateLayout(plan), MaxParallelism: 64, Args: []string{" a\\b\n"}, ChildDir: "/run", Settings: map[string]string{"b": "2", "a": "1"}}
	const want = `protocol=1
name=größe
fingerprint=f
args=1
arg.0=\ a\\b\n
directory=/run
stages=2
stage.0.id=in
stage.0.name=in
stage.0.description=in: source at a.go:1
stage.0.parallelism=1
stage.0.max-parallelism=1
stage.1.id=out
stage.1.name=out
stage.1.description=from in (hash)\nout: sink at a.go:2
stage.1.parallelism=0
stage.1.max-parallelism=64
edges=1
edge.0.from=0
edge.0.to=1
flink.a=1
flink.b=2
`
	if got := string(p.Properties()); got != want {
		t.Errorf("got:\n%s", got)
	}
}
