//go:build long

package codec_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/big"
	"math/rand/v2"
	"net"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/codec"
)

type (
	jsonLoop     []jsonLoop
	jsonEmbedded struct {
		PlanBase
		planEvent
		Plain `json:"plain"`
		Next  *jsonEmbedded `json:"next,omitempty"`
	}
	jsonPromoted struct {
		First string
		*PlanBase
	}
	jsonLabels    map[string]string
	zeroIfOdd     int
	zeroByPointer struct{ N int }
)

func (n zeroIfOdd) IsZero() bool      { return n%2 != 0 }
func (z *zeroByPointer) IsZero() bool { return z.N < 0 }

// jsonLeaves are types without parts that a plan could reach.
var jsonLeaves = []any{
	false, int8(0), int16(0), int32(0), int64(0), 0, uint8(0), uint16(0), uint32(0), uint64(0), uint(0), float32(0), 0.0,
	"", "", planName(""), []byte{}, []planByte{}, [3]byte{}, [0]int{}, struct{}{}, time.Time{}, time.Second,
	Level(0), netip.Addr{}, net.IP{}, planLabel(""), planKey{}, big.Int{}, json.RawMessage{},
	codec.UnixMillis(0), codec.LenientInt(0), codec.Timestamp{}, jsonLoop{}, jsonEmbedded{}, jsonPromoted{}, planTree{},
	json.Number(""), []any{}, map[string]any{}, struct{ V any }{}, jsonLabels{}, map[string]float64{}, map[string]bool{}, map[string]int64{},
	zeroIfOdd(0), zeroByPointer{}, &zeroByPointer{},
}

func randomJSONType(r *rand.Rand, depth int) reflect.Type {
	pick := func(values ...any) reflect.Type { return reflect.TypeOf(values[r.IntN(len(values))]) }
	if depth == 0 || r.IntN(5) == 0 {
		return pick(jsonLeaves...)
	}
	switch r.IntN(8) {
	case 0:
		return reflect.PointerTo(randomJSONType(r, depth-1))
	case 1:
		return reflect.SliceOf(randomJSONType(r, depth-1))
	case 2:
		return reflect.ArrayOf(1+r.IntN(2), randomJSONType(r, depth-1))
	case 3, 4:
		return reflect.MapOf(pick("", "", planName(""), int8(0), int64(0), uint64(0), Level(0), netip.Addr{}, time.Time{}), randomJSONType(r, depth-1))
	}
	names := []string{"user-id", "@timestamp", "http.request.method", "first name", "größe", "名前", "$#:/!%()*+;=?[]^{|}~", "a<b"}
	fields := make([]reflect.StructField, 1+r.IntN(4))
	for i := range fields {
		tags := []string{
			"", "", `json:",omitempty"`, fmt.Sprintf(`json:"n%d"`, i), `json:"-"`, `json:",omitzero"`, `json:",omitzero,omitempty"`,
			fmt.Sprintf(`json:"%v%d"`, names[r.IntN(len(names))], i),
		}
		typ := randomJSONType(r, depth-1)
		if typ.Kind() <= reflect.Float64 {
			tags = append(tags, `json:",string"`, `json:",omitempty,string"`, `json:",string,omitzero"`)
		}
		fields[i] = reflect.StructField{Name: fmt.Sprint("F", i), Type: typ, Tag: reflect.StructTag(tags[r.IntN(len(tags))])}
	}
	return reflect.StructOf(fields)
}

// compareJSONDecoding reports whether the plan decodes src. If so, both libraries must agree.
func compareJSONDecoding(t *testing.T, p codec.JSONPair, src []byte) bool {
	got, input := reflect.New(p.Type), bytes.Clone(src)
	if !p.PlanDecode(input, got.UnsafePointer()) {
		return false
	}
	clear(input) // The value must not alias it.
	for i, decode := range []func([]byte, any) error{codec.UnmarshalInput, p.Decode} {
		want := reflect.New(p.Type)
		if err := decode(src, want.Interface()); err != nil || !identical(got, want) {
			t.Fatalf("%v: the plan decodes %s as\n%#v, library %d as\n%#v (error %v)", p.Type, src, got.Elem(), i, want.Elem(), err)
		}
	}
	return true
}

// compareJSONType compares the plan of a random type with the libraries. It returns the number of
// values that the plan has encoded and decoded.
func compareJSONType(t *testing.T, seed uint64, src []byte) (planned int) {
	r := rand.New(rand.NewPCG(seed, 4))
	p, ok := codec.JSONPairOf(randomJSONType(r, 3))
	if !ok {
		return 0
	}
	compareJSONDecoding(t, p, src)
	for range 4 {
		v := reflect.New(p.Type)
		fillWidely(r, v.Elem(), 2)
		got, ok := p.PlanAppend([]byte("x"), v.UnsafePointer())
		if !ok {
			continue
		}
		got = got[1:]
		for i, encode := range []func(any) ([]byte, error){json.Marshal, p.Encode} {
			if want, err := encode(v.Interface()); err != nil || !bytes.Equal(got, want) {
				t.Fatalf("%v: the plan writes\n%s, library %d\n%s (error %v)", p.Type, got, i, want, err)
			}
		}
		if compareJSONDecoding(t, p, got) {
			planned++
		}
		var spaced bytes.Buffer
		_ = json.Indent(&spaced, got, " ", "\t")
		compareJSONDecoding(t, p, spaced.Bytes())
		compareJSONDecoding(t, p, bytes.ToLower(got))
		compareJSONDecoding(t, p, bytes.Replace(got, []byte(`":`), []byte(`_":`), 1+r.IntN(3)))
		for range 12 {
			compareJSONDecoding(t, p, mutateJSON(r, got))
		}
	}
	return planned
}

// mutateJSON inserts, replaces, repeats or removes a part of src, mostly between tokens.
func mutateJSON(r *rand.Rand, src []byte) []byte {
	boundary := func(i int) int {
		if n := bytes.IndexAny(src[i:], `,:[]{}`); n >= 0 && r.IntN(5) > 0 {
			return i + n + r.IntN(2)
		}
		return i
	}
	i := boundary(r.IntN(len(src)))
	j := boundary(i + r.IntN(len(src)-i+1)>>r.IntN(8))
	tokens := strings.Fields(`null null null [] {} "" 0 -0 -1 256 1.5 , : " \ \n \/ \u00e9 \ud83d\ude00 \ud83d \ude00\ud83d é [null] 9223372036854775808 =`)
	switch token := []byte(tokens[r.IntN(len(tokens))]); r.IntN(6) {
	case 0:
		return slices.Concat(src[:i], token, src[i:])
	case 1:
		return slices.Concat(src[:j], src[i:])
	case 2:
		return slices.Concat(src[:i], src[j:])
	case 3: // Every member twice, the second time with a change.
		return slices.Concat(src[:len(src)-1], []byte(","), bytes.TrimPrefix(mutateJSON(r, src), []byte("{")))
	default:
		return slices.Concat(src[:i], token, src[j:])
	}
}

func TestJSONPlansOfRandomTypesEqualTheLibraries(t *testing.T) {
	t.Parallel()
	const types = 1500
	planned := 0
	for seed := range uint64(types) {
		planned += compareJSONType(t, seed, nil)
	}
	if planned < 2*types {
		t.Errorf("the plans handled only %d values", planned)
	}
}

func FuzzJSONPlanShapes(f *testing.F) {
	f.Add(uint64(0), []byte(`{"F0":[1,null],"n1":{"1":"\u00e9"}}`))
	f.Add(uint64(1), []byte(`[{"a":true}]`))
	f.Fuzz(func(t *testing.T, seed uint64, src []byte) { compareJSONType(t, seed, src) })
}

func TestJSONMapKeysAreSortedAsByTheLibrary(t *testing.T) {
	c := codec.JSON[map[string]int]()
	for _, keys := range [][]string{{"a", "a b", "a!", "a#", "", "é", "B"}, {"a", "a<", "a=", "a\n", "a\\", "a\"", "\xff"}} {
		m := map[string]int{}
		for i, key := range keys {
			m[key] = i
		}
		got, err := c.Append(nil, m)
		if want, _ := codec.WithoutPlan(c).Append(nil, m); err != nil || !bytes.Equal(got, want) {
			t.Errorf("got %s (error %v), want %s", got, err, want)
		}
	}
}

func TestJSONPlanLeavesDeepValuesToTheLibrary(t *testing.T) {
	c := codec.JSON[jsonLoop]()
	for depth, valid := range map[int]bool{199: true, 201: true, 10001: false} {
		src := []byte(strings.Repeat("[", depth) + strings.Repeat("]", depth))
		v, err := c.Decode(src)
		if out, _ := c.Append(nil, v); (err == nil) != valid || valid && !bytes.Equal(out, src) {
			t.Errorf("depth %d: error %v, encoded in %d bytes", depth, err, len(out))
		}
	}
}

func TestJSONBatchOfListsDoesNotAliasItsInput(t *testing.T) {
	type record struct {
		Name  string
		Tags  []string
		Pair  [2]string
		Label planLabel
	}
	src := []byte(`{"Name":"a","Tags":["b","c\n"],"Pair":["d","e"],"Label":"<f"}`)
	declined := bytes.Replace(src, []byte("Label"), []byte("label"), 1)
	got, err := codec.JSON[record]().(codec.BatchDecoder[record]).DecodeBatch(nil, [][]byte{src, declined, src})
	clear(src)
	clear(declined)
	if want := slices.Repeat([]record{{"a", []string{"b", "c\n"}, [2]string{"d", "e"}, "f"}}, 3); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %q (error %v)", got, err)
	}
}

// foldedKey has different values with the same text.
type foldedKey struct{ name string }

func (k foldedKey) MarshalText() ([]byte, error) { return []byte(strings.ToLower(k.name)), nil }

func (k *foldedKey) UnmarshalText(text []byte) error {
	k.name = string(text)
	return nil
}

func TestJSONMapKeysWithEqualTextAreOrderedAsByTheLibrary(t *testing.T) {
	c, m := codec.JSON[map[foldedKey]int](), map[foldedKey]int{{"ab"}: 1, {"AB"}: 2, {"Ab"}: 3}
	want, _ := codec.WithoutPlan(c).Append(nil, m)
	for range 50 {
		if got, err := c.Append(nil, m); err != nil || !bytes.Equal(got, want) {
			t.Fatalf("got %s (error %v), want %s", got, err, want)
		}
	}
}

func TestJSONListsHaveNoSpareCapacity(t *testing.T) {
	lists, err := codec.JSON[[][]string]().Decode([]byte(`[["a,b,c"],["a","b","c"],[]]`))
	if err != nil || len(lists) != 3 || cap(lists) != 3 {
		t.Fatalf("got %q with capacity %d (error %v)", lists, cap(lists), err)
	}
	for _, list := range lists {
		if cap(list) != len(list) {
			t.Errorf("%q has capacity %d", list, cap(list))
		}
	}
}
