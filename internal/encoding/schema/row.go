package schema

import "strings"

// The marks in the Avro schema of the row form; see docs/internals/format/rows.md.
const (
	// RowDoc ends the "doc" of the root record.
	RowDoc = "nil differs from empty"
	// TargetDoc is the "doc" of a record that only separates two unions.
	TargetDoc = "weir: the target of a pointer"
	// NilableKey is true in the second branch of a union whose null is a nil slice or map.
	NilableKey = "nilable"
)

// IsRow reports whether the text of a schema describes the row form.
func IsRow(schema string) bool { return strings.Contains(schema, RowDoc) }

// isNilable reports whether n is a slice or a map that may be nil, as opposed to a pointer.
func (n *Node) isNilable() bool { return n.Kind == Optional && n.Elem.nilable }

// nilAsEmpty converts a slice or a map that may be nil to a value that has no nil.
func (c *compiler) nilAsEmpty(w, r *Node, path string, fresh []byte) step {
	inner := c.value(w.Elem, r, path, fresh)
	if inner == nil {
		return nil
	}
	empty := zero(nil, true, w.Elem)
	return func(dst, src []byte) ([]byte, []byte, error) {
		branch, src, err := cutLong(src)
		switch {
		case err != nil:
			return nil, nil, err
		case branch == int64(w.nullAt):
			dst, _, err = inner(dst, empty)
			return dst, src, err
		case branch != int64(1-w.nullAt):
			return nil, nil, errSize
		}
		return inner(dst, src)
	}
}
