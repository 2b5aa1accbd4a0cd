package sampling

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/google/pprof/profile"

	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/engine/stage"
)

func TestShortName(t *testing.T) {
	for name, want := range map[string]string{
		"runtime.mallocgc":                                 "runtime.mallocgc",
		"encoding/json.(*decodeState).object":              "json.(*decodeState).object",
		"github.com/cockroachdb/pebble/v2.(*DB).Get.func1": "pebble.(*DB).Get.func1",
		"example.com/a/v2/b.F":                             "b.F",
		"gopkg.in/yaml%2ev3.Unmarshal":                     "yaml.v3.Unmarshal",
		"example.com/a.(*op[go.shape.struct { A []example.com/b.T },go.shape.int]).Receive.F[go.shape.int].func2": "a.(*op).Receive.F.func2",
		strings.Repeat("é", 200): strings.Repeat("é", maxName-1) + "…",
	} {
		if got := shortName(name); got != want {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
	}
}

// addSample adds a sample whose functions, the outermost first, are inlined into one location.
func addSample(p *profile.Profile, operator string, millis int64, stack ...string) {
	location := &profile.Location{}
	for _, name := range slices.Backward(stack) {
		f := &profile.Function{Name: name}
		p.Function, location.Line = append(p.Function, f), append(location.Line, profile.Line{Function: f})
	}
	s := &profile.Sample{Value: []int64{1, millis * 1e6}, Location: []*profile.Location{location}}
	if operator != "" {
		s.Label = map[string][]string{stage.OperatorLabel: {operator}}
	}
	p.Sample = append(p.Sample, s)
}

func TestFlameGraphs(t *testing.T) {
	const task, edge = "x/stage.(*Task).Run", "x/stage.(*connection[go.shape.int]).Receive"
	p := &profile.Profile{}
	addSample(p, "in", 10, task, "poll")
	addSample(p, "map", 10, task, "poll", edge, "receive", "cheap")
	addSample(p, "map", 30, task, "poll", edge, "receive", "costly")
	addSample(p, "map", 10, task, "poll", edge)
	addSample(p, "", 20, "collect")
	addSample(p, "of another job", 10, task, "poll")
	want := "{0 [{map {map 50 [{receive 40 [{costly 30 []} {cheap 10 []}]} {stage.(*connection).Receive 10 []}]}} {in {in 10 [{poll 10 []}]}}] " +
		"{other 30 [{collect 20 []} {stage.(*Task).Run 10 [{poll 10 []}]}]}}"
	if got := fmt.Sprint(flameGraphs(p, []string{"in", "map", "out"})); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestFlameGraphsAreBounded(t *testing.T) {
	p := &profile.Profile{}
	addSample(p, "", 1_000_000, slices.Repeat([]string{"recurse"}, 500)...)
	for i := range 2 * maxFrames {
		addSample(p, "", int64(i+1), strconv.Itoa(i))
	}
	var frames, depth int
	var visit func(f rest.Frame, level int)
	visit = func(f rest.Frame, level int) {
		depth = max(depth, level)
		for _, child := range f.Children {
			frames++
			visit(child, level+1)
		}
	}
	root := flameGraphs(p, nil).Other
	visit(root, 0)
	if frames != maxFrames || depth != maxStack || root.Value != 1_000_000+maxFrames*(2*maxFrames+1) {
		t.Errorf("%d frames, depth %d, %d ms", frames, depth, root.Value)
	}
}
