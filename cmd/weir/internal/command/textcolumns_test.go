package command

import (
	"encoding/binary"
	"errors"
	"math/big"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/state/accschema"
	"github.com/weirstream/weir/savepoint"
)

// operatorSnapshots holds the checked-in snapshots of the built-in operators.
var operatorSnapshots = map[string]string{
	"windows":    "../../../../internal/operator/windows/testdata/golden/windows1",
	"joins":      "../../../../internal/operator/join/testdata/golden/joins1",
	"patterns":   "../../../../internal/operator/patterns/testdata/golden/v1",
	"aggregates": "../../../../internal/tests/operators/testdata/aggregates/batch1",
	"async":      "../../../../internal/operator/async/testdata/queue1",
	"encoded":    "../../../../internal/tests/stored/testdata/evolution/encoded1",
	"parts":      "../../../../internal/tests/stored/testdata/evolution/encoded-parts1",
}

func TestInspectExplainsBuiltInOperators(t *testing.T) {
	for _, c := range []struct{ snapshot, state, output, want string }{
		{"windows", "", "text", "id-set in session(5ms)"},
		{"windows", "", "text", "struct{Start int64; End int64} to bytes"},
		{"windows", "sessions/windows", "text", "key start end value k 1970-01-01T00:00:00Z 1970-01-01T00:00:00.005Z"},
		{"windows", "sessions/windows", "json", `"map_key":{"Start":0,"End":5}`},
		{"windows", "count/windows", "text", `{"Start":0,"End":2}`},
		{"windows", "count/latest", "text", "k 1970-01-01T00:00:00.008Z"},
		{"windows", "triggered/triggers", "text", `00:00:00.02Z {"EventTimer":"none"`},
		{"joins", "", "text", "left interval join [-1ms, 0s]"},
		{"joins", "interval/first", "text", `{"Time":"1970-01-01T00:00:00.012Z","Seq":0,"Matched":true} {"Key":1,"Name":"a12","At":12}`},
		{"joins", "latest/waiting", "text", `"EventTime":"1970-01-01T00:00:00.012Z"`},
		{"joins", "temporal/versions", "text", `{"Time":"1970-01-01T00:00:00.001Z"`},
		{"patterns", "", "text", "{First, Last, Waiting, Count, Step, Adjacent, Ended}"},
		{"patterns", "match/partial matches", "text", `{"First":{"Time":"1970-01-01T00:00:00.001Z"`},
		{"patterns", "match/waiting records", "text", `{"Time":"1970-01-01T00:00:00.004Z"`},
		{"patterns", "match/matched until", "text", "7 1970-01-01T00:00:00.003Z"},
		{"async", "lookup/event-times", "text", "0 0 1970-01-01T00:00:00"},
		{"aggregates", "in-event-time/passed", "text", "key time a 1970-01-01T00:00:00.3Z"},
		{"aggregates", "in-event-time/passed", "csv", "key,map_key,value a,0,300"},
		{"aggregates", "summary/accumulator", "text", `{"Best":[{"score":7,"record":"02610e0279c801"}],"Count":2,"Mean":{"Sum":12,"N":2,"NaN":0}}`},
	} {
		r := weir(t, "", "inspect", operatorSnapshots[c.snapshot], "--state="+c.state, "--output", c.output)
		if !strings.Contains(strings.Join(strings.Fields(r.out), " "), c.want) {
			t.Errorf("%s %s as %s lacks %s:\n%s%s", c.snapshot, c.state, c.output, c.want, r.out, r.err)
		}
	}
}

func TestTypesOfBuiltInOperatorsFitTheTable(t *testing.T) {
	for _, path := range operatorSnapshots {
		_, states, _ := strings.Cut(weir(t, "", "inspect", path).out, "States\n")
		if head, _, _ := strings.Cut(states, "\n"); head == "" || utf8.RuneCountInString(head) > 140 {
			t.Errorf("%s: the header is %q", path, head)
		}
	}
}

func TestTypeOfAQuantileNamesTheAccuracy(t *testing.T) {
	s := savepoint.State{Kind: savepoint.Slices, Format: codec.Format{Schema: "bytes"}, Detail: "quantile(0.01) in tumbling(1s)"}
	if got, _ := typeText(s); got != "bytes, quantile(accuracy 0.01) in tumbling(1s)" {
		t.Errorf("the type is %q", got)
	}
}

func TestRankingInAWindowIsDecoded(t *testing.T) {
	top := agg.Top(2, func(s string) float64 { return float64(len(s)) - 2.5 })
	var acc []byte
	for _, s := range []string{"ab", "abcd", "a"} {
		if err := top.Add(&acc, s); err != nil {
			t.Fatal(err)
		}
	}
	for _, kind := range []string{savepoint.Slices, savepoint.Map} {
		st := savepoint.State{Name: "windows", Kind: kind, Detail: top.Kind() + " in tumbling(1s)"}
		columns := textColumnsOf(&savepoint.Operator{Kind: "aggregate", States: []savepoint.State{st}}, &st)
		got := cell(columns[len(columns)-1].value(savepoint.Entry{Value: acc}))
		if want := `[{"score":1.5,"record":"abcd"},{"score":-0.5,"record":"ab"}]`; got != want {
			t.Errorf("%s: got %s, want %s", kind, got, want)
		}
	}
	size := binary.LittleEndian.AppendUint32(nil, uint32(len(acc)))
	fields := slices.Concat(size, size, acc, make([]byte, 8))
	for kind, whole := range map[string][]byte{top.Kind(): acc, "fields(A: " + top.Kind() + ", B: count int64)": fields} {
		for n := range len(whole) + 1 {
			if _, raw := readAccumulator(kind, accschema.Schema{}, whole[:n]).([]byte); raw != (n < len(whole)) {
				t.Errorf("%s, %d of %d bytes: shown unchanged is %v", kind, n, len(whole), raw)
			}
		}
	}
}

func TestSketchesAreShownAsEstimates(t *testing.T) {
	self := func(v int) int { return v }
	const quantiles = `{"min":0,"p50":5,"p90":9,"p99":9.9,"max":10}`
	for want, a := range map[string]interface {
		Add(*[]byte, int) error
		Kind() string
	}{
		quantiles:         agg.QuantileOf(0.3, self, agg.Accuracy(0.02)),
		`{"distinct":11}`: agg.Distinct(self),
		`{"First":` + quantiles + `,"Second":11}`: agg.Pair(agg.QuantileOf(0.3, self), agg.Count[int]()),
		`{"First":11,"Second":` + quantiles + `}`: agg.Pair(agg.Count[int](), agg.QuantileOf(0.3, self)),
	} {
		var acc []byte
		for v := range 11 {
			if err := a.Add(&acc, v); err != nil {
				t.Fatal(err)
			}
		}
		if got := cell(readAccumulator(a.Kind(), accschema.Schema{}, acc)); got != want {
			t.Errorf("%s: got %s, want %s", a.Kind(), got, want)
		}
	}
}

func TestInspectDecodesReducedValues(t *testing.T) {
	type totals struct {
		Small int64
		Both  agg.Both[int64, *big.Rat]
	}
	small := agg.ReduceOf(func(n int64) int64 { return n }, func(a, b int64) int64 { return a + b })
	thirds := agg.ReduceOf(func(n int64) *big.Rat { return big.NewRat(n, 3) }, func(a, b *big.Rat) *big.Rat { return a.Add(a, b) })
	a := agg.Fields(
		agg.Into(func(r *totals) *int64 { return &r.Small }, small),
		agg.Into(func(r *totals) *agg.Both[int64, *big.Rat] { return &r.Both }, agg.Pair(small, thirds)))
	var acc []byte
	if err := errors.Join(a.Add(&acc, 1), a.Add(&acc, 4)); err != nil {
		t.Fatal(err)
	}
	const want = `{"Both":{"First":{"Value":5,"Seen":true},"Second":{"Value":"5/3","Seen":true}},"Small":{"Value":5,"Seen":true}}`
	if got := cell(readAccumulator(a.Kind(), accschema.Of(a), acc)); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestInspectDecodesAccumulatorsWithPointers(t *testing.T) {
	const value = `{"Unit":"EUR","Limits":{"day":9},"Rate":7,"Cents":5000}`
	for _, state := range []string{"slices/windows", "sessions/windows", "running/accumulator"} {
		weir(t, "", "inspect", operatorSnapshots["encoded"], "--state", state).want(t, exitDone, value)
		weir(t, "", "inspect", operatorSnapshots["encoded"], "--state", state, "--output", "json").want(t, exitDone, value)
		weir(t, "", "inspect", operatorSnapshots["parts"], "--state", state).want(t, exitDone, `{"Alone":`+value+`,"Both":{"First":`+value)
	}
	weir(t, "", "inspect", operatorSnapshots["encoded"]).want(t, exitDone, "Unit")
}

func TestInspectShowsAKeyInAllOperators(t *testing.T) {
	windows := operatorSnapshots["windows"]
	weir(t, "", "inspect", windows, "--key", "k").want(t, exitDone, "sessions/windows\n", "\ncount/latest\n", "\ntriggered/triggers\n", "00:00:00.005Z")
	weir(t, "", "inspect", windows, "--key", "k", "--output", "json").want(t, exitDone, `{"state":"count/latest","key":"k","value":8}`)
	r := weir(t, "", "inspect", windows, "--key", "other")
	r.want(t, exitDone, "No operator has state for the key other")
	if r.out != "" {
		t.Errorf("an unknown key shows %s", r.out)
	}
	weir(t, "", "inspect", operatorSnapshots["joins"], "--key", "text").want(t, exitFailed, "Operator interval is not searched", "no operator has keys such as text")
}
