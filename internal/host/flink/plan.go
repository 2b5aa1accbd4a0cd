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
	Graph       *graph.Plan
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

// Slots returns the number of slots that the job needs at least. Its stages share slots.
func (p *Plan) Slots() int {
	slots := 1
	for _, s := range p.Graph.Stages {
		parallelism, _ := p.parallelism(s)
		slots = max(slots, parallelism)
	}
	return slots
}

// parallelism returns the parallelism of a stage and its upper limit. The limit keeps Flink from
// rescaling a stage whose operators set their own parallelism.
func (p *Plan) parallelism(s *graph.Stage) (parallelism, limit int) {
	if own := s.Head().Parallelism; own > 0 {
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
	set(p.Graph.Job, "name")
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
	set(len(p.Graph.Stages), "stages")
	var edges []graph.CrossEdge
	for i, s := range p.Graph.Stages {
		parallelism, limit := p.parallelism(s)
		set(s.ID, "stage.%d.id", i)
		set(stageName(s), "stage.%d.name", i)
		set(stageDescription(s), "stage.%d.description", i)
		set(parallelism, "stage.%d.parallelism", i)
		set(limit, "stage.%d.max-parallelism", i)
		edges = append(edges, s.Inputs...)
	}
	set(len(edges), "edges")
	for i, e := range edges {
		set(slices.Index(p.Graph.Stages, e.From), "edge.%d.from", i)
		set(slices.Index(p.Graph.Stages, e.To), "edge.%d.to", i)
	}
	for _, key := range slices.Sorted(maps.Keys(p.Settings)) {
		set(p.Settings[key], "flink.%s", key)
	}
	return b.Bytes()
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
