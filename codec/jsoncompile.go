package codec

import (
	"encoding"
	stdjson "encoding/json"
	"reflect"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/gotype/alias"
	"github.com/weirstream/weir/internal/gotype/typewalk"
)

// jsonCompiler builds the plan of a type. Its maps end the walk of recursive types.
type jsonCompiler struct {
	objects map[reflect.Type]*objectPlan
	values  map[reflect.Type]*planField
	// refused is true if the type gets no plan.
	refused bool
}

// planFor returns the plan of a type, or nil if the type needs the library.
func planFor(t reflect.Type) *plan {
	c := &jsonCompiler{objects: map[reflect.Type]*objectPlan{}, values: map[reflect.Type]*planField{}}
	root := c.value(t)
	// Among the types that need encoding/json are those with hooks that it cannot call.
	if c.refused || needsStandard(reflect.PointerTo(t)) {
		return nil
	}
	return &plan{root: root, texts: root.appendTexts(nil, 0), onHeap: hooksInPlace(t)}
}

func (c *jsonCompiler) refuseIf(condition bool) { c.refused = c.refused || condition }

func (c *jsonCompiler) value(t reflect.Type) *planField {
	f := c.values[t]
	if f == nil {
		f = new(planField)
		c.values[t] = f
		c.describe(f, t)
	}
	return f
}

// describe sets the parts of f that depend on its type.
func (c *jsonCompiler) describe(f *planField, t reflect.Type) {
	f.typ, f.kind, f.size, f.fieldType = t, t.Kind(), t.Size(), fieldTypeOf(t)
	switch f.kind {
	case reflect.Interface, reflect.Chan, reflect.Func, reflect.UnsafePointer,
		reflect.Complex64, reflect.Complex128, reflect.Uintptr:
		c.refused = true
	}
	switch {
	case f.fieldType != plainField:
	case hasJSONHook(t):
		f.indirect, f.hook = true, c.hook(t)
	case f.kind == reflect.Struct:
		f.nested = c.object(t)
	case f.kind == reflect.Slice && t.Elem().Kind() == reflect.Uint8 && !hasJSONHook(t.Elem()):
		f.indirect = true
	case f.kind == reflect.Pointer, f.kind == reflect.Slice, f.kind == reflect.Array:
		c.refuseIf(f.kind == reflect.Pointer && t.Name() != "") // It lacks the methods of its target.
		f.indirect, f.elem = true, c.value(t.Elem())
	case f.kind == reflect.Map:
		f.indirect, f.key, f.elem = true, c.key(t.Key()), c.value(t.Elem())
		f.entries = typewalk.NewMapEntries(t, !mayReferToItself(t.Key()) && !mayReferToItself(t.Elem()))
	default:
		c.refuseIf(t == reflect.TypeFor[stdjson.Number]())
	}
}

func fieldTypeOf(t reflect.Type) fieldType {
	if t == timeType {
		return timeField
	}
	return fieldTypes[t]
}

// hook refuses a type that has hooks of different kinds for the two directions.
func (c *jsonCompiler) hook(t reflect.Type) hook {
	p := reflect.PointerTo(t)
	marshals, unmarshals := p.Implements(reflect.TypeFor[stdjson.Marshaler]()), p.Implements(reflect.TypeFor[stdjson.Unmarshaler]())
	// encoding/json does not look for the promoted unmarshalers of a struct without a name.
	c.refuseIf(t.Name() == "" || marshals != unmarshals || !marshals && !isTextual(t))
	if marshals {
		return jsonMethods
	}
	return textMethods
}

func (c *jsonCompiler) key(t reflect.Type) *planField {
	switch f := c.value(t); {
	case t == timeType:
	case hasJSONHook(t): // A string is written as it is, but read by its hook.
		c.refuseIf(f.hook != textMethods || f.kind == reflect.String || !t.Implements(reflect.TypeFor[encoding.TextMarshaler]()))
	default:
		c.refuseIf(f.kind != reflect.String && (f.kind < reflect.Int || f.kind > reflect.Uint64))
	}
	return c.value(t)
}

func (c *jsonCompiler) object(t reflect.Type) *objectPlan {
	p := c.objects[t]
	if p == nil {
		p = new(objectPlan)
		c.objects[t] = p
		c.addFields(p, t, 0)
	}
	return p
}

// addFields adds the fields of the struct at an offset. It refuses names that differ at most in
// case, so that no field shadows another.
func (c *jsonCompiler) addFields(p *objectPlan, t reflect.Type, offset uintptr) {
	for f := range t.Fields() {
		tag := f.Tag.Get("json")
		name, options, _ := strings.Cut(tag, ",")
		switch {
		case tag == "-" || !f.IsExported() && !f.Anonymous:
			continue
		case f.Anonymous && tag == "" && f.Type.Kind() == reflect.Struct && !hasJSONHook(f.Type):
			c.addFields(p, f.Type, offset+f.Offset)
			continue
		case f.Anonymous:
			c.refuseIf(!f.IsExported() || name == "")
		}
		if name == "" {
			name = f.Name
		}
		field := planField{offset: offset + f.Offset, name: name, member: `"` + name + `":`, omitEmpty: options == "omitempty"}
		c.refuseIf(!isPlainName(name) || options != "" && !field.omitEmpty)
		c.refuseIf(slices.ContainsFunc(p.fields, func(other planField) bool { return strings.EqualFold(other.name, name) }))
		if c.refused {
			return
		}
		c.describe(&field, f.Type)
		p.add(field)
	}
}

// appendTexts appends the offsets of the strings in a value that no pointer, list or map contains.
func (f *planField) appendTexts(texts []uintptr, offset uintptr) []uintptr {
	switch {
	case f.kind == reflect.String && !f.indirect:
		return append(texts, offset)
	case f.nested != nil:
		for i := range f.nested.fields {
			field := &f.nested.fields[i]
			texts = field.appendTexts(texts, offset+field.offset)
		}
	}
	return texts
}

// mayReferToItself reports whether a hook could store an address within a value of t in that value.
func mayReferToItself(t reflect.Type) bool { return hooksInPlace(t) && alias.HasPointers(t) }

// hooksInPlace reports whether a plan may pass an address within a value of t to a hook.
func hooksInPlace(t reflect.Type) bool {
	switch {
	case fieldTypeOf(t) != plainField:
		return false
	case hasJSONHook(t):
		return true
	case t.Kind() == reflect.Array:
		return hooksInPlace(t.Elem())
	case t.Kind() == reflect.Struct:
		for f := range t.Fields() {
			if (f.IsExported() || f.Anonymous) && f.Tag.Get("json") != "-" && hooksInPlace(f.Type) {
				return true
			}
		}
	}
	return false
}
