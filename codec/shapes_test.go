//go:build long

package codec_test

import (
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/codec"
)

type (
	shapePair[A, B any] struct {
		First  A
		Second B
	}
	shapeNested struct {
		ID          string
		First, Last planEvent
	}
	shapeOptional struct {
		Name  *string
		Limit *int64
		Best  *planEvent
	}
	shapeNumbers struct {
		Name  planName
		ID    planID
		Small int8
		Port  uint16
		Hash  uint64
		Bins  [4]int32
		Key   [16]byte
		Data  []byte
		Means []float64
	}
	shapeTimes struct {
		Start, End time.Time
		Idle       time.Duration
	}
	shapeEnum struct {
		Name  string
		Level Level
	}
	shapeEmbedded struct {
		PlanBase
		Count int
	}
	shapeStamped struct {
		time.Time
		Name string
	}
	shapeSet struct {
		Owner string
		Seen  map[string]struct{}
	}
	shapeAnonymous struct {
		Name  string
		Stats struct{ Min, Max float64 }
		Tags  []string
	}
	shapeGeneric struct {
		Top []shapePair[string, int64]
	}
	shapeList struct {
		Value string
		Next  *shapeList
	}
)

// shapeCase is a value of a type that applications keep in state.
type shapeCase struct {
	name      string
	test      func(*testing.T)
	benchmark func(*testing.B)
}

func shapeOf[T any](name string, v T) shapeCase {
	c, err := codec.For[T]()
	if err != nil {
		panic(err)
	}
	test := func(t *testing.T) {
		src, err := c.Append(nil, v)
		if err != nil || !codec.RoundTripsByPlan(c, v) {
			t.Fatalf("the plan is missing or declines the value (error %v)", err)
		}
		for _, c := range []codec.Codec[T]{c, codec.WithoutPlan(c)} {
			if got, err := c.Decode(src); err != nil || !reflect.DeepEqual(got, v) {
				t.Errorf("got %+v (error %v), want %+v", got, err, v)
			}
		}
	}
	benchmark := func(b *testing.B) {
		for i, c := range []codec.Codec[T]{c, codec.WithoutPlan(c)} {
			b.Run(c.Format().ID+[]string{"/plan", "/library"}[i], func(b *testing.B) {
				src, _ := c.Append(nil, v)
				b.ReportAllocs()
				for b.Loop() {
					got, err := c.Decode(src)
					if err != nil {
						b.Fatal(err)
					}
					src, _ = c.Append(src[:0], got)
				}
			})
		}
	}
	return shapeCase{name, test, benchmark}
}

func shapes() []shapeCase {
	e, words := sampleEvent, []string{"alpha", "beta", "gamma", "delta"}
	start := sampleSession.Start
	return []shapeCase{
		shapeOf("profile", sampleProfile),
		shapeOf("nested", shapeNested{"user-17", e, e}),
		shapeOf("optional", shapeOptional{Limit: &e.Val, Best: &e}),
		shapeOf("numbers", shapeNumbers{"n", 7, -3, 8080, 1 << 63, [4]int32{1, 20, 300, 4000}, [16]byte{1}, []byte("data"), []float64{1.5, 2.5, 3.5}}),
		shapeOf("times", shapeTimes{start, start.Add(time.Hour), time.Minute}),
		shapeOf("enum", shapeEnum{"disk", 1}),
		shapeOf("embedded", shapeEmbedded{PlanBase{"base", []int32{1, 2}}, 3}),
		shapeOf("embedded-time", shapeStamped{start, "login"}),
		shapeOf("recursive", shapeList{"a", &shapeList{"b", &shapeList{Value: "c"}}}),
		shapeOf("pointer", &e),
		shapeOf("strings", words),
		shapeOf("structs", slices.Repeat([]planEvent{e}, 4)),
		shapeOf("string-to-int", sampleSession.Counts),
		shapeOf("string-to-struct", map[string]planEvent{"a": e, "b": e, "c": e}),
		shapeOf("int-to-int", map[int64]int64{1: 10, 20: 200, 300: start.UnixNano()}),
		shapeOf("int-to-struct", map[int32]planEvent{1: e, 20: e, 300: e}),
		shapeOf("enum-to-int", map[Level]int{0: 1, 1: 2}),
		shapeOf("string-set", shapeSet{"user-17", map[string]struct{}{"alpha": {}, "beta": {}, "gamma": {}}}),
		shapeOf("int-set", map[uint64]struct{}{1: {}, 20: {}, 1 << 63: {}}),
		shapeOf("anonymous", shapeAnonymous{"latency", struct{ Min, Max float64 }{0.5, 99.25}, words}),
		shapeOf("generic", shapeGeneric{[]shapePair[string, int64]{{"alpha", 10}, {"beta", 7}, {"gamma", 3}}}),
	}
}

func TestOrdinaryShapesHaveAPlan(t *testing.T) {
	for _, s := range shapes() {
		t.Run(s.name, s.test)
	}
}

// BenchmarkShapes decodes and encodes a value, as Get and Set of keyed state do.
func BenchmarkShapes(b *testing.B) {
	for _, s := range shapes() {
		b.Run(s.name, s.benchmark)
	}
}
