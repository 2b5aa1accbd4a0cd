package jsonfields

import (
	"reflect"
	"slices"
	"strings"
)

// Tag is the json tag of a field.
type Tag struct {
	// Name and Options are the parts before and after the first comma.
	Name, Options string
	// Excluded is true for the tag "-". The tag "-," has the same Name, but includes the field.
	Excluded bool
}

// TagOf parses the json tag of a field.
func TagOf(f reflect.StructField) Tag {
	tag := f.Tag.Get("json")
	name, options, _ := strings.Cut(tag, ",")
	return Tag{name, options, tag == "-"}
}

// Quoted reports whether the tag has the option string.
func (t Tag) Quoted() bool { return slices.Contains(strings.Split(t.Options, ","), "string") }

// Reachable reports whether encoding/json may use a field: it is not excluded, and is exported or embedded.
// An embedded field of an unexported type counts, because its fields or its methods may be promoted.
func Reachable(f reflect.StructField) bool {
	return (f.IsExported() || f.Anonymous) && !TagOf(f).Excluded
}
