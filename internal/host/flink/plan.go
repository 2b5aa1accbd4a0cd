package flink

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/engine/graph"
)

// Plan is what the shim needs to build Flink's job graph and to start the children.
type Plan struct {
	// Protocol is the version of the frames, and Fingerprint identifies the job's plan.
	Protocol    int
	Fingerprint string
	Layout      *graph.Layout
	// Parallelism and MaxParallelism apply to the stages whose operators do not set their own
	// parallelism. 0 leaves the choice to the cluster.
	Parallelism, MaxParallelism int
	// Args precede the words "flink child" on a child's command line.
	Args []string
	// InstalledBinary is the path of the job's binary on the cluster, or "" if the jar holds it.
	InstalledBinary string
	// ChildDir is the parent of the children's private directories, or "" for the JVM's temporary
	// directory.
	ChildDir string
	// Settings are options of Flink, by key.
	Settings map[string]string
}

// parallelism returns the parallelism of a vertex and its upper limit. The limit keeps Flink from
// rescaling a vertex whose operators set their own parallelism.
func (p *Plan) parallelism(v *graph.Vertex) (parallelism, limit int) {
	if own := v.Parallelism; own > 0 {
		return own, own
	}
	return p.Parallelism, p.MaxParallelism
}

// Properties returns the plan in the format of java.util.Properties, in UTF-8.
func (p *Plan) Properties() []byte {
	var b bytes.Buffer
	escape := strings.NewReplacer(`\`, `\\`, "\n", `\n`, "\r", `\r`, "\t", `\t`, "\f", `\f`)
	set := func(value any, key string, args ...any) {
		text := escape.Replace(fmt.Sprint(value))
		if strings.HasPrefix(text, " ") { // Java skips leading spaces.
			text = `\` + text
		}
		fmt.Fprintf(&b, "%s=%s\n", fmt.Sprintf(key, args...), text)
	}
	set(p.Protocol, "protocol")
	set(p.Layout.Plan.Job, "name")
	set(p.Fingerprint, "fingerprint")
	set(len(p.Args), "args")
	for i, arg := range p.Args {
		set(arg, "arg.%d", i)
	}
	if p.InstalledBinary != "" {
		set(p.InstalledBinary, "binary")
	}
	if p.ChildDir != "" {
		set(p.ChildDir, "directory")
	}
	// To the shim, each vertex is one stage.
	set(len(p.Layout.Vertices), "stages")
	for i, v := range p.Layout.Vertices {
		parallelism, limit := p.parallelism(v)
		name, description := p.describe(v)
		set(v.ID, "stage.%d.id", i)
		set(name, "stage.%d.name", i)
		set(description, "stage.%d.description", i)
		set(parallelism, "stage.%d.parallelism", i)
		set(limit, "stage.%d.max-parallelism", i)
	}
	set(len(p.Layout.Links), "edges")
	for i, l := range p.Layout.Links {
		set(l.From, "edge.%d.from", i)
		set(l.To, "edge.%d.to", i)
	}
	for _, key := range slices.Sorted(maps.Keys(p.Settings)) {
		set(p.Settings[key], "flink.%s", key)
	}
	return b.Bytes()
}

// describe returns the texts of a vertex. The name of a shared vertex does not depend on its stages, because
// it is a part of the names of metrics.
func (p *Plan) describe(v *graph.Vertex) (name, description string) {
	if !p.Layout.Shared {
		return stageName(v.Stages[0]), stageDescription(v.Stages[0])
	}
	if len(v.Stages) == 0 {
		return v.ID, "Idle, unless the job restores tables that were stored with different max parallelisms"
	}
	var lines []string
	for _, s := range v.Stages {
		lines = append(lines, stageName(s))
	}
	return v.ID, strings.Join(lines, "\n")
}

// stageName lists the stage's operators. It leaves out those in the middle of a long chain, because
// Flink truncates names of more than 80 characters in metrics, with a warning.
func stageName(s *graph.Stage) string {
	var labels []string
	for _, n := range s.Nodes {
		labels = append(labels, n.Label())
	}
	if name := strings.Join(labels, " -> "); len(name) <= 80 || len(labels) <= 2 {
		return name
	}
	return labels[0] + " -> ... -> " + labels[len(labels)-1]
}

// stageDescription has a line for each input and each operator of the stage.
func stageDescription(s *graph.Stage) string {
	var lines []string
	for _, e := range s.Inputs {
		lines = append(lines, fmt.Sprintf("from %s (%s)", e.Producer.Label(), e.Partition))
	}
	for _, n := range s.Nodes {
		lines = append(lines, fmt.Sprintf("%s: %s at %s", n.Label(), n.Kind, n.Site))
	}
	return strings.Join(lines, "\n")
}
