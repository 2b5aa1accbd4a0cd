package identical

import (
	"math"
	"reflect"
	"testing"

	"github.com/weirstream/weir/internal/gotype/erased"
)

type node struct {
	n     int8
	f     float64
	text  string
	bytes []byte
	list  []string
	pair  [2]float32
	to    *float64
	m     map[string]float64
	next  *node
}

func TestValuesThatDifferAnywhereAreNotIdentical(t *testing.T) {
	minusZero := math.Copysign(0, -1)
	values := func() []node {
		cycle := &node{}
		cycle.next = cycle
		return []node{
			{}, {n: 1}, {f: minusZero}, {f: math.NaN()}, {text: "a"}, {bytes: []byte{}}, {bytes: []byte{0}}, {bytes: []byte{1}},
			{list: []string{}}, {list: []string{""}}, {list: []string{"", "a"}}, {pair: [2]float32{1: 1}}, {to: new(0.0)}, {to: new(minusZero)},
			{m: map[string]float64{}}, {m: map[string]float64{"a": 0}}, {m: map[string]float64{"b": 0}}, {m: map[string]float64{"a": minusZero}}, {next: &node{}}, {next: &node{n: 1}}, {next: cycle},
		}
	}
	same := Of(reflect.TypeFor[node]())
	for i, a := range values() {
		for j, b := range values() {
			if got := same(erased.RefTo(&a), erased.RefTo(&b)); got != (i == j) {
				t.Errorf("the comparison of the values %d and %d is %t", i, j, got)
			}
		}
	}
}
