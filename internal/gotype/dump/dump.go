// Package dump describes any value as one line of printable text, for dead letters and messages.
//
// Unlike the verb %+v, it follows pointers and interfaces, quotes strings, and calls no String
// method, so that the text holds all data of the value:
//
//	{ID:7 Note:&"a\xff" Price:NaN Tags:["x" "y"] Counts:map["k":1] Raw:bytes("\x00") Extra:int(1)}
//
// Unexported fields are included. A time is written in RFC 3339, and a value in an interface of
// type error as its message. A pointer, map or slice that occurs several times is written once,
// after a label such as "#1=", and is "#1" from then on. No other goroutine may change the value.
package dump

import (
	"fmt"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/weirstream/weir/internal/gotype/typewalk"
)

// Value returns the text of a value.
func Value(v any) string { return Prefix(v, math.MaxInt) }

// Prefix is like [Value], but cuts a text that is longer than limit bytes and appends "…". The
// limit must not be negative.
func Prefix(v any, limit int) string {
	d := dumper{limit: limit, seen: map[reference]int{}, shared: map[reference]bool{}}
	d.value(reflect.ValueOf(v))
	if len(d.shared) > 0 { // The first pass has found the references that need labels.
		d = dumper{limit: limit, seen: map[reference]int{}, shared: d.shared}
		d.value(reflect.ValueOf(v))
	}
	if !d.full() {
		return string(d.text)
	}
	for limit > 0 && !utf8.RuneStart(d.text[limit]) {
		limit--
	}
	return string(d.text[:limit]) + "…"
}

// reference identifies a pointer, a map or a slice.
type reference struct {
	address uintptr
	length  int
	of      reflect.Type
}

type dumper struct {
	text  []byte
	limit int
	// seen holds the label of each visited reference, or 0. If it is nil, no reference is followed.
	seen   map[reference]int
	shared map[reference]bool
	labels int
}

func (d *dumper) full() bool     { return len(d.text) > d.limit }
func (d *dumper) write(s string) { d.text = append(d.text, s...) }

func (d *dumper) quote(s string) {
	if len(s)-utf8.UTFMax > d.limit {
		s = s[:d.limit+utf8.UTFMax]
	}
	d.text = strconv.AppendQuote(d.text, s)
}

func (d *dumper) value(v reflect.Value) {
	if d.full() {
		return
	}
	switch kind := v.Kind(); {
	case kind == reflect.Invalid:
		d.write("nil")
	case kind == reflect.String:
		d.quote(v.String())
	case kind == reflect.Bool:
		d.text = strconv.AppendBool(d.text, v.Bool())
	case v.CanInt():
		d.text = strconv.AppendInt(d.text, v.Int(), 10)
	case v.CanUint():
		d.text = strconv.AppendUint(d.text, v.Uint(), 10)
	case v.CanFloat():
		d.text = strconv.AppendFloat(d.text, v.Float(), 'g', -1, v.Type().Bits())
	case v.CanComplex():
		d.write(strconv.FormatComplex(v.Complex(), 'g', -1, v.Type().Bits()))
	case kind == reflect.Struct:
		d.fields(addressable(v))
	case kind == reflect.Array:
		d.elements(addressable(v))
	case v.IsNil():
		d.write("nil")
	case kind == reflect.Interface:
		d.dynamic(v)
	case kind == reflect.Pointer, kind == reflect.Map, kind == reflect.Slice:
		d.follow(v)
	default:
		d.write("<" + v.Type().String() + ">")
	}
}

func addressable(v reflect.Value) reflect.Value {
	if v.CanAddr() {
		return v
	}
	copied := reflect.New(v.Type()).Elem()
	copied.Set(v)
	return copied
}

func (d *dumper) follow(v reflect.Value) {
	ref := reference{address: v.Pointer(), of: v.Type()}
	if v.Kind() != reflect.Pointer {
		ref.length = v.Len()
	}
	label, seen := d.seen[ref]
	switch {
	case d.seen == nil:
		d.write("&")
		return
	case v.Kind() != reflect.Pointer && ref.length == 0: // It cannot be part of a cycle.
	case seen:
		d.shared[ref] = true
		d.text = fmt.Appendf(d.text, "#%d", label)
		return
	case d.shared[ref]:
		d.labels++
		d.seen[ref] = d.labels
		d.text = fmt.Appendf(d.text, "#%d=", d.labels)
	default:
		d.seen[ref] = 0
	}
	switch v.Kind() {
	case reflect.Pointer:
		d.write("&")
		d.value(v.Elem())
	case reflect.Map:
		d.entries(v)
	default:
		d.elements(v)
	}
}

// dynamic writes the content of an interface with its type.
func (d *dumper) dynamic(v reflect.Value) {
	if message, ok := errorMessage(v); ok {
		d.write("error(")
		d.quote(message)
	} else {
		d.write(v.Elem().Type().String() + "(")
		d.value(v.Elem())
	}
	d.write(")")
}

func errorMessage(v reflect.Value) (message string, ok bool) {
	if v.Type() != reflect.TypeFor[error]() {
		return "", false
	}
	defer func() { _ = recover() }() // The Error method of a nil pointer may panic.
	return v.Interface().(error).Error(), true
}

func (d *dumper) fields(v reflect.Value) {
	t := v.Type()
	if t.ConvertibleTo(reflect.TypeFor[time.Time]()) {
		d.text = v.Convert(reflect.TypeFor[time.Time]()).Interface().(time.Time).AppendFormat(d.text, time.RFC3339Nano)
		return
	}
	if isRuntimeState(t) {
		d.write("<" + t.String() + ">")
		return
	}
	d.write("{")
	for i := 0; i < t.NumField() && !d.full(); i++ {
		if i > 0 {
			d.write(" ")
		}
		f := t.Field(i)
		d.write(f.Name + ":")
		// NewAt gives full access to an unexported field.
		d.value(reflect.NewAt(f.Type, v.Field(i).Addr().UnsafePointer()).Elem())
	}
	d.write("}")
}

// isRuntimeState reports whether a struct holds no data of a record, but leads to memory that other
// goroutines change.
func isRuntimeState(t reflect.Type) bool {
	switch t.PkgPath() {
	case "sync", "context", "reflect":
		return true
	}
	return typewalk.IsProtobufRuntime(t)
}

func (d *dumper) elements(v reflect.Value) {
	if v.Type().Elem() == reflect.TypeFor[byte]() {
		d.write("bytes(")
		d.quote(string(v.Bytes()[:min(v.Len(), d.limit)]))
		d.write(")")
		return
	}
	d.write("[")
	for i := 0; i < v.Len() && !d.full(); i++ {
		if i > 0 {
			d.write(" ")
		}
		d.value(v.Index(i))
	}
	d.write("]")
}

// entries writes a map in the order of the texts of its keys.
func (d *dumper) entries(v reflect.Value) {
	type entry struct {
		order      string
		key, value reflect.Value
	}
	entries := make([]entry, 0, v.Len())
	for key, value := range v.Seq2() {
		order := dumper{limit: d.limit}
		order.value(key)
		entries = append(entries, entry{string(order.text), key, value})
	}
	slices.SortFunc(entries, func(a, b entry) int { return strings.Compare(a.order, b.order) })
	d.write("map[")
	for i := 0; i < len(entries) && !d.full(); i++ {
		if i > 0 {
			d.write(" ")
		}
		d.value(entries[i].key)
		d.write(":")
		d.value(entries[i].value)
	}
	d.write("]")
}
