package reprocess

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/eventtime/windowkind"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/window"
)

// chain returns a source, an operator with the given windows or none, and a sink.
func chain(w *graph.Windows) *graph.Graph {
	in := &graph.Node{ID: "in", Role: graph.Source, EventTime: graph.MakesWatermarks}
	op := &graph.Node{ID: "op", Role: graph.Operator, Windows: w, Inputs: []graph.Edge{{From: in}}}
	if w != nil {
		op.EventTime = graph.UsesEventTime
	}
	return &graph.Graph{Nodes: []*graph.Node{in, op, {ID: "out", Kind: "sink", Role: graph.Sink, Inputs: []graph.Edge{{From: op}}}}}
}

// stored returns the metadata of a chain from the JSON of its subtasks.
func stored(t *testing.T, op, sink string) (m *snapshot.Metadata) {
	const format = `{"triggered": 7500, "operators": [{"id": "op", "subtasks": [%s]}, {"id": "out", "kind": "sink", "subtasks": [%s]}]}`
	if err := json.Unmarshal(fmt.Appendf(nil, format, op, sink), &m); err != nil {
		t.Fatal(err)
	}
	return m
}

func TestMeasure(t *testing.T) {
	const (
		ahead = `{"published": {"newest": 1999, "watermark": 2500}}`
		idle  = `{"published": {"newest": 999, "watermark": 1500, "idle": true}}`
		exact = "published up to 1970-01-01T00:00:02Z"
	)
	seconds := &graph.Windows{Assigner: windowkind.Assigner(window.Tumbling(time.Second))}
	for name, tc := range map[string]struct {
		windows        *graph.Windows
		op, sink, want string
	}{
		"watermarks in one window":     {seconds, `{"watermark": 2500}, {"watermark": 1999}`, ahead, exact},
		"sink ahead of idle windows":   {seconds, `{"watermark": 2500}, {"watermark": 1998}`, ahead, "only at the watermark 1970-01-01T00:00:01.998Z"},
		"windows without a watermark":  {seconds, `{"watermark": 2500}, {}`, ahead, "has no watermark"},
		"barrier between timers":       {seconds, `{"watermark": 2500, "interrupted": true}`, `{"published": {"newest": 1999, "watermark": 1500}}`, "only at the watermark"},
		"idle subtask after windows":   {seconds, ``, ahead + "," + idle, "only at the watermark"},
		"idle subtask without windows": {nil, ``, ahead + "," + idle, exact},
		"all subtasks idle":            {nil, ``, `{"published": {"newest": 1999, "watermark": 1500, "idle": true}}`, "only at the watermark"},
		"late results":                 {nil, ``, `{"published": {"newest": 1999, "watermark": 2500, "lag": 600}}`, "up to 600ms behind"},
		"ended input":                  {seconds, ``, `{"published": {"newest": 1999, "watermark": 9223372036854775807}}`, "has ended"},
		"no timestamps":                {nil, ``, `{"published": {"untimed": true}}`, "without event time"},
	} {
		if h := Measure(chain(tc.windows), stored(t, tc.op, tc.sink)); h.Exact != (tc.want == exact) || !strings.Contains(h.Message, tc.want) {
			t.Errorf("%s: got %+v, want %q", name, h, tc.want)
		}
	}
}

func TestOnlyAJobWithEventTimeHearsOfPublishFrom(t *testing.T) {
	for _, newest := range []int64{none, 1999} {
		sink := fmt.Sprintf(`{"published": {"newest": %d, "watermark": %d}}`, newest, int64(none))
		for source, want := range map[graph.EventTime]bool{graph.MakesWatermarks: true, graph.HoldsForever: false} {
			g := chain(nil)
			g.Nodes[0].EventTime = source
			if h := Measure(g, stored(t, ``, sink)); strings.Contains(h.Message, "--publish-from") != want {
				t.Errorf("%s, with event time %t: got %q", sink, want, h.Message)
			}
		}
	}
}

func TestStartAtWarnsAboutStateWithoutKeys(t *testing.T) {
	g, log := chain(nil), new(strings.Builder)
	g.Nodes[1].Stateful, g.Reprocess.StartAt = true, new(int64(1000))
	if _, err := Resolve(g, snapshot.Reprocess{}, false, slog.New(slog.NewTextHandler(log, nil))); err != nil || !strings.Contains(log.String(), "operators=[op]") {
		t.Errorf("got %v and the log %s", err, log)
	}
}

func TestStartAtNeedsPublishFromForCustomWindows(t *testing.T) {
	hours := windowkind.NewFunction(func(_ int, at time.Time) (start, end time.Time) { return at, at.Add(time.Hour) })
	g, log := chain(nil), slog.New(slog.DiscardHandler)
	g.Nodes[1].Windows = &graph.Windows{Assigner: windowkind.NewCustom(hours, nil)}
	g.Reprocess.StartAt = new(int64(1000))
	if _, err := Resolve(g, snapshot.Reprocess{}, false, log); err == nil || !strings.Contains(err.Error(), "also pass --publish-from") {
		t.Errorf("got the error %v", err)
	}
	g.Reprocess.PublishFrom = new(int64(3_601_000))
	if r, err := Resolve(g, snapshot.Reprocess{}, false, log); err != nil || *r.PublishFrom != 3_601_000 {
		t.Errorf("got %+v, %v", r, err)
	}
}

func TestOnlyADefaultPublishFromFollowsAnotherStartAt(t *testing.T) {
	for want, given := range map[int64]*int64{500: nil, 1000: new(int64(1000))} {
		g, log := chain(nil), slog.New(slog.DiscardHandler)
		g.Reprocess = snapshot.Reprocess{StartAt: new(int64(1000)), PublishFrom: given}
		r, err := Resolve(g, snapshot.Reprocess{}, false, log)
		if err != nil {
			t.Fatal(err)
		}
		g.Reprocess = snapshot.Reprocess{StartAt: new(int64(500))}
		if r, err = Resolve(g, r, false, log); err != nil || *r.PublishFrom != want {
			t.Errorf("got %d, %v; want %d", *r.PublishFrom, err, want)
		}
	}
}
