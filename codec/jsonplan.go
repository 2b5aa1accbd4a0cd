package codec

import (
	"encoding"
	stdjson "encoding/json"
	"reflect"
	"strings"
	"unsafe"
)

// plan is the fast path that writes and reads a simple struct as JSON through field offsets,
// without reflection. Types without a plan, and any unusual input, fall back to the JSON library.
type plan struct {
	fields []planField
	// lengths has bit n set if some name has n bytes.
	lengths uint64
	// texts holds the offsets of all string fields, including the fields of nested structs.
	texts []uintptr
}

// planField is a field of a plan: a basic kind, a fieldType, or a nested struct with its own plan.
type planField struct {
	offset    uintptr
	kind      reflect.Kind
	omitEmpty bool
	fieldType fieldType
	index     int // in the plan
	name      string
	member    string // "name":
	nested    *plan
	// word holds the first 8 bytes of member. mask selects the bytes in use if member is shorter.
	word, mask uint64
}

var jsonHooks = []reflect.Type{
	reflect.TypeFor[stdjson.Marshaler](), reflect.TypeFor[stdjson.Unmarshaler](),
	reflect.TypeFor[encoding.TextMarshaler](), reflect.TypeFor[encoding.TextUnmarshaler](),
}

// planFor returns the plan of a struct type, or nil if the type needs the library.
func planFor(t reflect.Type) *plan {
	if t.Kind() != reflect.Struct || hasJSONHook(t) {
		return nil
	}
	p := &plan{}
	names := map[string]bool{}
	for i := range t.NumField() {
		f := t.Field(i)
		tag := f.Tag.Get("json")
		switch {
		case f.Anonymous:
			return nil
		case !f.IsExported() || tag == "-":
			continue
		}
		field, ok := planFieldFor(f, tag)
		folded := strings.ToLower(field.name)
		if !ok || names[folded] {
			return nil
		}
		names[folded] = true
		p.add(field)
	}
	return p
}

func planFieldFor(f reflect.StructField, tag string) (planField, bool) {
	name, options, _ := strings.Cut(tag, ",")
	if name == "" {
		name = f.Name
	}
	field := planField{offset: f.Offset, kind: f.Type.Kind(), name: name, member: `"` + name + `":`, omitEmpty: options == "omitempty"}
	if !isPlainName(name) || options != "" && !field.omitEmpty {
		return field, false
	}
	if field.fieldType = fieldTypes[f.Type]; f.Type == timeType {
		field.fieldType = timeField
	}
	if field.fieldType != plainField {
		return field, true
	}
	if hasJSONHook(f.Type) || f.Type == reflect.TypeFor[stdjson.Number]() {
		return field, false
	}
	switch field.kind {
	case reflect.Struct:
		field.nested = planFor(f.Type)
		return field, field.nested != nil
	case reflect.Bool, reflect.String, reflect.Float32, reflect.Float64,
		reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64,
		reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		return field, true
	}
	return field, false
}

func (p *plan) add(f planField) {
	f.index = len(p.fields)
	for i := range min(8, len(f.member)) {
		f.word |= uint64(f.member[i]) << (8 * i)
		f.mask |= 0xFF << (8 * i)
	}
	p.fields = append(p.fields, f)
	p.lengths |= 1 << len(f.name)
	if f.kind == reflect.String {
		p.texts = append(p.texts, f.offset)
	}
	if f.nested != nil {
		for _, o := range f.nested.texts {
			p.texts = append(p.texts, f.offset+o)
		}
	}
}

// isPlainName reports whether name consists of 1 to 63 ASCII letters, digits and underscores, which
// need no escaping in JSON.
func isPlainName(name string) bool {
	for _, c := range []byte(name) {
		if c != '_' && (c < '0' || c > '9') && (c|0x20 < 'a' || c|0x20 > 'z') {
			return false
		}
	}
	return len(name) > 0 && len(name) < 64
}

func hasJSONHook(t reflect.Type) bool {
	for _, h := range jsonHooks {
		if reflect.PointerTo(t).Implements(h) {
			return true
		}
	}
	return false
}

// find returns the field with an ASCII name, or nil. ok is false if the name may match a field
// case-insensitively, which the library must handle.
func (p *plan) find(name []byte) (f *planField, ok bool) {
	if len(name) >= 64 || p.lengths&(1<<len(name)) == 0 {
		return nil, true
	}
	ok = true
	for i := range p.fields {
		if !equalIgnoringCaseBit(p.fields[i].name, name) {
			continue
		}
		if string(name) == p.fields[i].name {
			return &p.fields[i], true
		}
		ok = false
	}
	return nil, ok
}

// equalIgnoringCaseBit compares a and b, ignoring the bit that distinguishes the case of ASCII
// letters.
func equalIgnoringCaseBit(a string, b []byte) bool {
	if len(a) != len(b) {
		return false
	}
	for i := range b {
		if (a[i]^b[i])&^0x20 != 0 {
			return false
		}
	}
	return true
}

// copyStrings copies the strings of n consecutive values of the given size into one block of
// memory, so that they no longer alias the input.
func (p *plan) copyStrings(base unsafe.Pointer, n int, size uintptr) {
	total := 0
	for i := range uintptr(n) {
		for _, o := range p.texts {
			total += len(*(*string)(unsafe.Add(base, i*size+o)))
		}
	}
	block := make([]byte, 0, total)
	for i := range uintptr(n) {
		for _, o := range p.texts {
			s := (*string)(unsafe.Add(base, i*size+o))
			from := len(block)
			block = append(block, *s...)
			*s = unsafe.String(unsafe.SliceData(block[from:]), len(*s))
		}
	}
}
