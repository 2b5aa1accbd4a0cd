package avroplan_test

import (
	"bytes"
	"math"
	"reflect"
	"slices"
	"testing"
	"time"
	"unsafe"

	"github.com/weirstream/weir/internal/encoding/avroplan"
	"github.com/weirstream/weir/internal/gotype/erased"
)

type packable struct {
	Name   string
	Recent []int64
	At     time.Time
	Older  []packable
}

var (
	packableType = reflect.TypeFor[packable]()
	// The row form differs in the unions of its lists and in the text of unusual times.
	packablePlans = []*avroplan.Plan{avroplan.Library(packableType), avroplan.Row(packableType)}
)

// checkPacked compares the packed form of v with its Avro encoding, and reports whether they differ.
func checkPacked(t *testing.T, v packable) (differs bool) {
	t.Helper()
	for _, plan := range packablePlans {
		p := plan.Packed()
		avro, planned := plan.Append(nil, unsafe.Pointer(&v))
		packed, ok := p.Append(nil, unsafe.Pointer(&v))
		if ok != planned {
			t.Fatalf("for %v the packed plan reports %v, and the plan %v", v, ok, planned)
		}
		if !ok {
			continue
		}
		var want packable
		decodes := plan.Decode(avro, unsafe.Pointer(&want))
		for _, src := range [][]byte{packed, avro} {
			if got := p.AppendAvro([]byte{7}, src); !bytes.Equal(got, append([]byte{7}, avro...)) {
				t.Errorf("%x is unpacked to %x, want 07%x", src, got, avro)
			}
			var got packable
			if ok := p.NewDecoder().Decode(src, erased.RefTo(&got)); ok != decodes || !reflect.DeepEqual(got, want) {
				t.Errorf("%x is decoded as %#v, %v; want %#v, %v", src, got, ok, want, decodes)
			}
		}
		differs = differs || !bytes.Equal(packed, avro)
	}
	return differs
}

// unpackedTime has an offset with seconds.
var unpackedTime = time.Unix(0, 0).In(time.FixedZone("", 3601))

func TestPackedListsAtTheLimitsOfEachWidth(t *testing.T) {
	for _, largest := range []int64{0, math.MaxInt8, math.MaxInt16, math.MaxInt32, math.MaxInt64} {
		for _, extreme := range []int64{largest, largest + 1, ^largest, ^largest - 1} {
			for _, n := range []int{0, 3, 4, 32, 33, 64, 1000} {
				v := packable{Name: "\xf7\x00", Recent: slices.Repeat([]int64{-1}, n), At: unpackedTime}
				if n > 0 {
					v.Recent[n-1] = extreme
				}
				v.Older = []packable{v, v}
				if packs := checkPacked(t, v); packs != (n >= 4) {
					t.Errorf("a list of %d elements: packed is %v", n, packs)
				}
			}
		}
	}
}

func TestPackedTimesKeepTheirNormalForm(t *testing.T) {
	defer func(local *time.Location) { time.Local = local }(time.Local)
	for _, time.Local = range []*time.Location{time.UTC, time.FixedZone("local", 3600)} {
		for _, offset := range []int{0, 60, 3600, 3601, -19800, 86340, -86340, 86400, -86400} {
			for _, year := range []int{-1, 0, 1, 1969, 2026, 9999, 10000} {
				start := time.Date(year, 1, 1, 0, 0, 0, 0, time.FixedZone("named", offset))
				for _, at := range []time.Time{start, start.Add(-1), start.Add(100*time.Hour + time.Millisecond), start.Local()} {
					checkPacked(t, packable{At: at})
				}
			}
		}
		if !checkPacked(t, packable{At: time.Now()}) || !checkPacked(t, packable{}) {
			t.Error("an ordinary time is not packed")
		}
	}
}

func TestTypesWithoutCostlyPartsHaveNoPackedPlan(t *testing.T) {
	if avroplan.Library(reflect.TypeFor[lists]()).Packed() != nil {
		t.Error("got a packed plan")
	}
}

func TestUnpackingDoesNotAllocate(t *testing.T) {
	p, v := packablePlans[0].Packed(), packable{Recent: make([]int64, 100)}
	packed, _ := p.Append(nil, unsafe.Pointer(&v))
	room := make([]byte, 0, 1024)
	if n := testing.AllocsPerRun(10, func() { p.AppendAvro(room, packed) }); n > 0 {
		t.Errorf("got %v allocations", n)
	}
}

// No input causes a panic, and unpacking keeps the list of a valid value.
func FuzzPacked(f *testing.F) {
	plan := packablePlans[0]
	p := plan.Packed()
	for _, v := range []packable{{}, {Recent: []int64{1, 2, 3, 1 << 20}, Older: []packable{{At: unpackedTime}}}} {
		src, _ := p.Append(nil, unsafe.Pointer(&v))
		f.Add(src)
	}
	f.Fuzz(func(t *testing.T, src []byte) {
		var got, want packable
		avro := p.AppendAvro(nil, src)
		if p.NewDecoder().Decode(src, erased.RefTo(&got)) && plan.Decode(avro, unsafe.Pointer(&want)) && !slices.Equal(got.Recent, want.Recent) {
			t.Errorf("%x has the list %v, but %x has %v", src, got.Recent, avro, want.Recent)
		}
	})
}
