package jsonplan

import (
	"encoding"
	stdjson "encoding/json"
	"reflect"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/gotype/alias"
	"github.com/weirstream/weir/internal/gotype/jsonfields"
	"github.com/weirstream/weir/internal/gotype/typewalk"
)

// compiler builds the plan of a type. Its maps end the walk of recursive types.
type compiler struct {
	objects map[reflect.Type]*object
	values  map[reflect.Type]*field
	// embedding has the targets of the embedded pointers whose fields are being added.
	embedding []reflect.Type
	parsers   Parsers
	dynamic   *dynamic
	// refused is true if the type gets no plan.
	refused bool
	// readOnly is Plan.readOnly.
	readOnly bool
}

// Compile returns the plan of a type, or nil if the type needs the library.
func Compile(t reflect.Type, parsers Parsers) *Plan {
	c := &compiler{objects: map[reflect.Type]*object{}, values: map[reflect.Type]*field{}, parsers: parsers}
	root := c.value(t)
	// Among the types that need encoding/json are those with hooks that it cannot call.
	if c.refused || hasUnusualHooks(reflect.PointerTo(t)) {
		return nil
	}
	record := root
	for record.kind == reflect.Pointer {
		record = record.elem
	}
	if o := record.nested; o != nil {
		o.isRecord = len(o.fields) > 0
	}
	p := &Plan{root: root, texts: root.appendTexts(nil, 0), onHeap: c.hooksInPlace(t), readOnly: c.readOnly, dynamic: c.dynamic}
	p.scratch.New = func() any { return new([]byte) }
	return p
}

func (c *compiler) refuseIf(condition bool) { c.refused = c.refused || condition }

func (c *compiler) value(t reflect.Type) *field {
	f := c.values[t]
	if f == nil {
		f = new(field)
		c.values[t] = f
		c.describe(f, t)
	}
	return f
}

// describe sets the parts of f that depend on its type.
func (c *compiler) describe(f *field, t reflect.Type) {
	f.typ, f.kind, f.size, f.parse = t, t.Kind(), t.Size(), c.parser(t)
	switch f.kind {
	case reflect.Chan, reflect.Func, reflect.UnsafePointer,
		reflect.Complex64, reflect.Complex128, reflect.Uintptr:
		c.refused = true
	}
	switch {
	case f.parse != nil:
	case f.kind == reflect.Interface:
		c.refuseIf(t != reflect.TypeFor[any]())
		f.indirect, f.dynamic = true, c.dynamicPlan()
	case hasHook(t):
		f.indirect, f.hook = true, c.hook(t)
	case f.kind == reflect.Struct:
		f.nested = c.object(t)
	case f.kind == reflect.Slice && t.Elem().Kind() == reflect.Uint8 && !hasHook(t.Elem()):
		f.indirect = true
	case f.kind == reflect.Pointer, f.kind == reflect.Slice, f.kind == reflect.Array:
		c.refuseIf(f.kind == reflect.Pointer && t.Name() != "") // It lacks the methods of its target.
		f.indirect, f.elem = true, c.value(t.Elem())
	case f.kind == reflect.Map:
		f.indirect, f.key, f.elem = true, c.key(t.Key()), c.value(t.Elem())
		f.native = typewalk.NativeMapOf(t)
		f.entries = typewalk.NewMapEntries(t, !c.mayReferToItself(t.Key()) && !c.mayReferToItself(t.Elem()))
	case t == reflect.TypeFor[stdjson.Number]():
		f.indirect, f.isNumber = true, true
	case f.kind == reflect.String:
		f.shortcut = plainString
	case f.kind == reflect.Int64, f.kind == reflect.Int && f.size == 8:
		f.shortcut = plainInt64
	}
}

func (c *compiler) parser(t reflect.Type) Parser {
	if t == timeType {
		return parseTime
	}
	return c.parsers[t]
}

// hook returns the hook that reads a type, and refuses a type that has only marshalers.
func (c *compiler) hook(t reflect.Type) hook {
	p := reflect.PointerTo(t)
	writesJSON, readsJSON := p.Implements(reflect.TypeFor[stdjson.Marshaler]()), p.Implements(reflect.TypeFor[stdjson.Unmarshaler]())
	writesText, readsText := p.Implements(reflect.TypeFor[encoding.TextMarshaler]()), p.Implements(reflect.TypeFor[encoding.TextUnmarshaler]())
	// encoding/json does not look for the promoted unmarshalers of a struct without a name.
	c.refuseIf(t.Name() == "" || (!readsJSON && !readsText))
	if readsJSON {
		c.readOnly = c.readOnly || !writesJSON
		return jsonMethods
	}
	c.readOnly = c.readOnly || writesJSON || !writesText
	return textMethods
}

func (c *compiler) key(t reflect.Type) *field {
	switch f := c.value(t); {
	case t == timeType:
	case hasHook(t): // A string is written as it is, but read by its hook.
		c.refuseIf(f.hook != textMethods || f.kind == reflect.String || !t.Implements(reflect.TypeFor[encoding.TextMarshaler]()))
	default:
		c.refuseIf(f.isNumber || f.kind != reflect.String && (f.kind < reflect.Int || f.kind > reflect.Uint64))
	}
	return c.value(t)
}

func (c *compiler) object(t reflect.Type) *object {
	p := c.objects[t]
	if p == nil {
		p = new(object)
		c.objects[t] = p
		c.addFields(p, t, 0)
	}
	return p
}

// addFields adds the fields of the struct at an offset. It refuses names that differ at most in
// case, so that no field shadows another.
func (c *compiler) addFields(p *object, t reflect.Type, offset uintptr) {
	for f := range t.Fields() {
		tag := jsonfields.TagOf(f)
		name := tag.Name
		switch {
		case !jsonfields.Reachable(f):
			continue
		case f.Anonymous && tag == (jsonfields.Tag{}) && f.Type.Kind() == reflect.Struct && !hasHook(f.Type):
			c.addFields(p, f.Type, offset+f.Offset)
			continue
		case f.Anonymous && tag == (jsonfields.Tag{}) && f.IsExported() && pointsToPlainStruct(f.Type):
			c.addPromoted(p, f.Type.Elem(), offset+f.Offset)
			continue
		case f.Anonymous:
			c.refuseIf(!f.IsExported() || name == "")
		}
		if name == "" {
			name = f.Name
		}
		added := c.newField(p, name, offset+f.Offset)
		if c.refused {
			return
		}
		c.describe(added, f.Type)
		c.applyOptions(added, tag)
		p.add(added)
	}
}

// newField returns a field for p, without the parts that depend on its type.
func (c *compiler) newField(p *object, name string, offset uintptr) *field {
	c.refuseIf(!isPlainName(name))
	c.refuseIf(slices.ContainsFunc(p.fields, func(other *field) bool { return strings.EqualFold(other.name, name) }))
	return &field{offset: offset, name: name, member: `"` + name + `":`}
}

func pointsToPlainStruct(t reflect.Type) bool {
	return t.Kind() == reflect.Pointer && t.Elem().Kind() == reflect.Struct && !hasHook(t.Elem())
}

// addPromoted adds the fields of the struct t, to which the embedded pointer at an offset points. Only reading needs
// them, because input that the library decodes takes a second pass.
func (c *compiler) addPromoted(p *object, t reflect.Type, offset uintptr) {
	c.refuseIf(slices.Contains(c.embedding, t))
	if c.refused {
		return
	}
	c.readOnly = true
	c.embedding = append(c.embedding, t)
	var target object
	c.addFields(&target, t, 0)
	c.embedding = c.embedding[:len(c.embedding)-1]
	for _, f := range target.fields {
		promoted := c.newField(p, f.name, offset)
		promoted.kind, promoted.indirect = reflect.Pointer, true
		promoted.embedded, promoted.elem = t, f
		p.add(promoted)
	}
}

// applyOptions completes a described field.
func (c *compiler) applyOptions(f *field, tag jsonfields.Tag) {
	for option := range strings.SplitSeq(tag.Options, ",") {
		switch option {
		case "":
		case "omitempty":
			f.omits, f.omitEmpty = true, true
		case "omitzero":
			f.omits, f.omitZero = true, c.zeroTest(f.typ)
		case "string":
			c.refuseIf(f.kind > reflect.Float64 || hasHook(f.typ))
			f.indirect, f.quoted, f.shortcut, f.elem = true, true, noShortcut, c.value(f.typ)
		default:
			c.refused = true
		}
	}
}

// appendTexts appends the offsets of the strings in a value that no pointer, list or map contains.
func (f *field) appendTexts(texts []uintptr, offset uintptr) []uintptr {
	switch {
	case f.kind == reflect.String && !f.indirect:
		return append(texts, offset)
	case f.nested != nil:
		for _, inner := range f.nested.fields {
			texts = inner.appendTexts(texts, offset+inner.offset)
		}
	}
	return texts
}

// mayReferToItself reports whether a hook could store an address within a value of t in that value.
func (c *compiler) mayReferToItself(t reflect.Type) bool {
	return c.hooksInPlace(t) && alias.HasPointers(t)
}

// hooksInPlace reports whether a plan may pass an address within a value of t to a hook.
func (c *compiler) hooksInPlace(t reflect.Type) bool {
	switch {
	case c.parser(t) != nil:
		return false
	case hasHook(t):
		return true
	case t.Kind() == reflect.Array:
		return c.hooksInPlace(t.Elem())
	case t.Kind() == reflect.Struct:
		for f := range t.Fields() {
			if jsonfields.Reachable(f) && c.hooksInPlace(f.Type) {
				return true
			}
		}
	}
	return false
}
