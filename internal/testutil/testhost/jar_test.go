package testhost

import (
	"reflect"
	"testing"
)

const planText = `fingerprint=abc
args=1
arg.0=\ a\\n\nb=c
stages=2
stage.0.parallelism=0
stage.1.parallelism=3
edges=1
edge.0.from=0
edge.0.to=1
`

func TestParsePlan(t *testing.T) {
	want := jarPlan{Plan: Plan{"abc", []int{1, 3}, []Edge{{0, 1}}}, args: []string{" a\\n\nb=c"}}
	if got, err := parsePlan(planText); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v, want %+v", got, err, want)
	}
}

func FuzzParsePlan(f *testing.F) {
	f.Add(planText)
	f.Fuzz(func(t *testing.T, text string) {
		p, err := parsePlan(text)
		for _, e := range p.Edges {
			if err == nil && max(e.From, e.To) >= len(p.Parallelism) {
				t.Errorf("the edge %v has no stage", e)
			}
		}
	})
}
