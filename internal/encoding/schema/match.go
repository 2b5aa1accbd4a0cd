package schema

import (
	"strings"

	"github.com/weirstream/weir/internal/base/change"
)

// source locates a wanted field in the stored record. path is a sequence of field indexes. If whole
// is true, the field is an embedded struct that is built from the stored record itself. The zero
// source means that the field is not stored.
type source struct {
	path  []int
	whole bool
}

func (s source) known() bool { return s.whole || len(s.path) > 0 }

// match finds the stored field for each field of the wanted record: first by the name in JSON if both have one,
// then by name, then by alias, then through embedded structs. dropped lists the stored fields that no wanted
// field uses.
func match(stored, wanted *Node) (sources []source, dropped []string) {
	taken := make([]bool, len(stored.Fields))
	sources = make([]source, len(wanted.Fields))
	take := func(i int, matches func(*Field) bool) {
		for at := range stored.Fields {
			if !sources[i].known() && !taken[at] && matches(&stored.Fields[at]) {
				taken[at], sources[i] = true, source{path: []int{at}}
			}
		}
	}
	for i, r := range wanted.Fields {
		take(i, func(w *Field) bool { return r.jsonName != "" && w.jsonName == r.jsonName })
	}
	for i, r := range wanted.Fields {
		take(i, func(w *Field) bool { return w.Name == r.Name })
	}
	for i, r := range wanted.Fields {
		for _, alias := range r.aliases {
			take(i, func(w *Field) bool { return w.Name == alias })
		}
	}
	for i, r := range wanted.Fields {
		take(i, func(w *Field) bool { return r.jsonName != "" && w.answersTo(r.jsonName) })
	}
	for i := range wanted.Fields {
		if !sources[i].known() {
			sources[i] = nested(stored, &wanted.Fields[i], taken)
		}
	}
	for i, ok := range taken {
		if !ok {
			dropped = append(dropped, stored.Fields[i].Name)
		}
	}
	return sources, dropped
}

// answersTo reports whether JSON would decode the stored field into a field with the name. If the schema lacks
// the stored name in JSON, the usual spellings count: by_year finds ByYear.
func (f *Field) answersTo(name string) bool {
	if f.jsonName != "" {
		return strings.EqualFold(f.jsonName, name)
	}
	return strings.EqualFold(f.Name, strings.NewReplacer("_", "", "-", "").Replace(name))
}

// nested finds a field that is inside an embedded struct in only one of the two schemas.
func nested(stored *Node, f *Field, taken []bool) source {
	if t := f.embeddedRecord(); t != nil {
		inner, _ := match(stored, t)
		found := false
		for _, s := range inner {
			if len(s.path) > 0 {
				taken[s.path[0]], found = true, true
			}
		}
		return source{whole: found}
	}
	var path []int
	at := stored
	for _, name := range append(f.outer[:len(f.outer):len(f.outer)], f.Name) {
		i := at.indexOf(name)
		if i < 0 || len(f.outer) == 0 {
			return source{}
		}
		path = append(path, i)
		at = at.Fields[i].Type
	}
	taken[path[0]] = true
	return source{path: path}
}

// embeddedRecord returns the record of an embedded struct, or nil for any other field.
func (f *Field) embeddedRecord() *Node {
	t := f.Type
	if f.embeddedPointer {
		t = t.Elem
	}
	if !f.embedded || t.Kind != Record {
		return nil
	}
	return t
}

func (n *Node) indexOf(name string) int {
	if n.Kind == Record {
		for i := range n.Fields {
			if n.Fields[i].Name == name {
				return i
			}
		}
	}
	return -1
}

// droppedNote is change.Dropped for a field.
func droppedNote(path, tag string) change.Note { return change.Dropped("field "+path, tag) }

// AliasTag returns the tag that keeps the values of a dropped field in a renamed field. The tag names
// the only added field, or the added field whose name differs only in case.
func AliasTag(dropped string, added []string) string {
	name := "NewName"
	for _, a := range added {
		if len(added) == 1 || strings.EqualFold(a, dropped) {
			name = a
		}
	}
	return `avro:"` + name + ",alias=" + dropped + `"`
}
