package dump

import (
	"io"
	"io/fs"
	"math"
	"strings"
	"sync"
	"testing"
	"time"
)

type stamped struct {
	time.Time // Its String method is promoted.
	user      *string
}

type node struct{ Left, Right *node }

func TestValue(t *testing.T) {
	at := time.Date(2026, 3, 1, 12, 0, 5, 7, time.UTC)
	ring := &node{}
	ring.Left = ring
	loop := map[string]any{}
	loop["self"] = loop
	type hidden struct {
		at  map[int]time.Time
		err []error
		mu  *sync.Mutex
	}
	for want, v := range map[string]any{
		`nil`: nil,
		`{Time:2026-03-01T12:00:05.000000007Z user:&"a \"b\"\xff"}`: stamped{at, new("a \"b\"\xff")},
		`[float64(NaN) float32(0.1) nil []int(nil) []int([])]`:      []any{math.NaN(), float32(0.1), nil, []int(nil), []int{}},
		`map["a":bytes("\x00\xff") "b":bytes("xy")]`:                map[string][2]byte{"b": {'x', 'y'}, "a": {0, 255}},
		`#1=&{Left:#1 Right:nil}`:                                   ring,
		`#1=map["self":map[string]interface {}(#1)]`:                loop,
		`{at:map[1:2026-03-01T12:00:05.000000007Z] err:[error("EOF") *fs.PathError(nil)] mu:&<sync.Mutex>}`: hidden{
			map[int]time.Time{1: at}, []error{io.EOF, (*fs.PathError)(nil)}, &sync.Mutex{},
		},
	} {
		if got := Value(v); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestSharedValuesAreWrittenOnce(t *testing.T) {
	n := &node{}
	for range 100 {
		n = &node{n, n}
	}
	if got := strings.Count(Value(n), "Left"); got != 101 {
		t.Errorf("got %d nodes", got)
	}
}

func TestPrefix(t *testing.T) {
	for want, v := range map[string]any{`"ééé…`: strings.Repeat("é", 99), `[0 0 0 0…`: make([]int, 99), `"123456"`: "123456", `bytes("a…`: []byte("abcdefghij")} {
		if got := Prefix(v, 8); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
