package sampling

import (
	"math"
	"testing"
	"time"
)

func TestStateJSONOmitsNothing(t *testing.T) {
	type point struct{ x, y int }
	type tagged struct {
		N  int64 `json:"n"`
		at time.Time
	}
	for want, value := range map[string]any{
		`[{"x":1,"y":2},null]`:      []*point{{1, 2}, nil},
		`["10000-01-01T00:00:00Z"]`: []time.Time{time.Date(10000, 1, 1, 0, 0, 0, 0, time.UTC)},
		`[null,[]]`:                 [][]point{nil, {}},
		`[1.5,"NaN","-Inf"]`:        []float64{1.5, math.NaN(), math.Inf(-1)},
		`{"{\"x\":1,\"y\":2}":3}`:   map[point]int{{1, 2}: 3},
		`{"a":{"at":"0001-01-01T00:00:00Z","n":9223372036854775807}}`: map[string]tagged{"a": {math.MaxInt64, time.Time{}}},
	} {
		if got := stateJSON(t, value); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
