package sampling

import (
	"encoding/hex"
	"math/big"
	"net/netip"
	"reflect"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/weirstream/weir/internal/gotype/typewalk"
)

const (
	// maxText is the length, in bytes, at which the text of a record is cut.
	maxText = 2 << 10
	// maxNesting limits the depth of values. Pointers and interfaces count as levels.
	maxNesting = 48
	// maxSteps limits the values and fields that are visited for one record.
	maxSteps = 8 * maxText
	// maxCopy is the size, in bytes, of the largest value that the formatter copies.
	maxCopy = 64 << 10
)

// format returns a record as one line of valid UTF-8 in a form like JSON, and reports whether a part
// is missing. The text differs from JSON in that strings have Go's escapes, and NaN and the
// infinities are bare words.
//
// format runs on a stage's goroutine. Unlike package dump, it therefore takes bounded time for a value
// of any size, and calls no method of a user's type.
func format(record any) (text string, truncated bool) {
	var f formatter
	f.record(record)
	if len(f.text) <= maxText {
		return string(f.text), f.incomplete
	}
	n := maxText
	for !utf8.RuneStart(f.text[n]) {
		n--
	}
	return string(f.text[:n]), true
}

// reference identifies a pointer, a map or a slice.
type reference struct {
	address uintptr
	length  int
	of      reflect.Type
}

type formatter struct {
	text         []byte
	depth, steps int
	// path holds the references that lead to the current value.
	path []reference
	// foreign is true below an unexported field or a pointer, where a record may refer to data that
	// other goroutines change. The record itself may be a pointer, and so may the parts of a protobuf
	// message, in which inMessage is true.
	foreign, inMessage bool
	// incomplete is true if something was left out, other than by the cut at maxText.
	incomplete bool
}

func (f *formatter) record(record any) {
	// A sample must not fail the job, whatever the record holds. A string or a slice that another
	// goroutine is changing may point to unmapped memory.
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if recover() != nil {
			f.incomplete = true
		}
	}()
	f.value(reflect.ValueOf(record))
}

// more counts a step, and reports whether the formatter may take it.
func (f *formatter) more() bool {
	f.steps++
	if f.steps > maxSteps {
		f.incomplete = true
		return false
	}
	return len(f.text) <= maxText
}

func (f *formatter) write(s string) { f.text = append(f.text, s...) }

// room returns how many bytes of a string are enough to reach the cut without splitting a character
// before it.
func (f *formatter) room() int { return max(0, maxText-len(f.text)) + utf8.UTFMax }

func (f *formatter) quote(s string) { f.text = strconv.AppendQuote(f.text, s[:min(len(s), f.room())]) }

// opaque writes the type of a value in place of its content.
func (f *formatter) opaque(t reflect.Type) { f.quote("<" + t.String() + ">") }

// separate writes a comma, unless the list that starts at the offset is still empty.
func (f *formatter) separate(start int) {
	if len(f.text) > start {
		f.write(", ")
	}
}

func (f *formatter) value(v reflect.Value) {
	if !f.more() {
		return
	}
	if f.depth == maxNesting {
		f.quote("…")
		f.incomplete = true
		return
	}
	f.depth++
	defer func() { f.depth-- }()
	switch kind := v.Kind(); {
	case kind == reflect.Invalid:
		f.write("null")
	case kind == reflect.String:
		f.quote(v.String())
	case kind == reflect.Bool:
		f.text = strconv.AppendBool(f.text, v.Bool())
	case v.Type() == reflect.TypeFor[time.Duration]():
		f.quote(time.Duration(v.Int()).String())
	case v.CanInt():
		f.text = strconv.AppendInt(f.text, v.Int(), 10)
	case v.CanUint():
		f.text = strconv.AppendUint(f.text, v.Uint(), 10)
	case v.CanFloat():
		f.float(v.Float(), v.Type().Bits())
	case v.CanComplex():
		f.quote(strconv.FormatComplex(v.Complex(), 'g', -1, v.Type().Bits()))
	case kind == reflect.Struct:
		f.structure(addressable(v))
	case kind == reflect.Array:
		f.elements(v)
	case v.IsNil():
		f.write("null")
	case kind == reflect.Interface:
		f.value(v.Elem())
	case kind == reflect.Pointer, kind == reflect.Map, kind == reflect.Slice:
		f.follow(v)
	default:
		f.opaque(v.Type())
	}
}

// float writes an exponent only where encoding/json does.
func (f *formatter) float(x float64, bits int) {
	notation := byte('f')
	if abs := max(x, -x); abs != 0 && (abs < 1e-6 || abs >= 1e21) {
		notation = 'e'
	}
	f.text = strconv.AppendFloat(f.text, x, notation, -1, bits)
}

// addressable returns v or a copy whose unexported fields can be read in full. It does not copy a
// large value.
func addressable(v reflect.Value) reflect.Value {
	if v.CanAddr() || !v.CanInterface() || v.Type().Size() > maxCopy {
		return v
	}
	copied := reflect.New(v.Type()).Elem()
	copied.Set(v)
	return copied
}

func (f *formatter) follow(v reflect.Value) {
	ref := reference{address: v.Pointer(), of: v.Type()}
	if v.Kind() == reflect.Slice {
		ref.length = v.Len()
	}
	if slices.Contains(f.path, ref) {
		f.quote("<cycle>")
		return
	}
	f.path = append(f.path, ref)
	switch v.Kind() {
	case reflect.Pointer:
		foreign := f.foreign
		f.foreign = foreign || f.depth > 1 && !f.inMessage && !isMessage(v.Type().Elem())
		f.value(v.Elem())
		f.foreign = foreign
	case reflect.Map:
		f.entries(v)
	default:
		f.elements(v)
	}
	f.path = f.path[:len(f.path)-1]
}

func (f *formatter) structure(v reflect.Value) {
	t := v.Type()
	if f.wellKnown(v) {
		return
	}
	f.steps += t.NumField()
	if isShared(t) {
		f.opaque(t)
		return
	}
	message := typewalk.IsMessageOfAnyGenerator(t)
	foreign := f.foreign
	inMessage := f.inMessage
	defer func() { f.foreign, f.inMessage = foreign, inMessage }()
	f.inMessage = inMessage || message
	f.write("{")
	for i, start := 0, len(f.text); i < t.NumField() && f.more(); i++ {
		field, value := t.Field(i), v.Field(i)
		if field.Name == "_" || message && !typewalk.IsDeclaredField(field) {
			continue
		}
		if value.CanAddr() { // NewAt gives full access to an unexported field.
			value = reflect.NewAt(field.Type, value.Addr().UnsafePointer()).Elem()
		}
		f.separate(start)
		f.quote(typewalk.OpenName(field))
		f.write(": ")
		f.foreign = foreign || !field.IsExported() && !f.inMessage
		f.value(value)
	}
	f.write("}")
}

// wellKnown writes a struct whose fields would mean nothing to a reader, and reports whether v is such
// a struct.
func (f *formatter) wellKnown(v reflect.Value) bool {
	if !v.CanAddr() || !v.CanInterface() {
		return false
	}
	if instant := reflect.TypeFor[time.Time](); v.Type().ConvertibleTo(instant) {
		f.quote(v.Convert(instant).Interface().(time.Time).UTC().Format(time.RFC3339Nano))
		return true
	}
	switch x := v.Addr().Interface().(type) {
	case *netip.Addr:
		f.quote(x.String())
	case *big.Int:
		if x.BitLen() > maxText {
			return false
		}
		f.text = x.Append(f.text, 10)
	case *dynamicpb.Message:
		if f.foreign { // It keeps its fields in a map.
			f.opaque(v.Type())
			break
		}
		f.dynamicMessage(x)
	default:
		return false
	}
	return true
}

// isShared reports whether other goroutines may change a struct while a record refers to it. Such a
// struct is not read.
func isShared(t reflect.Type) bool {
	switch t.PkgPath() {
	case "sync", "sync/atomic", "context", "reflect", "time", "os":
		return true
	}
	if typewalk.IsProtobufRuntime(t) {
		return true
	}
	for field := range t.Fields() {
		switch field.Type {
		case reflect.TypeFor[sync.Mutex](), reflect.TypeFor[*sync.Mutex](), reflect.TypeFor[sync.RWMutex](), reflect.TypeFor[*sync.RWMutex]():
			return true
		}
	}
	return false
}

// elements writes a slice of bytes as a string, an array of bytes, such as a UUID, in hexadecimal, and
// anything else as a list.
func (f *formatter) elements(v reflect.Value) {
	switch isBytes := v.Type().Elem() == reflect.TypeFor[byte](); {
	case isBytes && v.Kind() == reflect.Slice:
		f.quote(string(v.Bytes()[:min(v.Len(), f.room())]))
	case isBytes:
		prefix := make([]byte, min(v.Len(), f.room()))
		for i := range prefix {
			prefix[i] = byte(v.Index(i).Uint())
		}
		f.quote(hex.EncodeToString(prefix))
	default:
		f.write("[")
		for i, start := 0, len(f.text); i < v.Len() && f.more(); i++ {
			f.separate(start)
			f.value(v.Index(i))
		}
		f.write("]")
	}
}

func (f *formatter) entries(v reflect.Value) {
	if f.foreign { // Iterating over a map during a write ends the process, and recover cannot prevent that.
		f.opaque(v.Type())
		return
	}
	if t := v.Type(); t.Key().Size()+t.Elem().Size() > maxCopy { // Iteration copies each entry.
		f.opaque(t)
		f.incomplete = true
		return
	}
	f.object(v.Seq2())
}

// object writes entries in the order of the texts of their keys. It stops reading entries when their
// keys alone reach the cut, so it shows an arbitrary part of a large map.
func (f *formatter) object(all func(yield func(key, value reflect.Value) bool)) {
	type entry struct {
		key   string
		value reflect.Value
	}
	var entries []entry
	start := len(f.text)
	for key, value := range all {
		if !f.more() {
			break
		}
		from := len(f.text)
		f.value(key)
		if len(f.text) > maxText && len(entries) > 0 { // The key may be cut, and must not be sorted first.
			f.incomplete = true
			break
		}
		text := string(f.text[from:])
		if !strings.HasPrefix(text, `"`) {
			text = strconv.Quote(text)
		}
		entries = append(entries, entry{text, value})
		f.write(": 0") // The shortest value.
	}
	f.text = f.text[:start]
	slices.SortFunc(entries, func(a, b entry) int { return strings.Compare(a.key, b.key) })
	f.write("{")
	for i := 0; i < len(entries) && f.more(); i++ {
		f.separate(start + 1)
		f.write(entries[i].key + ": ")
		f.value(entries[i].value)
	}
	f.write("}")
}
