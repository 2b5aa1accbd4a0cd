package parity

import (
	"bytes"
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/testutil/patterntest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

var (
	seed  = flag.Uint64("seed", 1, "seed of the cases")
	scale = flag.Float64("scale", 1, "factor for the number of cases")
)

type event = patterntest.Event

// action is a record of an input, or a watermark if Record is nil. Times are in milliseconds.
type action struct {
	Input  int
	Time   int64
	Record *event `json:",omitempty"`
}

func (a action) String() string {
	if a.Record == nil {
		return fmt.Sprintf("input %d: watermark %d", a.Input, a.Time)
	}
	return fmt.Sprintf("input %d: at %d %+v", a.Input, a.Time, *a.Record)
}

// output is a record that an operator has emitted during the action with the index Action.
type output struct {
	Action  int
	Channel string
	Time    int64
	Text    string
}

// testCase is sent to Flink as JSON.
type testCase struct {
	Operator string
	Spec     any
	Actions  []action
	// EachMillisecond makes Flink reach each watermark in steps of a millisecond.
	EachMillisecond bool
	// TimersUntil makes Flink check the time limits of a pattern at each millisecond up to this time. Flink sets no
	// timer for the limit of a step, and would notice it only with the next record of the key.
	TimersUntil int64
	// compare runs the case in Weir, and returns the outputs of both engines that must be equal.
	compare func(t *testing.T, flink []output) (ofWeir, ofFlink []output)
}

// suite generates the cases of one operator.
type suite struct {
	name     string
	cases    int
	generate func(r *rand.Rand, i int) testCase
	// channels lists the outputs that the cases must reach.
	channels []string
}

var suites = []suite{
	{"patterns", 2000, patternCase, []string{"main", "late", "timed out"}},
	{"excluded patterns", len(defects), defectCase, nil},
	{"sessions", 1000, sessionCase, []string{"main", "late"}},
	{"excluded sessions", 1, lostRecordsCase, nil},
	{"touching sessions", 1, touchingSessionsCase, nil},
	{"interval join", 1000, intervalJoinCase, []string{"main", "late", "late second"}},
	{"greedy steps with until", 200, untilCase, []string{"main", "timed out"}},
}

func TestSameOutputAsFlink(t *testing.T) {
	if os.Getenv("WEIR_FLINK_PARITY") == "" {
		t.Skip("set WEIR_FLINK_PARITY=1 to compare with Apache Flink; this needs Java 17 and Maven")
	}
	var cases []testCase
	var ends []int
	for i, s := range suites {
		r := rand.New(rand.NewPCG(*seed, uint64(i)))
		for n := range int(float64(s.cases) * *scale) {
			cases = append(cases, s.generate(r, n))
		}
		ends = append(ends, len(cases))
	}
	results, start := runFlink(t, cases), 0
	for i, s := range suites {
		t.Run(s.name, func(t *testing.T) { s.check(t, cases[start:ends[i]], results[start:ends[i]]) })
		start = ends[i]
	}
}

// check compares the cases of a suite, and stops after a few that differ.
func (s suite) check(t *testing.T, cases []testCase, results []flinkResult) {
	equal, failures := map[string]int{}, 0
	for i, c := range cases {
		ok := t.Run(strconv.Itoa(i), func(t *testing.T) {
			if results[i].Error != "" {
				t.Fatalf("Flink failed: %s\n%s", results[i].Error, c.describe())
			}
			weir, flink := c.compare(t, results[i].Outputs)
			if onlyWeir, onlyFlink := without(weir, flink), without(flink, weir); len(onlyWeir)+len(onlyFlink) > 0 {
				t.Fatalf("only Weir: %v\nonly Flink: %v\n%s", onlyWeir, onlyFlink, c.describe())
			}
			for _, o := range weir {
				equal[o.Channel]++
			}
		})
		if !ok {
			failures++
			if failures == 10 {
				return
			}
		}
	}
	t.Logf("%d cases, equal records by output: %v", len(cases), equal)
	for _, channel := range s.channels {
		if equal[channel] == 0 {
			t.Errorf("no record of the output %q was compared", channel)
		}
	}
}

func (c testCase) describe() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s %+v\n", c.Operator, c.Spec)
	for i, a := range c.Actions {
		fmt.Fprintf(&b, "%d: %v\n", i, a)
	}
	return b.String()
}

// without returns the multiset a minus b, sorted.
func without(a, b []output) (rest []output) {
	counts := map[output]int{}
	for _, o := range b {
		counts[o]++
	}
	for _, o := range a {
		counts[o]--
		if counts[o] < 0 {
			rest = append(rest, o)
		}
	}
	slices.SortFunc(rest, func(a, b output) int {
		return cmp.Or(cmp.Compare(a.Action, b.Action), cmp.Compare(a.Time, b.Time), cmp.Compare(a.Text, b.Text))
	})
	return rest
}

type flinkResult struct {
	Outputs []output
	Error   string
}

// runFlink runs all cases in one JVM.
func runFlink(t *testing.T, cases []testCase) []flinkResult {
	var lines bytes.Buffer
	for _, c := range cases {
		if err := json.NewEncoder(&lines).Encode(c); err != nil {
			t.Fatal(err)
		}
	}
	dir := t.TempDir()
	in, out := filepath.Join(dir, "cases"), filepath.Join(dir, "results")
	if err := os.WriteFile(in, lines.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
	if log, err := exec.CommandContext(t.Context(), "../flink/run.sh", "parity", in, out).CombinedOutput(); err != nil {
		t.Fatalf("run Flink: %v\n%s", err, log)
	}
	data, err := os.ReadFile(out)
	if err != nil {
		t.Fatal(err)
	}
	results, d := make([]flinkResult, len(cases)), json.NewDecoder(bytes.NewReader(data))
	for i := range results {
		if err := d.Decode(&results[i]); err != nil {
			t.Fatalf("result %d of Flink: %v", i, err)
		}
	}
	return results
}

// randomActions returns n records, with disorder, equal times and late records, between watermarks
// that rise in each input. The last watermarks are after all timers. A record's id is its position
// among the records. All times are positive.
func randomActions(r *rand.Rand, n, keys, inputs, maxStep int) (actions []action) {
	now, watermarks := int64(20), make([]int64, inputs)
	for id := range n {
		now += r.Int64N(int64(maxStep) + 1)
		at := now
		if r.IntN(3) == 0 {
			at -= r.Int64N(12)
		}
		e := &event{Key: r.IntN(keys), ID: id, Kind: r.IntN(patterntest.Kinds), Value: r.IntN(8)}
		actions = append(actions, action{r.IntN(inputs), at, e})
		for i := range inputs {
			if wm := now - r.Int64N(8); r.IntN(3) == 0 && wm > watermarks[i] {
				watermarks[i] = wm
				actions = append(actions, action{Input: i, Time: wm})
			}
		}
	}
	for i := range inputs {
		actions = append(actions, action{Input: i, Time: now + 50})
	}
	return actions
}

var lateTag = stream.NewTag[event]("late")

// take appends what an action has emitted to a channel.
func take[T any](to []output, action int, channel string, from *streamtest.Output[T], text func(T) string) []output {
	for _, r := range from.TakeRecords() {
		to = append(to, output{action, channel, r.Time.UnixMilli(), text(r.Value)})
	}
	return to
}

func itself(s string) string { return s }
func idOf(e event) string    { return strconv.Itoa(e.ID) }
func keyOf(e event) int      { return e.Key }

func millis(n int64) time.Duration { return time.Duration(n) * time.Millisecond }

// apply performs an action on a harness with one input.
func apply(h *streamtest.Harness[event, string], a action) {
	if a.Record == nil {
		h.Watermark(time.UnixMilli(a.Time))
	} else {
		h.PushAt(time.UnixMilli(a.Time), *a.Record)
	}
}
