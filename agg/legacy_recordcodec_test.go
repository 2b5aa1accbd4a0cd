package agg_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/state/accschema"
)

type stamped struct {
	W struct {
		time.Time
		N int
	}
	X int
}

type wrapper struct{ codec.Codec[stamped] }

func lastOf(c codec.Codec[stamped]) agg.Aggregator[stamped, []byte, stamped] {
	return agg.ReduceEncoded(func(_, b stamped) stamped { return b }, c)
}

func topOf(c codec.Codec[stamped]) agg.Aggregator[stamped, []byte, []stamped] {
	return agg.TopN(1, func(s stamped) float64 { return float64(s.X) }, c)
}

func holding[In, Out any](t *testing.T, a agg.Aggregator[In, []byte, Out], in In) *[]byte {
	t.Helper()
	var acc []byte
	if err := a.Add(&acc, in); err != nil {
		t.Fatal(err)
	}
	return &acc
}

func TestOldRecordsAreReadThroughWrappers(t *testing.T) {
	old, _ := codec.Lossy[stamped]()
	current, _ := codec.For[stamped]()
	migrating, err := codec.Migrate(nil, nil, func(x int64) (stamped, error) { return stamped{X: int(x)}, nil })
	if err != nil {
		t.Fatal(err)
	}
	lost := stamped{X: 7}
	lost.W.Time = time.Unix(5, 0).UTC()
	whole := lost
	whole.W.N = 3
	for name, c := range map[string]codec.Codec[stamped]{"Migrate": migrating, "wrapper": wrapper{current}, "both": wrapper{migrating}} {
		for want, writer := range map[stamped]codec.Codec[stamped]{lost: old, whole: c} {
			if got, ok := lastOf(c).Result(holding(t, lastOf(writer), whole)); !ok || got != want {
				t.Errorf("%s: ReduceEncoded returns %#v, want %#v", name, got, want)
			}
			if got, ok := topOf(c).Result(holding(t, topOf(writer), whole)); !ok || got[0] != want {
				t.Errorf("%s: TopN returns %#v, want %#v", name, got, want)
			}
		}
	}
}

func TestResultPanicsIfItCannotDecode(t *testing.T) {
	writer, _ := codec.Lossy[stamped]()
	reader := codec.JSON[stamped]()
	for name, result := range map[string]func(){
		"ReduceEncoded": func() { lastOf(reader).Result(holding(t, lastOf(writer), stamped{})) },
		"TopN":          func() { topOf(reader).Result(holding(t, topOf(writer), stamped{})) },
		"corrupt TopN":  func() { topOf(reader).Result(&[]byte{1}) },
	} {
		t.Run(name, func(t *testing.T) {
			defer func() {
				if p := recover(); !strings.Contains(fmt.Sprint(p), "cannot read its accumulator") {
					t.Errorf("recovered %v", p)
				}
			}()
			result()
		})
	}
}

// framed inherits the Kind of an aggregator. A restore cannot see whether it stores that aggregator's bytes.
type framed[In, Out any] struct {
	agg.Aggregator[In, []byte, Out]
}

// wantKept checks the restore of a wrapper's accumulators from a snapshot without a schema.
func wantKept[In, Out any](t *testing.T, a agg.Aggregator[In, []byte, Out], in In) {
	t.Helper()
	conv, err := accschema.ConvertText(framed[In, Out]{a}, a.Kind(), "")
	if err != nil {
		t.Fatal(err)
	}
	for _, first := range []byte{0, 1, 2, 7} {
		stored := append([]byte{first}, *holding(t, a, in)...)
		if conv.Same() {
			continue
		}
		if got, err := conv.Append(nil, stored); err != nil || !bytes.Equal(got, stored) {
			t.Errorf("%s: %x becomes %x, error %v", a.Kind(), stored, got, err)
		}
	}
}

func TestWrapperWithAnInheritedKindKeepsItsBytes(t *testing.T) {
	concat := agg.ReduceEncoded(func(a, b string) string { return a + b }, text{})
	top := agg.TopN(2, func(string) float64 { return 0 }, text{})
	wantKept(t, concat, "x")
	wantKept(t, top, "x")
	wantKept(t, agg.Pair(top, agg.Count[string]()), "x")
	wantKept(t, agg.Fields(agg.Into(func(r *struct{ Top []string }) *[]string { return &r.Top }, top)), "x")

	// The records of a revised codec are still converted for a wrapper that adds nothing.
	old, _ := codec.Lossy[stamped]()
	current, _ := codec.For[stamped]()
	wantKept(t, topOf(current), stamped{X: 7})
	conv, err := accschema.ConvertText(framed[stamped, stamped]{lastOf(current)}, lastOf(old).Kind(), "")
	if err != nil || conv.Same() {
		t.Fatalf("no conversion; error: %v", err)
	}
	if got, err := conv.Append(nil, *holding(t, lastOf(old), stamped{X: 7})); err != nil || !bytes.Equal(got, *holding(t, lastOf(current), stamped{X: 7})) {
		t.Errorf("got %x, %v", got, err)
	}
}

func TestWrapperWithOwnBytesIsNotConvertedToAnotherType(t *testing.T) {
	a := framed[string, string]{agg.ReduceEncoded(func(a, b string) string { return a + b }, text{})}
	stored := strings.Replace(accschema.Text(a), `"id":"string"`, `"id":"bytes"`, 1)
	conv, err := accschema.ConvertText(a, a.Kind(), stored)
	if err == nil {
		_, err = conv.Append(nil, []byte("\x07\"x\""))
	}
	if err == nil || !strings.Contains(err.Error(), "a Kind of its own") {
		t.Errorf("got %v", err)
	}
}
