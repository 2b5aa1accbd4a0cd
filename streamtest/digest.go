package streamtest

import (
	"encoding/binary"
	"hash/maphash"
	"math"
	"reflect"

	"github.com/weirstream/weir/internal/gotype/typewalk"
)

// digester hashes values. Values between which difference finds no difference have equal hashes.
type digester struct{ seed maphash.Seed }

func newDigester() digester { return digester{maphash.MakeSeed()} }

// maxDigestDepth limits how many references are followed, because records may be cyclic.
const maxDigestDepth = 8

// digest returns the hash of v, which must be addressable.
func (d digester) digest(v reflect.Value) uint64 { return d.sum(v, maxDigestDepth) }

func (d digester) sum(v reflect.Value, deep int) uint64 {
	var h maphash.Hash
	h.SetSeed(d.seed)
	d.write(&h, v, deep)
	return h.Sum64()
}

func (d digester) write(h *maphash.Hash, v reflect.Value, deep int) {
	if t, ok := instant(v); ok {
		number(h, uint64(t.Unix()))
		number(h, uint64(t.Nanosecond()))
		return
	}
	switch v.Kind() {
	case reflect.String:
		number(h, uint64(v.Len()))
		_, _ = h.WriteString(v.String())
	case reflect.Bool:
		var n uint64
		if v.Bool() {
			n = 1
		}
		number(h, n)
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		number(h, uint64(v.Int()))
	case reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64, reflect.Uintptr:
		number(h, v.Uint())
	case reflect.Float32, reflect.Float64:
		float(h, v.Float())
	case reflect.Complex64, reflect.Complex128:
		float(h, real(v.Complex()))
		float(h, imag(v.Complex()))
	case reflect.Struct:
		isMessage := typewalk.IsMessage(v.Type())
		for i := range v.NumField() {
			if !isMessage || sameInEqualMessages(v.Type().Field(i)) {
				d.write(h, field(v, i), deep)
			}
		}
	case reflect.Array:
		for i := range v.Len() {
			d.write(h, v.Index(i), deep)
		}
	case reflect.Slice, reflect.Map, reflect.Pointer, reflect.Interface:
		// Equal Protobuf messages can differ in whether a list or a map is nil or empty.
		isEmpty := v.IsNil() || (v.Kind() == reflect.Slice || v.Kind() == reflect.Map) && v.Len() == 0
		if !isEmpty && deep > 0 {
			d.reference(h, v, deep-1)
		}
	}
}

// sameInEqualMessages reports whether a field has one hash in all equal Protobuf messages. They can differ in their
// caches. A message of the opaque API hides its fields, and may decode those that are messages only on demand.
func sameInEqualMessages(f reflect.StructField) bool {
	return typewalk.IsDeclaredField(f) && (f.IsExported() || !typewalk.HoldsMessage(f.Type))
}

func (d digester) reference(h *maphash.Hash, v reflect.Value, deep int) {
	switch v.Kind() {
	case reflect.Slice:
		number(h, uint64(v.Len()))
		for i := range v.Len() {
			d.write(h, v.Index(i), deep)
		}
	case reflect.Map:
		var all uint64 // A sum does not depend on the iteration order.
		for at := v.MapRange(); at.Next(); {
			all += d.sum(addressable(at.Key()), deep) ^ 3*d.sum(addressable(at.Value()), deep)
		}
		number(h, all)
	case reflect.Interface:
		d.write(h, addressable(v.Elem()), deep)
	case reflect.Pointer:
		d.write(h, v.Elem(), deep)
	}
}

func number(h *maphash.Hash, n uint64) {
	var b [8]byte
	binary.LittleEndian.PutUint64(b[:], n)
	_, _ = h.Write(b[:])
}

func float(h *maphash.Hash, f float64) {
	switch {
	case f == 0: // also -0
		f = 0
	case f != f:
		f = math.NaN()
	}
	number(h, math.Float64bits(f))
}
