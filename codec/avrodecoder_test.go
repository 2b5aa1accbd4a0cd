//go:build long

package codec_test

import (
	"bytes"
	"math/rand/v2"
	"reflect"
	"runtime"
	"testing"
	"unsafe"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/testutil/expect"
)

// overwrite changes all memory that the owner of v may change, including spare capacity.
func overwrite(v reflect.Value) {
	switch v.Kind() {
	case reflect.Pointer:
		overwrite(v.Elem())
	case reflect.Slice, reflect.Array:
		if v.Kind() == reflect.Slice {
			v = v.Slice(0, v.Cap())
		}
		for i := range v.Len() {
			overwrite(v.Index(i))
		}
	case reflect.Map:
		for it := v.MapRange(); it.Next(); {
			overwrite(it.Value())
		}
	case reflect.Struct:
		for f, field := range v.Fields() {
			if f.IsExported() {
				overwrite(field)
			}
		}
	}
	switch {
	case !v.CanSet():
	case v.CanInt():
		v.SetInt(-1)
	case v.CanUint():
		v.SetUint(1<<64 - 1)
	case v.CanFloat():
		v.SetFloat(-1.1)
	}
}

// The values of one decoder share blocks. A change of one value, or a failed attempt, must not
// affect another value.
func TestValuesOfADecoderAreIndependent(t *testing.T) {
	t.Parallel()
	r := rand.New(rand.NewPCG(1, 5))
	pairs := declaredPairs(t)
	for range 200 {
		p, _ := codec.LibraryPair(randomStruct(r, 3, false))
		pairs = append(pairs, p)
	}
	for n, p := range pairs {
		d := p.Plan.NewDecoder()
		var kept, want []reflect.Value
		for range 12 {
			v := reflect.New(p.Type)
			fillWidely(r, v.Elem(), 0)
			src, err := p.Encode(v.Interface())
			if err != nil {
				continue
			}
			plain := reflect.New(p.Type)
			got := reflect.New(p.Type)
			changed := reflect.New(p.Type)
			if !p.Plan.Decode(src, plain.UnsafePointer()) {
				continue
			}
			input := bytes.Clone(src)
			d.Decode(input[:r.IntN(len(src)+1)], erased.New(p.Type))
			if !d.Decode(input, erased.RefOf(got)) || !d.Decode(input, erased.RefOf(changed)) {
				t.Fatalf("%v: the decoder declines %x", p.Type, src)
			}
			clear(input)
			overwrite(changed)
			kept, want = append(kept, got), append(want, plain)
		}
		if n%50 == 0 {
			runtime.GC()
		}
		for i := range kept {
			if !identical(kept[i], want[i]) {
				t.Fatalf("%v: got\n%#v, want\n%#v", p.Type, kept[i].Elem(), want[i].Elem())
			}
		}
	}
}

func TestDecoderRarelyAllocates(t *testing.T) {
	expect.SkipUnlessBorrowing(t)
	p := pairOf[planProfile](t)
	src, _ := p.Encode(&sampleProfile)
	d := p.Plan.NewDecoder()
	var kept []int64
	n := testing.AllocsPerRun(5, func() {
		for range 100 {
			var v planProfile
			d.Decode(src, erased.RefTo(&v))
			kept = v.Recent
		}
	})
	if n > 12 || len(kept) != 10 {
		t.Errorf("%v allocations to decode 100 values", n)
	}
}

func TestPlanEncodesNumbersOfEveryLength(t *testing.T) {
	p := pairOf[[]int64](t)
	var list []int64
	for shift := range 64 {
		for delta := range int64(3) {
			list = append(list, 1<<shift-1+delta, -1<<shift-1+delta, delta)
		}
	}
	for n := range list {
		part := list[max(0, n-4):n]
		want, _ := p.Encode(&part)
		if got, ok := p.Plan.Append(nil, unsafe.Pointer(&part)); !ok || !bytes.Equal(got, want) || !compareDecoding(t, p, want) {
			t.Fatalf("%v is encoded as %x, want %x", part, got, want)
		}
	}
}
