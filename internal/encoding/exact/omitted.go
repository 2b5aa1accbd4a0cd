package exact

import (
	"reflect"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/encoding/schema"
	"github.com/weirstream/weir/internal/gotype/jsonfields"
)

// NewlyOmitted returns a warning for each field of t that the stored schema has, but that the form of the wanted
// schema omits. Only the forms in place of JSON differ from the others in that. Schema evolution cannot notice such
// a field, because it works within the stored form.
func NewlyOmitted(t reflect.Type, stored, wanted string) (notes []change.Note) {
	from, to := schema.FormOf(stored), schema.FormOf(wanted)
	if (from.Base == schema.JSONBase) == (to.Base == schema.JSONBase) {
		return nil
	}
	before := Of(t, from)
	for owner, part := range Of(t, to).Parts {
		for i, use := range part.Fields {
			f, was := owner.Field(i), before.Parts[owner]
			if use != Omitted || was == nil {
				continue
			}
			if was.Leaf == JSON || was.Leaf == NoLeaf && was.Fields[i] != Omitted && strings.Contains(stored, `"name":"`+f.Name+`"`) {
				notes = append(notes, change.Warning.Notef("field %s is dropped, because state now omits it for its tag `%s`", f.Name, f.Tag))
			}
		}
	}
	slices.SortFunc(notes, func(a, b change.Note) int { return strings.Compare(a.Text, b.Text) })
	return notes
}

// OmittedData returns a function that finds an omitted field that is not zero in a value of the root type, and
// returns its name, or "". Locks do not count. The value must be one that the encoder has accepted, so that it
// has no cycle. OmittedData returns nil if the type has no such field.
func (l *Layout) OmittedData() func(v reflect.Value) string {
	o := omissions{own: map[reflect.Type][]int{}, leads: map[reflect.Type]bool{}, layout: l}
	for t, part := range l.Parts {
		if t.Kind() != reflect.Struct {
			continue
		}
		for f := range t.Fields() {
			omitted := part.Leaf == NoLeaf && part.Fields[f.Index[0]] == Omitted || part.Leaf == JSON && f.IsExported() && jsonfields.TagOf(f).Excluded
			if omitted && f.Name != "_" && !isLock(target(f.Type)) {
				o.own[t], o.leads[t] = append(o.own[t], f.Index[0]), true
			}
		}
	}
	for known := 0; known != len(o.leads); {
		known = len(o.leads)
		for t := range l.Parts {
			if slices.ContainsFunc(l.storedParts(t), func(part reflect.Type) bool { return o.leads[part] }) {
				o.leads[t] = true
			}
		}
	}
	if !o.leads[l.Root] {
		return nil
	}
	return o.find
}

// storedParts returns the types that the encoder reaches directly from t.
func (l *Layout) storedParts(t reflect.Type) []reflect.Type {
	if l.Parts[t].Leaf != NoLeaf {
		return nil
	}
	parts := elements(t)
	for i, use := range l.Parts[t].Fields {
		if use == Stored {
			parts = append(parts, t.Field(i).Type)
		}
	}
	return parts
}

type omissions struct {
	layout *Layout
	// own has the indexes of the omitted fields of each struct.
	own map[reflect.Type][]int
	// leads has the types that contain such a struct at any depth.
	leads map[reflect.Type]bool
}

func (o omissions) find(v reflect.Value) (name string) {
	if !v.IsValid() || !o.leads[v.Type()] {
		return ""
	}
	switch t := v.Type(); t.Kind() {
	case reflect.Pointer:
		return o.find(v.Elem())
	case reflect.Struct:
		for _, i := range o.own[t] {
			if !v.Field(i).IsZero() {
				return t.Field(i).Name
			}
		}
		for i, use := range o.layout.Parts[t].Fields {
			if use != Stored {
				continue
			}
			if inner := o.find(v.Field(i)); inner != "" {
				return t.Field(i).Name + "." + inner
			}
		}
	case reflect.Map:
		for it := v.MapRange(); name == "" && it.Next(); {
			name = o.find(it.Value())
		}
	default:
		for i := 0; name == "" && i < v.Len(); i++ {
			name = o.find(v.Index(i))
		}
	}
	return name
}
