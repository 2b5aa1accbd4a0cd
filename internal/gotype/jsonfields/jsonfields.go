// Package jsonfields lists the fields of a struct as encoding/json names them, and finds the fields
// that a document leaves zero by mistake.
package jsonfields

import (
	"reflect"
	"slices"
	"strings"
)

// Member is a field as encoding/json names it.
type Member struct {
	Name   string
	Field  reflect.StructField
	Quoted bool // The tag has the option string.
	depth  int  // The number of embedded structs around the field.
}

// Of returns the fields of a struct and of the structs that it embeds,
// including hidden ones.
func Of(t reflect.Type, outer ...reflect.Type) []Member {
	if slices.Contains(outer, t) {
		return nil
	}
	var members []Member
	for f := range t.Fields() {
		tag, inner := f.Tag.Get("json"), f.Type
		name, options, _ := strings.Cut(tag, ",")
		if inner.Kind() == reflect.Pointer {
			inner = inner.Elem()
		}
		embedded := f.Anonymous && inner.Kind() == reflect.Struct
		switch {
		case tag == "-" || !f.IsExported() && !embedded:
			continue
		case name == "" && embedded:
			members = append(members, Of(inner, append(outer, t)...)...)
			continue
		case name == "":
			name = f.Name
		}
		members = append(members, Member{name, f, slices.Contains(strings.Split(options, ","), "string"), len(outer)})
	}
	return members
}

// TypeOf returns the type of the field that takes a property, or nil. As in
// encoding/json, an exact name comes first, and a field hides those embedded deeper.
func TypeOf(members []Member, property string) reflect.Type {
	at := slices.IndexFunc(members, func(m Member) bool { return m.Name == property })
	if at < 0 {
		at = slices.IndexFunc(members, func(m Member) bool { return strings.EqualFold(m.Name, property) })
	}
	if at < 0 {
		return nil
	}
	best := members[at]
	for _, m := range members {
		if m.Name == best.Name && m.depth < best.depth {
			best = m
		}
	}
	return best.Field.Type
}
