package columns

import (
	"cmp"
	"reflect"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/gotype/jsonfields"
)

// Walk lists the fields of a struct that are columns. Its fields are the ways in which the formats
// differ. Programs depend on these differences.
type Walk struct {
	// Tag is the key of the format's struct tag. The tag "-" excludes a field.
	Tag string
	// Excludes reports whether a field with another tag is excluded too. It may be nil.
	Excludes func(Member) bool
	// Naming selects the tags that make an embedded struct one column.
	Naming Naming
	// IsValue reports whether an embedded struct is one column without a tag. It may be nil.
	IsValue func(reflect.Type) bool
	// Pointers selects the embedded pointers to structs that are flattened.
	Pointers Pointers
	// Inlines reports whether a named field is flattened like an embedded field. It may be nil.
	Inlines func(Member) bool
}

// Naming selects the tags that keep an embedded struct from being flattened.
type Naming int

// The values of Naming.
const (
	TagWithName Naming = iota
	AnyTag
	NoTag
)

// Pointers selects embedded pointers.
type Pointers int

// The values of Pointers.
const (
	NoPointers Pointers = iota
	ExportedPointers
	UnexportedPointers
	AllPointers
)

// Member is a field of a record, or of a struct that is flattened into the record.
type Member struct {
	// The Index begins at the record. The Offset begins at the target of the last of Pointers, or
	// else at the record.
	reflect.StructField
	// Pointers holds the offset of each pointer on the way from the record to the field.
	Pointers []uintptr
	// Path is the field's selector, such as "Base.ID".
	Path string
	// TagName and Options are the parts of the format's tag before and after the first comma.
	TagName, Options string
	Tagged, Excluded bool
}

// HiddenFromJSON reports whether the field has the tag json:"-" and no tag of the format.
func (m Member) HiddenFromJSON() bool { return !m.Tagged && jsonfields.TagOf(m.StructField).Excluded }

// Members returns the exported and the embedded fields of the struct t that are neither excluded
// nor flattened, in order. It includes the fields that Go hides behind a field of the same name.
// A struct that embeds itself is flattened once.
func (w Walk) Members(t reflect.Type) []Member {
	return slices.DeleteFunc(w.All(t), func(m Member) bool { return m.Excluded || !m.IsExported() && !m.Anonymous })
}

// All is like Members, but also returns the excluded and the unexported fields.
func (w Walk) All(t reflect.Type) []Member { return w.below(Member{}, []reflect.Type{t}) }

// below lists the fields of parent, whose struct is the last of the chain of flattened structs.
func (w Walk) below(parent Member, chain []reflect.Type) (members []Member) {
	for f := range chain[len(chain)-1].Fields() {
		tag, tagged := f.Tag.Lookup(w.Tag)
		f.Index, f.Offset = slices.Concat(parent.Index, f.Index), parent.Offset+f.Offset
		m := Member{StructField: f, Pointers: parent.Pointers, Path: strings.TrimPrefix(parent.Path+"."+f.Name, "."), Tagged: tagged}
		m.TagName, m.Options, _ = strings.Cut(tag, ",")
		m.Excluded = tag == "-" || w.Excludes != nil && w.Excludes(m)
		if inner := w.follow(m); !w.flattens(inner) {
			members = append(members, m)
		} else if !slices.Contains(chain, inner.Type) {
			members = append(members, w.below(inner, append(slices.Clip(chain), inner.Type))...)
		}
	}
	return members
}

// maxPointers ends the walk along a pointer type that points to itself.
const maxPointers = 5

// follow returns the target of a pointer that may be flattened, and any other member unchanged.
func (w Walk) follow(m Member) Member {
	allowed := w.Pointers == AllPointers || w.Pointers == ExportedPointers && m.IsExported() || w.Pointers == UnexportedPointers && !m.IsExported()
	for i := 0; allowed && i < maxPointers && m.Type.Kind() == reflect.Pointer; i++ {
		m.Pointers = append(slices.Clip(m.Pointers), m.Offset)
		m.Offset = 0
		m.Type = m.Type.Elem()
	}
	return m
}

func (w Walk) flattens(m Member) bool {
	switch {
	case m.Excluded, m.Type.Kind() != reflect.Struct:
		return false
	case !m.Anonymous:
		if !m.IsExported() || w.Inlines == nil || !w.Inlines(m) {
			return false
		}
	case w.Naming == TagWithName && m.TagName != "", w.Naming == AnyTag && m.Tagged:
		return false
	}
	return w.IsValue == nil || !w.IsValue(m.Type)
}

// SameName reports whether two members ask for the same column: by the format's tag, or else the
// json tag, or else the name in Go, without regard to case, underscores, hyphens and spaces.
func SameName(a, b Member) bool {
	name := func(m Member) string { return fold(cmp.Or(m.TagName, FieldOf(m.StructField, "").JSON, m.Name)) }
	return name(a) == name(b)
}
