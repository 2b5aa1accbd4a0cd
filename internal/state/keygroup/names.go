package keygroup

import (
	"fmt"
	"github.com/weirstream/weir/internal/gotype/typewalk"
	"reflect"
	"slices"
	"strings"
	"unicode"

	"github.com/weirstream/weir/codec"
)

// schemaOf returns the id of a key type's encoding with the field names added: "struct{From string;
// To string}". The names do not affect the encoding.
func schemaOf(t reflect.Type) string {
	switch {
	case t.Kind() == reflect.Array && t.Elem().Kind() != reflect.Uint8:
		return fmt.Sprintf("[%d]%s", t.Len(), schemaOf(t.Elem()))
	case t.Kind() == reflect.Struct && !typewalk.IsTime(t):
		var fields []string
		for i := range t.NumField() {
			if f := t.Field(i); f.Name != "_" {
				fields = append(fields, f.Name+" "+schemaOf(f.Type))
			}
		}
		return "struct{" + strings.Join(fields, "; ") + "}"
	}
	id, _ := new(plan).add(t, 0) // newPlan has already accepted the type.
	return id
}

// CompatibleKeys reports whether keys stored in one format have the same meaning in the wanted format. A
// field may be renamed, but not moved to the position of another field, whose values it would
// silently receive. If the stored format has no field names, as in older snapshots, only its id and
// version are compared.
func CompatibleKeys(stored, wanted codec.Format) bool {
	if stored.ID != wanted.ID || stored.Version != wanted.Version {
		return false
	}
	if stored.Schema == wanted.Schema {
		return true
	}
	if !strings.Contains(wanted.ID, "struct{") {
		return false
	}
	was, is := fieldNames(stored.Schema), fieldNames(wanted.Schema)
	if len(was) != len(is) {
		return stored.Schema == ""
	}
	var left []string
	for i := range was {
		if was[i] != is[i] {
			left = append(left, was[i])
		}
	}
	for i := range is {
		if was[i] != is[i] && slices.Contains(left, is[i]) {
			return false
		}
	}
	return true
}

// fieldNames extracts the field names from a result of schemaOf.
func fieldNames(named string) (names []string) {
	word := func(r rune) bool { return r == '_' || unicode.IsLetter(r) || unicode.IsDigit(r) }
	for part := range strings.SplitSeq(named, "{") {
		for field := range strings.SplitSeq(part, ";") {
			if name, _, ok := strings.Cut(strings.TrimLeft(field, " "), " "); ok && strings.IndexFunc(name, func(r rune) bool { return !word(r) }) < 0 {
				names = append(names, name)
			}
		}
	}
	return names
}
