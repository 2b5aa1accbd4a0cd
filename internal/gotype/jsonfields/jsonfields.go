// Package jsonfields parses the json tag, lists the fields of a struct as encoding/json names them, and
// finds the fields that a document leaves zero by mistake.
package jsonfields

import (
	"cmp"
	"reflect"
	"slices"
	"strings"
)

// Member is a field as encoding/json names it.
type Member struct {
	Name string
	// Field is declared by the struct Owner. Its Index is the path from the outermost struct.
	Field  reflect.StructField
	Owner  reflect.Type
	Quoted bool // The tag has the option string.
	// Excluded is true for a field with the tag json:"-", which only All returns.
	Excluded bool
}

// Of returns the fields of a struct and of the structs that it embeds,
// including hidden ones.
func Of(t reflect.Type) []Member {
	return slices.DeleteFunc(All(t), func(m Member) bool { return m.Excluded })
}

// All is like Of, but also returns the fields that a tag excludes.
func All(t reflect.Type) []Member { return appendMembers(nil, t, nil, nil) }

// appendMembers appends the fields of t, which is embedded in the structs outer at the path index.
func appendMembers(members []Member, t reflect.Type, index []int, outer []reflect.Type) []Member {
	if slices.Contains(outer, t) {
		return members
	}
	for f := range t.Fields() {
		f.Index = slices.Concat(index, f.Index)
		tag, inner := TagOf(f), f.Type
		if inner.Kind() == reflect.Pointer {
			inner = inner.Elem()
		}
		switch embedded := f.Anonymous && inner.Kind() == reflect.Struct; {
		case embedded && tag.Name == "":
			members = appendMembers(members, inner, f.Index, append(outer, t))
		case embedded || f.IsExported() || tag.Excluded:
			members = append(members, Member{cmp.Or(tag.Name, f.Name), f, t, tag.Quoted(), tag.Excluded})
		}
	}
	return members
}

// TypeOf returns the type of the field that takes a property, or nil.
func TypeOf(members []Member, property string) reflect.Type {
	m, _ := Find(members, property)
	return m.Field.Type
}

// Find returns the field that takes a property. As in encoding/json, an exact name comes
// first, and a field hides those embedded deeper.
func Find(members []Member, property string) (_ Member, ok bool) {
	at := slices.IndexFunc(members, func(m Member) bool { return m.Name == property })
	if at < 0 {
		at = slices.IndexFunc(members, func(m Member) bool { return strings.EqualFold(m.Name, property) })
	}
	if at < 0 {
		return Member{}, false
	}
	best := members[at]
	for _, m := range members {
		if m.Name == best.Name && len(m.Field.Index) < len(best.Field.Index) {
			best = m
		}
	}
	return best, true
}
