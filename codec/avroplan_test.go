//go:build long

package codec_test

import (
	"bytes"
	"fmt"
	"math/big"
	"math/rand/v2"
	"net"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/encoding/schema"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/testutil/expect"
)

type (
	planName  string
	planID    uint64
	planByte  uint8
	planLabel string
	planKey   [4]byte
	PlanBase  struct {
		Base  string
		Sizes []int32
	}
	PlanExtra struct{ Extra *float64 }
	planNamed struct {
		ID       planID
		IDs      []planID
		Bytes    []planByte
		Fixed    [2]planByte
		None     [0]int
		Millis   codec.UnixMillis
		Seconds  []codec.UnixSeconds
		Lenient  map[string]codec.LenientInt
		Unsigned *uint64
		Renamed  int    `avro:"other,alias=[a,b],default=7"`
		Preset   string `avro:",default=a,omitzero"`
		Omitted  *int   `avro:"-"`
	}
	planText struct {
		Label  planLabel
		Labels map[planLabel]planLabel
		List   []planLabel
		Key    planKey
		Keys   []*planKey
		IP     net.IP
		Next   *net.IP
		Big    big.Int
		Bigs   map[string]*big.Int
		Stamp  codec.Timestamp
	}
	planEmbedding struct {
		PlanBase
		*PlanExtra
		Plain  `avro:"plain"`
		Inline planEvent `avro:",inline"`
	}
	planTree struct {
		Value    **int16
		Children []planTree
		Named    map[string]*planTree
		Next     *planTree
	}
	planProfile struct {
		Last   string
		Count  int64
		Recent []int64
	}
	planEvent struct {
		Place   string
		TS, Val int64
	}
	planSession struct {
		Counts map[string]int64
		Best   *planEvent
		Start  time.Time
		Events []planEvent
	}

	// These have no plan.
	planLogical struct {
		At time.Time `avro:",timestamp-millis"`
	}
	planOmitZero struct {
		N int `avro:",omitzero,default=3"`
	}
	planUnaddressable struct{ M map[string]big.Int }
	PlanLoop          struct{ *PlanLink }
	PlanLink          struct{ Loop PlanLoop }
)

func (l planLabel) MarshalText() ([]byte, error) { return []byte("<" + l), nil }
func (l *planLabel) UnmarshalText(b []byte) error {
	*l = planLabel(bytes.TrimPrefix(b, []byte("<")))
	return nil
}
func (k planKey) MarshalText() ([]byte, error)  { return k.AppendText(nil) }
func (k *planKey) UnmarshalText(b []byte) error { copy(k[:], b); return nil }
func (k planKey) AppendText(b []byte) ([]byte, error) {
	return append(b, bytes.Repeat(k[:], 1+int(k[0]))...), nil
}

func pairOf[T any](t testing.TB) codec.PlanPair {
	c, err := codec.Avro[T]()
	if err != nil {
		t.Fatal(err)
	}
	return codec.PairOf(c)
}

func declaredPairs(t testing.TB) []codec.PlanPair {
	return []codec.PlanPair{
		pairOf[planNamed](t), pairOf[planText](t), pairOf[[]planEmbedding](t), pairOf[*planTree](t),
		pairOf[planProfile](t), pairOf[map[string]planSession](t), pairOf[time.Time](t),
	}
}

// comparePlanned compares the plan with its reference on a random value, on its encoding
// and on corrupt copies of that. It reports whether the plan encoded the value.
func comparePlanned(t *testing.T, r *rand.Rand, p codec.PlanPair) bool {
	v := reflect.New(p.Type)
	fillWidely(r, v.Elem(), 0)
	want, err := p.Encode(v.Interface())
	got, ok := p.Plan.Append([]byte("prefix"), v.UnsafePointer())
	if ok {
		got = bytes.TrimPrefix(got, []byte("prefix"))
		same := bytes.Equal(got, want)
		if !same && err == nil && len(got) == len(want) && hasMapOrder(v) {
			a, b := reflect.New(p.Type), reflect.New(p.Type)
			same = (p.Decode(got, a.Interface()) == nil) == (p.Decode(want, b.Interface()) == nil) && identical(a, b)
		}
		if err != nil || !same {
			t.Fatalf("%v: the plan encodes %+v as\n%x, the reference as\n%x (error %v)", p.Type, v.Elem(), got, want, err)
		}
	}
	comparePacked(t, p, v, got, ok)
	if err != nil {
		return false
	}
	if !compareDecoding(t, p, want) && p.Decode(want, reflect.New(p.Type).Interface()) == nil {
		t.Fatalf("%v: the plan declines the valid encoding %x", p.Type, want)
	}
	for n := 0; n < 8 && len(want) > 0; n++ {
		corrupt, i := bytes.Clone(want), r.IntN(len(want))
		switch r.IntN(5) {
		case 0:
			corrupt = corrupt[:i]
		case 1:
			corrupt[i] = byte(r.IntN(5))
		case 2: // A number with leading zeros.
			corrupt[i] |= 0x80
			corrupt = slices.Insert(corrupt, i+1, append(bytes.Repeat([]byte{0x80}, r.IntN(10)), byte(r.IntN(3)))...)
		default:
			corrupt[i] ^= 1 << r.IntN(8)
		}
		compareDecoding(t, p, corrupt)
	}
	return ok
}

// comparePacked compares the packed form of *v with its encoding by the plan, which is valid if planned is true.
func comparePacked(t *testing.T, p codec.PlanPair, v reflect.Value, encoded []byte, planned bool) {
	plan := p.Plan.Packed()
	if plan == nil {
		return
	}
	packed, ok := plan.Append(nil, v.UnsafePointer())
	if ok != planned {
		t.Fatalf("%v: for %+v the packed plan reports %v, and the plan %v", p.Type, v.Elem(), ok, planned)
	}
	want := reflect.New(p.Type)
	if !ok || p.Decode(encoded, want.Interface()) != nil {
		return
	}
	unpacked := plan.AppendAvro(nil, packed)
	if len(unpacked) != len(encoded) || !hasMapOrder(v) && !bytes.Equal(unpacked, encoded) {
		t.Fatalf("%v: %x is unpacked to\n%x, want\n%x", p.Type, packed, unpacked, encoded)
	}
	for _, src := range [][]byte{packed, unpacked} {
		if got := reflect.New(p.Type); !plan.NewDecoder().Decode(src, erased.RefOf(got)) || !identical(got, want) {
			t.Fatalf("%v: the packed plan decodes %x as\n%#v, want\n%#v", p.Type, src, got.Elem(), want.Elem())
		}
	}
}

// compareDecoding reports whether the plan decodes src. If so, the reference must agree.
func compareDecoding(t *testing.T, p codec.PlanPair, src []byte) bool {
	got := reflect.New(p.Type)
	want := reflect.New(p.Type)
	input := bytes.Clone(src)
	if !p.Plan.Decode(input, got.UnsafePointer()) {
		return false
	}
	clear(input) // The value must not alias it.
	if err := p.Decode(src, want.Interface()); err != nil || !identical(got, want) {
		t.Fatalf("%v: the plan decodes %x as\n%#v, the reference as\n%#v (error %v)", p.Type, src, got.Elem(), want.Elem(), err)
	}
	return true
}

func TestPlansOfDeclaredTypesEqualTheReferences(t *testing.T) {
	t.Parallel()
	pairs := declaredPairs(t)
	for _, g := range generated {
		if s := g.subject(); s.format.ID == "avro" {
			pairs = append(pairs, s.pair)
		}
	}
	for i, p := range pairs {
		if p.Plan == nil {
			t.Errorf("%v has no plan", p.Type)
			continue
		}
		r, planned := rand.New(rand.NewPCG(uint64(i), 1)), 0
		for range 60 {
			if comparePlanned(t, r, p) {
				planned++
			}
		}
		if planned < 5 {
			t.Errorf("%v: the plan encoded only %d values", p.Type, planned)
		}
	}
}

// compareRandomType compares the plans of a random type and returns it with them.
func compareRandomType(t *testing.T, seed uint64) (pairs []codec.PlanPair) {
	r := rand.New(rand.NewPCG(seed, 2))
	for i, newPair := range []func(reflect.Type) (codec.PlanPair, error){
		codec.LibraryPair, codec.FieldwisePair, codec.RowPair,
		codec.ExactPair(schema.Form{Base: schema.MarshalerBase}), codec.ExactPair(schema.Form{Row: true, Base: schema.NoBase}),
	} {
		p, err := newPair(randomStruct(r, 3, i > 0))
		if err != nil || p.Plan == nil {
			t.Fatalf("%v has no plan (error %v)", p.Type, err)
		}
		for range 6 {
			comparePlanned(t, r, p)
		}
		pairs = append(pairs, p)
	}
	return pairs
}

func TestPlansOfRandomTypesEqualTheReferences(t *testing.T) {
	t.Parallel()
	for seed := range uint64(300) {
		compareRandomType(t, seed)
	}
}

func FuzzAvroPlan(f *testing.F) {
	declared := declaredPairs(f)
	f.Add(uint64(0), []byte{2, 'a', 2, 4, 2, 4, 0})
	f.Add(uint64(1), []byte{0xfe, 0xff, 0xff, 0xff, 0x0f, 0, 0})
	f.Fuzz(func(t *testing.T, seed uint64, src []byte) {
		r := rand.New(rand.NewPCG(seed, 3))
		comparePlanned(t, r, declared[r.IntN(len(declared))])
		for _, p := range append(compareRandomType(t, seed), declared...) {
			compareDecoding(t, p, src)
		}
	})
}

func TestUnusualTypesHaveNoPlan(t *testing.T) {
	for _, p := range []codec.PlanPair{pairOf[planLogical](t), pairOf[planOmitZero](t), pairOf[planUnaddressable](t), pairOf[PlanLoop](t)} {
		if p.Plan != nil {
			t.Errorf("%v has a plan", p.Type)
		}
	}
}

func TestPlanLeavesDeepValuesToTheReference(t *testing.T) {
	c, _ := codec.Avro[*planTree]()
	cycle := &planTree{}
	cycle.Next = cycle
	if _, err := c.Append(nil, cycle); err == nil {
		t.Error("a cycle was encoded")
	}
	for depth, valid := range map[int]bool{100: true, 400: true, 600: true, 1100: false} {
		src := append(bytes.Repeat([]byte{2, 0, 0, 0}, depth), 0)
		if _, err := c.Decode(src); (err == nil) != valid {
			t.Errorf("depth %d: error %v", depth, err)
		}
	}
}

func TestDecodedPartsDoNotOverlap(t *testing.T) {
	c, _ := codec.Avro[[]planProfile]()
	want := make([]planProfile, 100)
	for i := range want {
		want[i] = planProfile{Last: strings.Repeat("a", i), Recent: make([]int64, i)}
	}
	src, _ := c.Append(nil, want)
	got, err := c.Decode(src)
	for _, p := range got {
		_ = append(p.Recent, -1)
	}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %v (error %v)", got, err)
	}
}

var (
	sampleProfile = planProfile{"page-1234", 1234, []int64{5, 17, 300, 999, 42, 650, 7, 81, 512, 123}}
	sampleEvent   = planEvent{"place-1234", 1_700_000_000_000, 512}
	sampleSession = planSession{
		map[string]int64{"view": 12, "click": 3, "buy": 1}, &sampleEvent,
		time.Unix(1_700_000_000, 123_000_000).UTC(), slices.Repeat([]planEvent{sampleEvent}, 4),
	}
)

func checkAllocations[T any](t *testing.T, v T, decoding float64) {
	c, _ := codec.Avro[T]()
	b, _ := c.Append(nil, v)
	if n := testing.AllocsPerRun(20, func() { b, _ = c.Append(b[:0], v) }); n != 0 {
		t.Errorf("%T: %v allocations to encode", v, n)
	}
	if n := testing.AllocsPerRun(20, func() { v, _ = c.Decode(b) }); n > decoding {
		t.Errorf("%T: %v allocations to decode, want %v", v, n, decoding)
	}
}

func TestPlanAllocations(t *testing.T) {
	expect.SkipUnlessBorrowing(t)
	checkAllocations(t, sampleProfile, 1)
	checkAllocations(t, sampleEvent, 1)
	checkAllocations(t, sampleSession, 5) // The arena, two for the map, the pointer and the slice.
}

func benchmarkPlan[T any](b *testing.B, v T) {
	c, _ := codec.Avro[T]()
	src, _ := c.Append(nil, v)
	for _, c := range []struct {
		name string
		codec.Codec[T]
	}{{"plan", c}, {"library", codec.WithoutPlan(c)}} {
		name := fmt.Sprintf("%s/%s", reflect.TypeFor[T]().Name(), c.name)
		b.Run(name+"/encode", func(b *testing.B) {
			for b.Loop() {
				src, _ = c.Append(src[:0], v)
			}
		})
		b.Run(name+"/decode", func(b *testing.B) {
			for b.Loop() {
				v, _ = c.Decode(src)
			}
		})
	}
}

func BenchmarkAvroPlan(b *testing.B) {
	benchmarkPlan(b, sampleProfile)
	benchmarkPlan(b, sampleEvent)
	benchmarkPlan(b, sampleSession)
}

func FuzzRowForm(f *testing.F) {
	c := codec.RowForm[storedRow]()
	untyped, _ := codec.Untyped(c.Format())
	plain, err := codec.For[struct{ Tags []string }]()
	if err == nil {
		plain, err = codec.Resolve(plain, c.Format())
	}
	if err != nil {
		f.Fatal(err)
	}
	for _, row := range storedRows() {
		src, _ := c.Append(nil, row)
		f.Add(src)
	}
	f.Fuzz(func(t *testing.T, src []byte) {
		compareDecoding(t, codec.PairOf(c), src)
		_, _ = untyped(src)
		converted, convertErr := plain.Decode(src)
		if row, err := c.Decode(src); err == nil && convertErr == nil && len(row.Tags) != len(converted.Tags) {
			t.Errorf("the tags %q are converted to %q", row.Tags, converted.Tags)
		}
	})
}
