package schema

import (
	"cmp"
	"slices"
	"strings"
)

// This file finds the new fields that may be a dropped field under another name. Those are the new fields of the same
// struct that have a similar type: a number can become another number, but a list cannot become a number.

// renameTag returns the tag that keeps the values of a dropped field, or "" if no new field may be that field.
func (c *compiler) renameTag(stored, wanted *Node, dropped string) string {
	var names []string
	for _, f := range addedFields(stored, wanted) {
		if areSimilar(stored.field(dropped).Type, f.Type) {
			names = append(names, f.Name)
		}
	}
	if len(names) == 0 {
		return ""
	}
	return c.tag(stored, dropped, names)
}

// tag returns the tag that gives one of the added fields the name of a dropped field.
func (c *compiler) tag(stored *Node, dropped string, added []string) string {
	if c.json {
		return jsonTag(cmp.Or(stored.field(dropped).jsonName, dropped))
	}
	return AliasTag(dropped, added)
}

// addedFields returns the wanted fields that are not stored, including those of embedded structs.
func addedFields(stored, wanted *Node) (added []Field) {
	sources, _ := match(stored, wanted)
	for i, s := range sources {
		switch {
		case s.whole:
			added = append(added, addedFields(stored, wanted.Fields[i].embeddedRecord())...)
		case !s.known():
			added = append(added, wanted.Fields[i])
		}
	}
	return added
}

// areSimilar reports whether two types may hold the same values.
func areSimilar(w, r *Node) bool {
	isTime := func(n *Node) bool { return n.ID == "time.Time" }
	switch {
	case w.Kind == Optional:
		return areSimilar(w.Elem, r)
	case r.Kind == Optional:
		return areSimilar(w, r.Elem)
	case isTime(w) || isTime(r):
		return isTime(w) && isTime(r)
	case isSequence(w) && isSequence(r):
		return areSimilar(w.Elem, r.Elem)
	case w.Kind == Record && r.Kind == Record:
		_, dropped := match(w, r)
		return len(dropped) < len(w.Fields)
	}
	return w.Kind == r.Kind || isNumber(w.Kind) && isNumber(r.Kind) || isByteString(w) && isByteString(r)
}

// memberTag is renameTag for the path of a member of stored JSON. stored and wanted are results of JSONMembers.
func memberTag(stored, wanted []string, dropped string) string {
	objectOf := func(path string) string { return path[:strings.LastIndexByte(path, '.')+1] }
	was, _ := shapeAt(stored, dropped)
	mayBeRenamed := func(added string) bool {
		now, _ := shapeAt(wanted, added)
		return objectOf(added) == objectOf(dropped) && areSimilarShapes(was, now)
	}
	if !slices.ContainsFunc(missingMembers(wanted, stored), mayBeRenamed) {
		return ""
	}
	return jsonTag(strings.TrimPrefix(dropped, objectOf(dropped)))
}

func areSimilarShapes(a, b string) bool {
	x, y := shapeFamily(a), shapeFamily(b)
	return x == y || x == Opaque || y == Opaque
}

// shapeFamily returns one kind for all similar shapes of package jsonfields. It is Opaque if the JSON can be anything.
func shapeFamily(shape string) Kind {
	word, rest, _ := strings.Cut(shape, " ")
	switch strings.TrimRight(word, "0123456789()") {
	case "pointer":
		return shapeFamily(rest)
	case "bool":
		return Bool
	case "int", "uint", "float":
		return Long
	case "string", "bytes", "text":
		return String
	case "list", "array":
		return List
	case "map":
		return Map
	case "struct":
		return Record
	}
	return Opaque
}
