package agg_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/codec"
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
