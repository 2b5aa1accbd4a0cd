package schema

import (
	"cmp"
	"reflect"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/gotype/jsonfields"
)

// Annotate annotates s with information that only the Go type has: field aliases from avro tags, fields
// promoted from embedded structs, and the ranges of integers. s must be the schema of t. For
// modifies s and returns it.
func (s *Schema) Annotate(t reflect.Type) *Schema {
	a := &annotator{avro: s.avro, json: s.json, replacesJSON: s.replacesJSON, inferred: s.inferred, seen: map[*Node]bool{}}
	a.node(s.Root.unboxed(), t)
	return s
}

type annotator struct {
	avro, json, replacesJSON, inferred bool
	seen                               map[*Node]bool
}

var widths = map[reflect.Kind]Kind{
	reflect.Int8: Int8, reflect.Int16: Int16, reflect.Int32: Int32, reflect.Int: Int64, reflect.Int64: Int64,
	reflect.Uint8: Uint8, reflect.Uint16: Uint16, reflect.Uint32: Uint32,
}

func (a *annotator) node(n *Node, t reflect.Type) {
	n.mayBeMislabeled = isNumber(n.Kind) && mayBeMislabeled(t)
	switch n.Kind {
	case Small, Long:
		if n.ID == "" {
			n.width = widths[t.Kind()]
		}
	case Optional:
		for t.Kind() == reflect.Pointer {
			t = t.Elem()
		}
		a.node(n.Elem, t)
	case Array, List, Map:
		if k := t.Kind(); k == reflect.Array || k == reflect.Slice || k == reflect.Map {
			if n.Kind == List && k == reflect.Array {
				n.length = t.Len()
			}
			if n.Kind == List && k == reflect.Map && len(n.Elem.Fields) == 2 { // entries of key and value
				a.node(n.Elem.Fields[0].Type, t.Key())
				a.node(n.Elem.Fields[1].Type, t.Elem())
				return
			}
			a.node(n.Elem, t.Elem())
		}
	case Record:
		if t.Kind() == reflect.Struct && !a.seen[n] {
			a.seen[n] = true
			a.record(n, t, nil)
		}
	}
}

// record annotates the fields of n that belong to the struct t. outer names the embedded structs
// through which the fields of t are promoted.
func (a *annotator) record(n *Node, t reflect.Type, outer []string) {
	for i := range t.NumField() {
		f := t.Field(i)
		tag := parseTag(f.Tag.Get("avro"))
		if a.replacesJSON && (tag.name == "-" || f.Anonymous && n.field(tag.name) == nil) {
			tag.name = "" // As in JSON, the tag neither omits the field nor keeps it from being flattened.
		}
		target := f.Type
		if a.inferred && target.Kind() == reflect.Pointer && !embedsCycle(target, nil) { // Only the library inlines pointers.
			target = target.Elem()
		}
		if a.avro && (f.Anonymous && tag.name == "" || tag.inline) && target.Kind() == reflect.Struct && n.field(f.Name) == nil {
			a.record(n, target, append(outer[:len(outer):len(outer)], f.Name))
			continue
		}
		stored, other := f.Name, tag.name
		if a.avro && tag.name != "" {
			stored, other = tag.name, f.Name
		}
		field := n.field(stored)
		if field == nil || tag.name == "-" {
			continue
		}
		if other != "" && other != stored {
			field.aliases = append(field.aliases, other)
		}
		if name := jsonfields.TagOf(f).Name; a.json && name != "" {
			field.aliases = append(field.aliases, name)
			field.jsonName = cmp.Or(field.jsonName, name)
		}
		if !a.avro {
			field.aliases, field.preset = append(field.aliases, tag.aliases...), tag.preset
		}
		field.outer, field.embedded = outer, f.Anonymous || tag.inline
		field.embeddedPointer = a.json && f.Anonymous && field.Type.Kind == Optional && !embedsCycle(f.Type, nil)
		a.node(field.Type, f.Type)
	}
}

// embedsCycle reports whether the embedded structs of t lead to a struct that embeds itself.
func embedsCycle(t reflect.Type, outer []reflect.Type) bool {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if t.Kind() != reflect.Struct {
		return false
	}
	for f := range t.Fields() {
		if slices.Contains(outer, t) || (f.Anonymous || parseTag(f.Tag.Get("avro")).inline) && embedsCycle(f.Type, append(outer, t)) {
			return true
		}
	}
	return false
}

func (n *Node) field(name string) *Field {
	for i := range n.Fields {
		if n.Fields[i].Name == name {
			return &n.Fields[i]
		}
	}
	return nil
}

// tag is the avro tag of a field: `avro:"name,alias=[a,b],default=1"`.
type tag struct {
	name    string
	inline  bool
	aliases []string
	preset  *string
}

// FieldTag returns the name, the aliases and the default in an avro tag. The
// default is nil if the tag has none.
func FieldTag(text string) (name string, aliases []string, preset *string) {
	t := parseTag(text)
	return t.name, t.aliases, t.preset
}

// TagAffectsValues reports whether an avro tag has an option that makes the Avro library encode a value
// differently, such as a logical type.
func TagAffectsValues(text string) bool {
	_, options := cutOption(text)
	if options == "inline" {
		return false
	}
	for options != "" && !strings.HasPrefix(options, "default=") { // A default takes the rest of the tag.
		var option string
		option, options = cutOption(options)
		if !strings.HasPrefix(option, "alias=") && !strings.HasPrefix(option, "type-alias=") {
			return true
		}
	}
	return false
}

// IsAlias reports whether the avro tags in t give the field at path the former path stored. path
// must exist in t, and has the syntax of "Prices[1].Max".
func IsAlias(t reflect.Type, path, stored string) bool {
	steps, storedSteps := strings.Split(path, "."), strings.Split(stored, ".")
	if len(steps) != len(storedSteps) {
		return false
	}
	for i, step := range steps {
		name, index, _ := strings.Cut(step, "[")
		storedName, storedIndex, _ := strings.Cut(storedSteps[i], "[")
		var aliases []string
		if name != "" {
			f, _ := t.FieldByName(name)
			aliases = parseTag(f.Tag.Get("avro")).aliases
			t = f.Type
		}
		if index != storedIndex || name != storedName && !slices.Contains(aliases, storedName) {
			return false
		}
		for t.Kind() == reflect.Array {
			t = t.Elem()
		}
	}
	return true
}

func parseTag(text string) (t tag) {
	t.name, text = cutOption(text)
	for text != "" {
		if preset, ok := strings.CutPrefix(text, "default="); ok {
			t.preset = &preset
			return t
		}
		var option string
		option, text = cutOption(text)
		if option == "inline" {
			t.inline = true
		}
		if names, ok := strings.CutPrefix(option, "alias="); ok {
			names = strings.TrimSuffix(strings.TrimPrefix(names, "["), "]")
			t.aliases = append(t.aliases, strings.Split(names, ",")...)
		}
	}
	return t
}

// cutOption cuts at the first comma outside of brackets.
func cutOption(text string) (option, rest string) {
	depth := 0
	for i := range len(text) {
		switch text[i] {
		case '[', '(':
			depth++
		case ']', ')':
			depth--
		case ',':
			if depth <= 0 {
				return text[:i], text[i+1:]
			}
		}
	}
	return text, ""
}
