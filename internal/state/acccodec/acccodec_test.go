package acccodec_test

import (
	"math"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/acccodec"
	"github.com/weirstream/weir/internal/state/anycodec"
)

func coderOf[T any](t *testing.T) *acccodec.Coder {
	t.Helper()
	c, err := acccodec.New(anycodec.TypeOf[T](), func(erased.Ref) {})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// with is an accumulator with a string and a further field.
type with[T any] struct {
	Text  string
	Field T
}

// folded loses the case of its letters when it is stored.
type folded string

func (f folded) MarshalText() ([]byte, error)  { return []byte(strings.ToLower(string(f))), nil }
func (f *folded) UnmarshalText(b []byte) error { *f = folded(b); return nil }

func TestTypesThatMayChangeAreNotVerbatim(t *testing.T) {
	type skipped struct {
		Kept int
		Lost int `avro:"-"`
	}
	for name, c := range map[string]*acccodec.Coder{
		"skipped field":             coderOf[with[skipped]](t),
		"skipped field in an array": coderOf[with[[2]skipped]](t),
		"marshaler":                 coderOf[with[folded]](t),
		"marshaler in an array":     coderOf[with[[2]folded]](t),
		"time":                      coderOf[with[time.Time]](t),
		"pointer":                   coderOf[with[*int]](t),
		"slice":                     coderOf[with[[]int64]](t),
		"bytes":                     coderOf[with[[]byte]](t),
		"map":                       coderOf[with[map[string]int]](t),
	} {
		if c.IsVerbatim() {
			t.Errorf("%s: the type counts as verbatim", name)
		}
	}
}

func roundTrip[T any](t *testing.T, v T) (back T) {
	t.Helper()
	c := coderOf[T](t)
	if !c.IsVerbatim() {
		t.Errorf("%T does not count as verbatim", v)
	}
	encoded, err := c.Append(nil, erased.RefTo(&v))
	if err != nil {
		t.Fatal(err)
	}
	return *erased.As[T](c.Value(encoded))
}

func TestVerbatimTypesKeepEachBit(t *testing.T) {
	const invalid = "\xff\x00\xc3"
	if got := roundTrip(t, invalid); got != invalid {
		t.Errorf("the string has become %q", got)
	}
	type extremes struct {
		Large    uint64
		Low      int64
		Narrow   int8
		Duration time.Duration
		ID       [3]byte
		Names    [2]string
		Flag     bool `json:"flag,omitempty"`
	}
	v := with[extremes]{Text: invalid}
	v.Field = extremes{math.MaxUint64, math.MinInt64, -128, 1, [3]byte{255}, [2]string{"", invalid}, true}
	if got := roundTrip(t, v); got != v {
		t.Errorf("%v has become %v", v, got)
	}
	for _, bits := range []uint64{1 << 63, 0x7ff0000000000001} { // These are a negative zero and a NaN with a payload.
		got := roundTrip(t, with[float64]{Field: math.Float64frombits(bits)})
		if math.Float64bits(got.Field) != bits {
			t.Errorf("the float %x has become %x", bits, math.Float64bits(got.Field))
		}
	}
}
