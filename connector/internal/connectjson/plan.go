package connectjson

import (
	"cmp"
	"encoding"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/encoding/jsonplan"
	"github.com/weirstream/weir/internal/gotype/jsonfields"
)

// schema is a type of Kafka Connect.
type schema struct {
	Type, Name string
	// Field is the name of the column that has this type.
	Field         string
	Fields        []*schema
	Items, Values *schema
	Parameters    struct{ Scale json.RawMessage }
}

// plan holds what a Reader knows about one schema.
type plan struct {
	text              []byte
	typed, isEnvelope bool
	// schema is nil once it is compiled into root. root is nil if no value changes.
	schema *schema
	root   *node
}

// node describes the changes within a value. It has a conversion, members or an element.
type node struct {
	column  string
	convert conversion
	members map[string]*node
	// element applies to the elements of an array and the values of a map.
	element *node
}

// conversion appends the replacement of a valid JSON value other than null.
type conversion func(dst, raw []byte) ([]byte, error)

// target is the Go type of a value.
type target struct {
	reflect.Type
	// quoted is true if the field's tag has the option string.
	quoted bool
}

var anyType = reflect.TypeFor[any]()

// indirect removes pointers. The limit is for a type that points to itself.
func indirect(t reflect.Type) reflect.Type {
	for i := 0; t.Kind() == reflect.Pointer && i < 8; i++ {
		t = t.Elem()
	}
	return t
}

// decodesItself reports whether t has an unmarshaler.
func decodesItself(t reflect.Type) bool {
	p := reflect.PointerTo(t)
	return p.Implements(reflect.TypeFor[json.Unmarshaler]()) || p.Implements(reflect.TypeFor[encoding.TextUnmarshaler]())
}

// Ignores reports whether decoding an object into t certainly drops the member with this name.
func Ignores(t reflect.Type, name string) bool {
	t = indirect(t)
	return t.Kind() == reflect.Struct && !decodesItself(t) && memberOf(t, name).Type == nil
}

// memberOf returns the target of a member of an object that is decoded into t. Its Type is nil if there is none.
func memberOf(t reflect.Type, name string) target {
	if t.Kind() != reflect.Struct || decodesItself(t) {
		return elementOf(t, reflect.Map)
	}
	members := jsonfields.Of(t)
	return target{jsonfields.TypeOf(members, name), slices.ContainsFunc(members, func(m jsonfields.Member) bool {
		return m.Quoted && strings.EqualFold(m.Name, name)
	})}
}

// elementOf returns the target of the elements of t, if t is an interface or has one of the kinds.
func elementOf(t reflect.Type, kinds ...reflect.Kind) target {
	switch {
	case t == anyType:
		return target{Type: t}
	case slices.Contains(kinds, t.Kind()) && !decodesItself(t):
		return target{Type: t.Elem()}
	}
	return target{}
}

// compile returns nil if the values of s reach t unchanged.
func (r *Reader) compile(s *schema, t target, column string) *node {
	if s == nil || t.Type == nil {
		return nil
	}
	t.Type = indirect(t.Type)
	n := &node{column: column}
	switch {
	case s.Name != "" && r.compileLogical(n, s, t):
	case s.Type == "array":
		n.element = r.compile(s.Items, elementOf(t.Type, reflect.Slice, reflect.Array), column)
	case s.Type == "map":
		n.element = r.compile(s.Values, elementOf(t.Type, reflect.Map), column)
	case s.Type == "struct":
		n.members = map[string]*node{}
		for _, f := range s.Fields {
			if f == nil {
				continue
			}
			if member := r.compile(f, memberOf(t.Type, f.Field), f.Field); member != nil {
				n.members[f.Field] = member
			}
		}
	}
	if n.convert == nil && n.element == nil && len(n.members) == 0 {
		return nil
	}
	return n
}

// rewriter applies a plan to a valid document.
type rewriter struct {
	src, out []byte
	// copied is the position in src that corresponds to the end of out.
	copied int
	check  func(raw []byte) error
	err    error
}

// value returns the position after the value at a position, or 0 after an error.
func (w *rewriter) value(n *node, at int) (end int) {
	if n == nil || w.src[at] == 'n' {
		return jsonplan.Skip(w.src, at)
	}
	if w.check != nil && n.members == nil {
		w.err = w.check(w.src[at:jsonplan.Skip(w.src, at)])
		if w.err != nil {
			return 0
		}
	}
	switch {
	case n.convert != nil:
		var err error
		end = jsonplan.Skip(w.src, at)
		if w.out, err = n.convert(append(w.out, w.src[w.copied:at]...), w.src[at:end]); err != nil {
			w.err = fmt.Errorf("column %s has the value %s: %w", printable.Excerpt(n.column), excerpt(w.src[at:end]), err)
			return 0
		}
		w.copied = end
		return end
	case w.src[at] == '{':
		return jsonplan.Members(w.src, at, func(name []byte, at int) int { return w.value(cmp.Or(n.members[string(name)], n.element), at) })
	case w.src[at] == '[':
		return jsonplan.Elements(w.src, at, func(at int) int { return w.value(n.element, at) })
	}
	return jsonplan.Skip(w.src, at)
}

// excerpt quotes a valid JSON value for a message.
func excerpt(raw []byte) string {
	if raw[0] == '"' {
		raw = jsonplan.Unquote(raw)
	}
	return printable.Excerpt(raw)
}
