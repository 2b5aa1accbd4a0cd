package jsonfields

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/gotype/typewalk"
)

// Checker compares documents with a type. It is safe for concurrent use. The nil Checker accepts
// every document.
type Checker struct {
	typ reflect.Type
	// elem checks the elements of a slice, an array or a map.
	elem   *Checker
	fields []field
	// exact and folded map a name, and the result of appendFolded for it, to an index of fields.
	exact, folded map[string]int
}

type field struct {
	name, goName string
	typ          reflect.Type
	tag          reflect.StructTag
	value        *Checker
}

// NewChecker returns the Checker of t.
func NewChecker(t reflect.Type) *Checker { return compile(t, map[reflect.Type]*Checker{}) }

func compile(t reflect.Type, seen map[reflect.Type]*Checker) *Checker {
	for t.Kind() == reflect.Pointer && t.Name() == "" {
		t = t.Elem()
	}
	if c := seen[t]; c != nil || reflect.PointerTo(t).Implements(reflect.TypeFor[json.Unmarshaler]()) {
		return c
	}
	if typewalk.IsOpaqueMessage(t) {
		return nil // Its members are not its fields.
	}
	c := &Checker{typ: t}
	switch t.Kind() {
	case reflect.Slice, reflect.Array, reflect.Map:
		seen[t] = c
		c.elem = compile(t.Elem(), seen)
	case reflect.Struct:
		seen[t] = c
		c.exact = map[string]int{}
		c.folded = map[string]int{}
		members := Of(t)
		for _, m := range members {
			if _, ok := c.exact[m.Name]; !ok {
				c.exact[m.Name], c.folded[Fold(m.Name)] = len(c.fields), len(c.fields)
				typ := TypeOf(members, m.Name)
				c.fields = append(c.fields, field{m.Name, m.Field.Name, typ, m.Field.Tag, compile(typ, seen)})
			}
		}
	default:
		return nil
	}
	return c
}

// Fold returns a name without case, underscores, hyphens and spaces. A Checker takes names with equal results for similar.
func Fold(name string) string { return string(appendFolded(nil, []byte(name))) }

// appendFolded appends a name without case, underscores, hyphens and spaces.
func appendFolded(dst, name []byte) []byte {
	for _, r := range string(name) {
		if r != '_' && r != '-' && !unicode.IsSpace(r) {
			dst = utf8.AppendRune(dst, unicode.ToLower(r))
		}
	}
	return dst
}

// MistakeError reports the fields that a document leaves zero by mistake.
type MistakeError struct {
	// Unmatched is true if the document fills no field at all.
	Unmatched bool
	mistakes  []mistake
}

// mistake has the field or the record type that stays zero, and the remedy.
type mistake struct{ subject, remedy string }

func (e *MistakeError) Error() string {
	var texts []string
	for _, m := range e.mistakes {
		texts = append(texts, m.subject+" stays zero; "+m.remedy)
	}
	return strings.Join(texts, "; ")
}

// Check returns a [MistakeError] if a valid document has one of these mistakes:
//
//   - At any depth, a field has no member, but the name of an unused member differs from the
//     field's name only in case, underscores, hyphens and spaces.
//   - The document is an object with members, of which none matches a field of the struct.
//
// The result for an invalid document is unspecified.
func (c *Checker) Check(document []byte) error { return c.check(document, 0) }

// CheckPart is like Check for a value within a record, which need not fill any field.
func (c *Checker) CheckPart(value []byte) error { return c.check(value, 1) }

func (c *Checker) check(document []byte, depth int) error {
	if c == nil {
		return nil
	}
	s := scanner{rest: document}
	c.value(&s, depth)
	if s.mistakes == nil {
		return nil
	}
	return &MistakeError{s.unmatched, s.mistakes}
}

// maxDepth is the nesting that encoding/json accepts.
const maxDepth = 10000

func (c *Checker) value(s *scanner, depth int) {
	switch first := s.peek(); {
	case c == nil || depth > maxDepth || first != '{' && first != '[':
		s.skip()
	case first == '{' && len(c.fields) > 0:
		c.object(s, depth)
	default: // The keys of a map are strings, which every Checker skips.
		for s.advance(1); s.more(); {
			c.elem.value(s, depth+1)
		}
	}
}

func (c *Checker) object(s *scanner, depth int) {
	start, filled := s.rest, make([]int, 0, 32)
	var similar [][]byte // by field
	var buffer [64]byte
	for s.advance(1); s.more(); {
		name := s.name()
		if i := c.fieldOf(name); i >= 0 {
			filled = append(filled, i)
			c.fields[i].value.value(s, depth+1)
			continue
		}
		if i, ok := c.folded[string(appendFolded(buffer[:0], name))]; ok {
			if similar == nil {
				similar = make([][]byte, len(c.fields))
			}
			similar[i] = name
		}
		s.skip()
	}
	for i, name := range similar {
		if name != nil && !slices.Contains(filled, i) {
			s.report(fmt.Sprintf("field %s of %s", c.fields[i].goName, c.typ), "give it the tag json:"+printable.Excerpt(name))
		}
	}
	if depth == 0 && len(filled) == 0 && similar == nil {
		c.reportUnmatched(s, start)
	}
}

// fieldOf returns the index of the field that a member fills, or -1.
func (c *Checker) fieldOf(name []byte) int {
	if i, ok := c.exact[string(name)]; ok {
		return i
	}
	return slices.IndexFunc(c.fields, func(f field) bool { return bytes.EqualFold(name, []byte(f.name)) })
}

// reportUnmatched reports an object that fills no field, unless the object is empty.
func (c *Checker) reportUnmatched(s *scanner, object []byte) {
	const most = 10
	var names []string
	envelope := ""
	for again := (scanner{rest: object[1:]}); again.more() && len(names) < most; {
		name := printable.Excerpt(again.name())
		names = append(names, name)
		if again.peek() == '{' && c.namesField(again.rest) {
			envelope = name
		}
		again.skip()
	}
	s.unmatched = len(names) > 0
	subject := "every field of " + c.typ.String()
	if envelope != "" {
		s.report(subject, fmt.Sprintf("the record is inside the member %s, so decode a struct that has a field of this type with the tag json:%[1]s", envelope))
	} else if len(names) > 0 {
		s.report(subject, fmt.Sprintf("no field matches a member such as %s, so name a field's member with a tag such as json:%s", strings.Join(names, ", "), names[0]))
	}
}

// namesField reports whether a member of the object has a name like that of a field.
func (c *Checker) namesField(object []byte) bool {
	s := scanner{rest: object[1:]}
	for ; s.more(); s.skip() {
		if _, ok := c.folded[string(appendFolded(nil, s.name()))]; ok {
			return true
		}
	}
	return false
}
