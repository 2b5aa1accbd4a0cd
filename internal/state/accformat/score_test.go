package accformat

import (
	"bytes"
	"math"
	"reflect"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/gotype/erased"
)

func TestScoresKeepTheirOrder(t *testing.T) {
	for _, ascending := range []any{
		[]int{math.MinInt, -1, 0, math.MaxInt}, []int8{-128, -1, 0, 127}, []int16{-300, 0, 300}, []int32{-1 << 20, 0, 1 << 20},
		[]int64{math.MinInt64, 1 << 60, 1<<60 + 1}, []uint{0, math.MaxUint}, []uint8{0, 255}, []uint16{1, 256}, []uint32{1, 1 << 31},
		[]uint64{1, 1 << 63}, []float32{-2, -1, 0, 1}, []float64{math.Inf(-1), -1e-320, math.Copysign(0, -1), 1e-320, math.Inf(1)},
		[]string{"", "a", "aa", "b"},
	} {
		var before []byte
		for i, v := range reflect.ValueOf(ascending).Seq2() {
			score := AppendScore(nil, v.Kind(), erased.RefOf(v.Addr()))
			if i.Int() > 0 && bytes.Compare(before, score) >= 0 {
				t.Errorf("%T: %v is not above the previous score", ascending, v)
			}
			before = score
		}
	}
}

func TestTimeScoreIsReadBack(t *testing.T) {
	for _, name := range []string{Earliest, Latest} {
		if got := ReadScore(name, AppendTimeScore(nil, name, time.Unix(-1, 5))); got != "1969-12-31T23:59:59.000000005Z" {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
