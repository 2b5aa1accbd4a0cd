package exact

import (
	"reflect"
	"strings"

	"github.com/weirstream/weir/internal/encoding/schema"
	"github.com/weirstream/weir/internal/gotype/jsonfields"
	"github.com/weirstream/weir/internal/gotype/marshaler"
	"github.com/weirstream/weir/internal/gotype/typewalk"
)

// Layout holds the decisions for a type and all its parts. It does not change after Of has returned.
type Layout struct {
	Root reflect.Type
	Form schema.Form
	// Parts has each type that the encoder reaches.
	Parts map[reflect.Type]*Part
	// Hidden lists the parts that the base hides by a json tag or a marshaler.
	Hidden []Hidden
	// BaseAlters is true if a base other than JSON would change a value, other than by its rules for nil and
	// for time zones.
	BaseAlters bool
	// HasTime is true if a part is a time. HasNil is true if a base could lose that a part is nil.
	HasTime, HasNil bool
	// HasMessage is true if a part has the leaf Message.
	HasMessage bool
	// JSONMessages has the generated messages with the leaf JSON.
	JSONMessages []reflect.Type

	// inlined has the embedded structs whose fields the base stores, whatever marshalers they have.
	inlined map[reflect.Type]bool
}

// Part holds the decisions for one type.
type Part struct {
	Leaf Leaf
	// ZeroIsEmpty is true if the zero value is stored as empty text, because the marshalers cannot handle it.
	ZeroIsEmpty bool
	// Fields has an element for each field of a struct that is not a leaf.
	Fields []Use
	// Writable lists the maps that a decoder makes if they are nil, each as a path of field indexes.
	Writable [][]int
}

// Use is the way in which a field is stored.
type Use uint8

const (
	// Stored is for a field that is stored by the rules of its type.
	Stored Use = iota
	// Omitted is for a field that comes back zero.
	Omitted
	// AsJSON is for a field that only JSON can store, such as an interface.
	AsJSON
	// ZeroIfNil is Stored for an embedded pointer whose nil comes back as a pointer to a zero struct.
	ZeroIfNil
)

// Of returns the layout of t in an exact form. It accepts every type; the encoder refuses the parts that it
// cannot store.
func Of(t reflect.Type, form schema.Form) *Layout {
	l := &Layout{Root: t, Form: form, Parts: map[reflect.Type]*Part{}, inlined: map[reflect.Type]bool{}}
	if form.Base == schema.AvroBase || form.Base == schema.JSONBase {
		l.findInlined(t, map[reflect.Type]bool{})
	}
	l.add(t, t.String())
	return l
}

func (l *Layout) replacesJSON() bool { return l.Form.Base == schema.JSONBase }

// add adds t and its parts. path names the first use of t.
func (l *Layout) add(t reflect.Type, path string) {
	if l.Parts[t] != nil {
		return
	}
	part := &Part{Leaf: l.leaf(t)}
	l.Parts[t] = part
	kind := t.Kind()
	l.BaseAlters = l.BaseAlters || l.baseCallsOneWay(t, part.Leaf)
	l.HasTime = l.HasTime || part.Leaf == Time
	l.HasMessage = l.HasMessage || part.Leaf == Message
	if part.Leaf == JSON && typewalk.MessageOf(t) != nil {
		l.JSONMessages = append(l.JSONMessages, t)
	}
	l.HasNil = l.HasNil || kind == reflect.Slice || kind == reflect.Map || kind == reflect.Pointer && t.Elem().Kind() == reflect.Pointer
	part.ZeroIsEmpty = l.replacesJSON() && needsEmptyZero(t, part.Leaf)
	l.noteMask(t, part.Leaf, path)
	if l.replacesJSON() && !l.Form.Row {
		part.Writable = mapsThatJSONMakes(t)
	}
	switch {
	case part.Leaf == JSON && l.replacesJSON():
		l.noteJSONLeaf(t, path)
	case part.Leaf != NoLeaf:
	case kind == reflect.Struct:
		l.addFields(part, t, path)
	case kind == reflect.Map:
		if t.Key().Kind() != reflect.String { // The marshalers of such a key are ignored.
			l.add(t.Key(), path+"[key]")
		}
		l.add(t.Elem(), path+"[]")
	case kind == reflect.Pointer || kind == reflect.Slice || kind == reflect.Array:
		l.add(t.Elem(), path)
	}
}

func (l *Layout) addFields(part *Part, t reflect.Type, path string) {
	for f := range t.Fields() {
		use, at := l.use(f), path+"."+f.Name
		part.Fields = append(part.Fields, use)
		l.noteHidden(f, use, at)
		if use == Omitted || use == AsJSON {
			continue
		}
		l.add(f.Type, at)
		l.HasNil = l.HasNil || f.Type.Kind() == reflect.Pointer && l.inlines(f)
		l.BaseAlters = l.BaseAlters || l.Form.Base == schema.AvroBase && schema.TagAffectsValues(f.Tag.Get("avro"))
	}
}

func (l *Layout) use(f reflect.StructField) Use {
	hidden, tagged := jsonfields.TagOf(f).Excluded, marshaler.Omitted(f)
	switch {
	case tagged && (!l.replacesJSON() || !jsonfields.Reachable(f) || isLock(f.Type)):
		return Omitted
	case l.Form == schema.Form{Base: schema.AvroBase} && f.Type.Kind() == reflect.Pointer && l.inlines(f):
		return ZeroIfNil
	case !l.replacesJSON():
	case hidden && (!l.storable(f.Type) || mayCycle(f.Type, mayBeStored)):
		return Omitted
	case tagged && !l.storable(f.Type): // JSON ignores the tag avro:"-".
		return AsJSON
	}
	return Stored
}

// inlines reports whether the base puts the fields of f into the enclosing record.
func (l *Layout) inlines(f reflect.StructField) bool {
	if target(f.Type).Kind() != reflect.Struct {
		return false
	}
	if l.replacesJSON() {
		return f.Anonymous && jsonfields.TagOf(f).Name == ""
	}
	name, options, _ := strings.Cut(f.Tag.Get("avro"), ",")
	return f.Anonymous && name == "" || options == "inline"
}

// Flattens reports whether the schema lists the fields of f in the enclosing record, as JSON does. A field can
// then move into or out of an embedded struct.
func (l *Layout) Flattens(f reflect.StructField) bool {
	return l.replacesJSON() && f.Type.Kind() == reflect.Struct && l.inlines(f) && l.Parts[f.Type].Leaf == NoLeaf
}

// findInlined fills l.inlined. The marshaler of such a struct has never stored it, and may leave out a field.
func (l *Layout) findInlined(t reflect.Type, seen map[reflect.Type]bool) {
	if seen[t] || marshaler.Text(t) && !l.inlined[t] {
		return
	}
	seen[t] = true
	for _, part := range elements(t) {
		l.findInlined(part, seen)
	}
	if t.Kind() != reflect.Struct || l.replacesJSON() && marshaler.JSON(t) {
		return
	}
	for f := range t.Fields() {
		if l.inlines(f) && !hasUnexported(target(f.Type)) {
			l.inlined[target(f.Type)] = true
		}
		if f.IsExported() && (l.replacesJSON() || !marshaler.Omitted(f)) {
			l.findInlined(f.Type, seen)
		}
	}
}
