//go:build long

package codec_test

import (
	"fmt"
	"math"
	"math/big"
	"math/rand/v2"
	"net"
	"net/netip"
	"net/url"
	"reflect"
	"strings"
	"time"

	"github.com/weirstream/weir/codec"
)

// randomStruct returns a struct type. Only the fieldwise encoder supports anyKeys.
func randomStruct(r *rand.Rand, depth int, anyKeys bool) reflect.Type {
	fields := make([]reflect.StructField, 1+r.IntN(5))
	for i := range fields {
		fields[i] = reflect.StructField{Name: fmt.Sprint("F", i), Type: randomType(r, depth, anyKeys)}
		if i > 0 && r.IntN(8) == 0 {
			fields[i].Tag = `avro:"-"`
		}
	}
	return reflect.StructOf(fields)
}

func randomType(r *rand.Rand, depth int, anyKeys bool) reflect.Type {
	pick := func(values ...any) reflect.Type { return reflect.TypeOf(values[r.IntN(len(values))]) }
	if depth == 0 || r.IntN(5) < 2 {
		return pick(false, int8(0), int16(0), int32(0), int64(0), 0, uint8(0), uint16(0), uint32(0), uint64(0), uint(0),
			float32(0), 0.0, "", "", []byte{}, [3]byte{}, time.Time{}, time.Second, Level(0), netip.Addr{}, planName(""))
	}
	elem := randomType(r, depth-1, anyKeys)
	switch r.IntN(7) {
	case 0:
		return reflect.PointerTo(elem)
	case 1, 2:
		return reflect.SliceOf(elem)
	case 3:
		return reflect.ArrayOf(1+r.IntN(2), elem)
	case 4:
		if anyKeys {
			return reflect.MapOf(pick("", int16(0), Level(0), Plain{}), elem)
		}
		return reflect.MapOf(pick("", planName("")), elem)
	}
	return randomStruct(r, depth-1, anyKeys)
}

// fillWidely sets the zero value v to a random value, often at a limit of its type or of
// the encoding.
func fillWidely(r *rand.Rand, v reflect.Value, depth int) {
	if depth > 8 || r.IntN(8) == 0 {
		return
	}
	bits := uint64(int64(r.Uint64()) >> (r.IntN(2) * r.IntN(64)))
	switch p := v.Addr().Interface().(type) {
	case *time.Time:
		zones := []*time.Location{time.UTC, time.Local, time.FixedZone("x", 5*3600+1800)}
		*p = time.Unix(r.Int64N(26e10), int64(r.IntN(2)*r.IntN(1e9))).In(zones[r.IntN(3)]) // Some years exceed 9999.
		return
	case *net.IP:
		*p = net.IPv4(10, 0, 0, byte(bits))
		return
	case *netip.Addr, *big.Int, *url.URL, *codec.Timestamp:
		if _, ok := p.(*codec.Timestamp); ok {
			v = v.Field(0)
		}
		fill(r, v, 0)
		return
	}
	switch v.Kind() {
	case reflect.Bool:
		v.SetBool(bits&1 == 1)
	case reflect.String:
		texts := []string{"null", "map", "a\xff", fmt.Sprint(bits), strings.Repeat("x", r.IntN(80)), strings.Repeat("y", r.IntN(700))}
		v.SetString(texts[r.IntN(len(texts))])
	case reflect.Float32:
		v.SetFloat(float64(math.Float32frombits(uint32(bits))))
	case reflect.Float64:
		v.SetFloat(math.Float64frombits(bits))
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fillWidely(r, v.Elem(), depth+1)
	case reflect.Slice, reflect.Array:
		n := r.IntN(4)
		if v.Kind() == reflect.Slice {
			if v.Type().Elem().Kind() <= reflect.Float64 && r.IntN(8) == 0 {
				n = r.IntN(100)
			}
			v.Set(reflect.MakeSlice(v.Type(), n, n))
		}
		for i := range v.Len() {
			fillWidely(r, v.Index(i), depth+1)
		}
	case reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
		for range r.IntN(3) {
			key, value := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
			fillWidely(r, key, depth+1)
			fillWidely(r, value, depth+1)
			v.SetMapIndex(key, value)
		}
	case reflect.Struct:
		for _, f := range v.Fields() {
			fillWidely(r, reflect.NewAt(f.Type(), f.Addr().UnsafePointer()).Elem(), depth+1)
		}
	default:
		if v.CanInt() {
			v.SetInt(int64(bits))
		} else if v.CanUint() {
			v.SetUint(bits)
		}
	}
}

// identical is reflect.DeepEqual, except that it compares floats by their bits.
func identical(a, b reflect.Value) bool {
	switch a.Kind() {
	case reflect.Float32, reflect.Float64:
		return math.Float64bits(a.Float()) == math.Float64bits(b.Float())
	case reflect.Interface:
		return a.IsNil() == b.IsNil() && (a.IsNil() || a.Elem().Type() == b.Elem().Type() && identical(a.Elem(), b.Elem()))
	case reflect.Pointer:
		return a.Pointer() == b.Pointer() || !a.IsNil() && !b.IsNil() && identical(a.Elem(), b.Elem())
	case reflect.Slice, reflect.Array:
		same := a.Len() == b.Len() && (a.Kind() == reflect.Array || a.IsNil() == b.IsNil())
		for i := 0; same && i < a.Len(); i++ {
			same = identical(a.Index(i), b.Index(i))
		}
		return same
	case reflect.Map:
		same := a.Len() == b.Len() && a.IsNil() == b.IsNil()
		for it := a.MapRange(); same && it.Next(); {
			same = false
			for other := b.MapRange(); !same && other.Next(); { // A key may hold a pointer.
				same = identical(it.Key(), other.Key()) && identical(it.Value(), other.Value())
			}
		}
		return same
	case reflect.Struct:
		same := true
		for i := 0; same && i < a.NumField(); i++ {
			same = identical(a.Field(i), b.Field(i))
		}
		return same
	}
	return a.Equal(b)
}

// hasMapOrder reports whether v holds a map with several entries, which are encoded in any order.
func hasMapOrder(v reflect.Value) bool {
	found := false
	switch v.Kind() {
	case reflect.Pointer:
		return hasMapOrder(v.Elem())
	case reflect.Slice, reflect.Array:
		for i := range v.Len() {
			found = found || hasMapOrder(v.Index(i))
		}
	case reflect.Map:
		for it := v.MapRange(); it.Next(); {
			found = found || v.Len() > 1 || hasMapOrder(it.Value())
		}
	case reflect.Struct:
		for _, f := range v.Fields() {
			found = found || hasMapOrder(f)
		}
	}
	return found
}
