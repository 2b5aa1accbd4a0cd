//go:build long

package randomjobs

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testutil/expect"
)

// features returns the names of what a plan has.
func (p *plan) features() (names []string) {
	for _, n := range p.nodes {
		names = append(names, n.kind)
	}
	for _, s := range p.sources {
		names = append(names, s.options...)
	}
	for _, s := range p.steps {
		names = append(names, s.name, s.settings.backend)
		names = append(names, fmt.Sprint("-p ", s.settings.parallelism), fmt.Sprint("incremental ", s.settings.incremental))
	}
	if p.last != nil {
		names = append(names, "a start before the end")
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// In the seeds of the full tier, any two features meet in a job, and each kind of operator reads each kind of node.
func TestAThousandSeedsLeaveOutNoCombination(t *testing.T) {
	operators := mapped(operatorKinds, func(k operatorKind) string { return k.name })
	nodes := append(mapped(sourceKinds, func(k sourceKind) string { return k.name }), operators...)
	all := append(mapped(stepKinds, func(k stepKind) string { return k.name }), nodes...)
	together, chained := map[[2]string]bool{}, map[[2]string]bool{}
	for seed := range uint64(1000) {
		p := newPlan(seed)
		features := p.features()
		all = append(all, features...)
		for _, a := range features {
			for _, b := range features {
				together[[2]string{a, b}] = true
			}
		}
		for _, n := range p.nodes {
			for _, from := range n.inputs {
				chained[[2]string{p.nodes[from].kind, n.kind}] = true
			}
		}
	}
	slices.Sort(all)
	all = slices.Compact(all)
	for _, a := range all {
		for _, b := range all {
			if a <= b && !together[[2]string{a, b}] {
				t.Errorf("no job has both %q and %q", a, b)
			}
			if slices.Contains(nodes, a) && slices.Contains(operators, b) && !chained[[2]string{a, b}] {
				t.Errorf("in no job does %q read %q", b, a)
			}
		}
	}
}

func TestEachOperatorOfStreamTakesPart(t *testing.T) {
	read := func(pattern string) (text string) {
		paths, err := filepath.Glob(pattern)
		expect.NoError(t, err)
		for _, path := range paths {
			data, err := os.ReadFile(path)
			expect.NoError(t, err)
			text += string(data)
		}
		return text
	}
	returnsStream := regexp.MustCompile(`(?m)^func ([A-Z]\w*)\[[^{]*\) Stream\[\w+\] {`)
	functions := returnsStream.FindAllStringSubmatch(read("../../../stream/*.go"), -1)
	if len(functions) < 40 {
		t.Fatalf("found only %d functions that return a stream", len(functions))
	}
	own := read("*_test.go")
	for _, f := range functions {
		if !strings.Contains(own, "stream."+f[1]+"(") {
			t.Errorf("no random job calls stream.%s; add it to operatorKinds", f[1])
		}
	}
}
