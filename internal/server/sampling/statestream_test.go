package sampling

import (
	"bufio"
	"encoding/json"
	"io"
	"math"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"
)

func stateJSON(t *testing.T, value any) string {
	t.Helper()
	var text strings.Builder
	w := bufio.NewWriter(&text)
	WriteStateJSON(w, value)
	if w.Flush() != nil {
		t.Fatal("the write has failed")
	}
	return text.String()
}

func TestPiecesEqualTheWholeValue(t *testing.T) {
	long := strings.Repeat("a€\xff<😀", pieceBytes/2)
	type Inner struct {
		Body, Shadowed string
		At             time.Time
	}
	type row struct {
		*Inner
		Shadowed int
		Text     string `json:"text,omitempty"`
		Empty    string `json:",omitempty"`
		Quoted   string `json:",string"`
		Omitted  string `json:"-"`
		N        int64  `json:"n,string"`
	}
	type hiding struct {
		text string
		N    int `json:"n,omitempty"`
	}
	type notANumber struct {
		Text string
		F    float64
	}
	inner := &Inner{long, long, time.Now()}
	for i, value := range []any{
		long, []byte(long), &long, [2]string{long, "a"}, []string{"a", "b", long, "c"}, slices.Repeat([]float64{1, math.NaN()}, pieceBytes),
		map[int]any{1: long, 2: nil}, json.RawMessage(`"` + strings.Repeat("a", 2*pieceBytes) + `"`), [2 * pieceBytes]byte{1},
		row{inner, 1, long, "", long, long, 7}, row{Text: long}, hiding{text: long}, notANumber{long, math.NaN()},
	} {
		var got, want any
		whole, err := json.Marshal(jsonOf(reflect.ValueOf(value), 0))
		if err != nil || json.Unmarshal(whole, &want) != nil {
			t.Fatal(i, err)
		}
		if err := json.Unmarshal([]byte(stateJSON(t, value)), &got); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("value %d of type %T differs: %v", i, value, err)
		}
	}
	if inner.Body != long {
		t.Error("the value was changed")
	}
}

func TestLargeValuesAreNotCopied(t *testing.T) {
	const size = 4 << 20
	type row struct {
		Text []string
		Data []byte
	}
	value := &row{[]string{strings.Repeat("a", size)}, make([]byte, size)}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	WriteStateJSON(bufio.NewWriter(io.Discard), value)
	runtime.ReadMemStats(&after)
	// The race detector makes encoding/json discard a part of its buffers.
	if allocated := after.TotalAlloc - before.TotalAlloc; allocated > 3*size/2 || StateJSONMemory(value) != 0 {
		t.Errorf("allocated %d bytes, and announced %d", allocated, StateJSONMemory(value))
	}
	if got := StateJSONMemory([]json.RawMessage{value.Data}); got < marshalCopies*size {
		t.Errorf("announced %d bytes for a value that encodes itself", got)
	}
}
