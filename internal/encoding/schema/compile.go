package schema

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/base/change"
)

// Conversion converts values from a stored schema to a wanted schema. It is safe for concurrent
// use.
type Conversion struct {
	// Same is true if both schemas encode values identically, so no conversion is needed.
	Same bool
	// Notes are human-readable messages about the fields that are dropped or new.
	Notes      []change.Note
	difference Difference
	step       step
	padded     bool // stored values have size zero and are written as one byte
	pad        bool // the same is true of wanted values
	relabeled  bool // see Schema.relabeled
	// equal is Same without regard to relabeled.
	equal bool
}

// step converts the value at the front of src, appends it to dst, and returns the rest of src.
type step func(dst, src []byte) (out, rest []byte, err error)

// Append converts the stored value that fills all of src and appends it to dst. On an error it
// returns dst unchanged.
func (c *Conversion) Append(dst, src []byte) ([]byte, error) {
	if c.Same {
		return append(dst, src...), nil
	}
	if c.padded {
		if len(src) != 1 {
			return dst, errSize
		}
		src = nil
	}
	start := len(dst)
	out, rest, err := c.step(dst, src)
	if err == nil && len(rest) > 0 {
		err = fmt.Errorf("%d bytes follow a stored value", len(rest))
	}
	if err != nil && c.relabeled {
		err = fmt.Errorf("%w: %w", err, errWasString)
	}
	if err != nil {
		return dst, fmt.Errorf("convert a stored value: %w", err)
	}
	if c.pad && len(out) == start {
		out = append(out, 0)
	}
	return out, nil
}

// Mismatch is the error for a stored schema that cannot be converted to the wanted schema.
type Mismatch struct {
	// Fields has one human-readable message for each incompatible field.
	Fields []string
}

// Error lists the first five differences and counts the rest.
func (m *Mismatch) Error() string {
	const most = 5
	if more := len(m.Fields) - most; more > 0 {
		return strings.Join(m.Fields[:most], "; ") + fmt.Sprintf("; and %d more", more)
	}
	return strings.Join(m.Fields, "; ")
}

// Convert returns the conversion from the stored schema to the wanted schema. fresh may be a value in the
// wanted encoding that supplies the fields that are not stored; nil means zero. The conversion keeps fresh.
// The error is a *Mismatch. Convert may correct stored; see legacy_mislabeled.go.
func Convert(stored, wanted *Schema, fresh []byte) (*Conversion, error) {
	w, r := stored.Root.unboxed(), wanted.Root.unboxed()
	c := &compiler{from: stored.avro, to: wanted.avro, json: wanted.json, fromLibrary: stored.inferred, records: map[pair]*compiled{}}
	conv := &Conversion{}
	conv.step = c.value(w, r, "", fresh)
	if c.relabeled { // The compiler has compared some fields before it corrected them.
		stored.relabeled = true
		return Convert(stored, wanted, fresh)
	}
	if len(c.mismatch) > 0 {
		return nil, &Mismatch{c.mismatch}
	}
	conv.Notes, conv.difference = c.notes, c.Difference
	conv.padded = !stored.avro && sized(w) && fixedSize(w) == 0
	conv.pad = !wanted.avro && sized(r) && fixedSize(r) == 0
	conv.equal = stored.avro == wanted.avro && (same(w, r, map[pair]bool{}) || !stored.avro && isByteString(w) && isByteString(r))
	conv.relabeled = stored.relabeled
	conv.Same = conv.equal && !conv.relabeled
	return conv, nil
}

// sized reports whether all values of n have the same size in the encoding of package fixed.
func sized(n *Node) bool {
	return n.Kind != String && n.Kind != Bytes && (n.Kind != Opaque || n.Size > 0)
}

// isByteString reports whether n is a string or bytes. Outside Avro these have no length prefix.
func isByteString(n *Node) bool { return n.Kind == String || n.Kind == Bytes }

type pair struct{ stored, wanted *Node }

type compiled struct{ step step }

type compiler struct {
	from, to bool // true if the stored or the wanted encoding is Avro
	json     bool // see Schema.json
	// fromLibrary is Schema.inferred of the stored schema. relabeled is true if this compiler has corrected it.
	fromLibrary, relabeled bool
	records                map[pair]*compiled
	mismatch               []string
	notes                  []change.Note
	Difference
}

var (
	errSize  = errors.New("the value is truncated or too long")
	errRange = errors.New("a number is out of the range of its new type")
)

// describePath returns the subject of a message about the field at path.
func describePath(path string) string {
	if path == "" {
		return "it"
	}
	return "field " + path
}

func (c *compiler) differ(path string, stored, wanted *Node) step {
	c.mismatch = append(c.mismatch, fmt.Sprintf("%s is %s in the snapshot and %s now", describePath(path), stored, wanted))
	return nil
}

func (c *compiler) value(w, r *Node, path string, fresh []byte) step {
	c.relabel(w, r)
	switch {
	case r.Kind == Optional:
		return c.optional(w, r, path, freshTarget(r, fresh))
	case w.isNilable():
		return c.nilAsEmpty(w, r, path, fresh)
	case w.message != nil && r.message != nil:
		return c.message(w, r, path)
	case w.ID != r.ID, w.zoned && !r.zoned:
		return c.differ(path, w, r)
	case w.relabeled && w.Kind == Float64 && r.Kind == Float64:
		return c.relabeledFloat(w)
	case w.Kind == r.Kind && isFloat(w.Kind):
		return c.raw(w) // preserves all bits of a NaN
	case isNumber(w.Kind) && isNumber(r.Kind):
		return c.number(w, r, path)
	case w.Kind == Record && r.Kind == Record:
		return c.record(w, r, path, fresh)
	case isSequence(w) && isSequence(r):
		return c.sequence(w, r, path, fresh)
	case w.Kind == Map && r.Kind == Map:
		return c.mapping(w, r, path)
	case isByteString(w) && isByteString(r):
		return c.text()
	case w.Kind != r.Kind || w.Size != r.Size:
		return c.differ(path, w, r)
	case w.Kind == Union && !same(w, r, map[pair]bool{}):
		return c.differ(path, w, r)
	case w.Kind == Opaque || w.Kind == Bool || w.Kind == Fixed || w.Kind == Union || w.Kind == Null:
		return c.raw(w)
	}
	return c.differ(path, w, r)
}

// raw copies a value that both schemas encode identically.
func (c *compiler) raw(n *Node) step {
	avro := c.from
	return func(dst, src []byte) ([]byte, []byte, error) {
		rest, err := skip(avro, n, src)
		if err != nil {
			return nil, nil, err
		}
		return append(dst, src[:len(src)-len(rest)]...), rest, nil
	}
}

// freshTarget returns the value within a fresh Optional, or nil if that is null.
func freshTarget(n *Node, fresh []byte) []byte {
	branch, target, err := cutLong(fresh)
	if err != nil || branch == int64(n.nullAt) {
		return nil
	}
	return target
}

// optional converts to an Optional. fresh is a value of its Elem.
func (c *compiler) optional(w, r *Node, path string, fresh []byte) step {
	if w.Kind != Optional {
		inner := c.value(w, r.Elem, path, fresh)
		if inner == nil {
			return nil
		}
		return func(dst, src []byte) ([]byte, []byte, error) {
			return inner(appendLong(dst, int64(1-r.nullAt)), src)
		}
	}
	if w.ID != r.ID {
		return c.differ(path, w, r)
	}
	inner := c.value(w.Elem, r.Elem, path, fresh)
	if inner == nil {
		return nil
	}
	return func(dst, src []byte) ([]byte, []byte, error) {
		branch, src, err := cutLong(src)
		switch {
		case err != nil:
			return nil, nil, err
		case branch == int64(w.nullAt):
			return appendLong(dst, int64(r.nullAt)), src, nil
		case branch != int64(1-w.nullAt):
			return nil, nil, errSize
		}
		return inner(appendLong(dst, int64(1-r.nullAt)), src)
	}
}

// text converts between strings and bytes, which differ only in Avro's length prefix.
func (c *compiler) text() step {
	from, to := c.from, c.to
	return func(dst, src []byte) ([]byte, []byte, error) {
		b, rest := src, []byte(nil)
		if from {
			var err error
			if b, rest, err = cutBytes(src); err != nil {
				return nil, nil, err
			}
		}
		if to {
			dst = appendLong(dst, int64(len(b)))
		}
		return append(dst, b...), rest, nil
	}
}

func (c *compiler) record(w, r *Node, path string, fresh []byte) step {
	key := pair{w, r}
	if done := c.records[key]; done != nil && fresh == nil {
		return func(dst, src []byte) ([]byte, []byte, error) { return done.step(dst, src) }
	}
	done := &compiled{}
	if fresh == nil {
		c.records[key] = done
	}
	sources, dropped := match(w, r)
	if len(dropped) == len(w.Fields) && len(w.Fields) > 0 && len(r.Fields) > 0 {
		c.mismatch = append(c.mismatch, fmt.Sprintf("%s has no field that matches a stored field (%s): add the stored name as an alias, as in `%s`",
			describePath(path), strings.Join(dropped, ", "), c.tag(w, dropped[0], []string{r.Fields[0].Name})))
		return nil
	}
	fields := make([]step, len(r.Fields))
	for i := range r.Fields {
		var part []byte
		if fresh != nil {
			part, fresh, _ = cut(c.to, r.Fields[i].Type, fresh) // The wanted encoding has written it.
		}
		fields[i] = c.field(w, &r.Fields[i], sources[i], path, part)
	}
	for _, d := range dropped {
		c.dropped, c.changed = append(c.dropped, join(path, d)), append(c.changed, join(path, d))
		c.notes = append(c.notes, droppedNote(join(path, d), c.renameTag(w, r, d)))
	}
	if slices.ContainsFunc(fields, func(s step) bool { return s == nil }) {
		return nil
	}
	done.step = c.compose(w, fields, sources)
	return done.step
}

func join(path, field string) string {
	if path == "" {
		return field
	}
	return path + "." + field
}

// field returns the step that produces one wanted field from the bytes of its source.
func (c *compiler) field(w *Node, f *Field, from source, path string, fresh []byte) step {
	at := join(path, f.Name)
	switch {
	case from.whole:
		notes, before := c.notes, c.Difference
		step := c.value(w, f.Type, path, fresh)
		// The stored fields outside the embedded struct are not dropped.
		inner := slices.DeleteFunc(c.notes[len(notes):], func(n change.Note) bool {
			return slices.ContainsFunc(w.Fields, func(f Field) bool { return strings.HasPrefix(n.Text, droppedNote(join(path, f.Name), "").Text) })
		})
		c.notes, c.Difference = append(notes, inner...), before
		return step
	case from.known():
		n, was := w, ""
		for _, i := range from.path {
			n, was = n.Fields[i].Type, n.Fields[i].Name
		}
		if was != f.Name || !same(n, f.Type, map[pair]bool{}) {
			c.changed = append(c.changed, at)
		}
		return c.value(n, f.Type, at, fresh)
	}
	preset, err := c.preset(f, fresh)
	if err != nil {
		c.mismatch = append(c.mismatch, fmt.Sprintf("field %s: invalid default: %v", at, err))
		return nil
	}
	note := change.NewField.Notef("field %s is new", at)
	note.HasDefault = f.preset != nil
	c.notes = append(c.notes, note)
	c.changed = append(c.changed, at)
	c.adds = true
	return func(dst, _ []byte) ([]byte, []byte, error) { return append(dst, preset...), nil, nil }
}

// compose combines the steps of the fields into the step of a record.
func (c *compiler) compose(w *Node, fields []step, sources []source) step {
	avro := c.from
	return func(dst, src []byte) (_, _ []byte, err error) {
		parts := make([][]byte, len(w.Fields))
		rest := src
		for i := range parts {
			if parts[i], rest, err = cut(avro, w.Fields[i].Type, rest); err != nil {
				return nil, nil, fmt.Errorf("field %s: %w", w.Fields[i].Name, err)
			}
		}
		for i, s := range sources {
			part := src[:len(src)-len(rest)]
			if len(s.path) > 0 {
				part = parts[s.path[0]]
				if part, err = within(avro, w.Fields[s.path[0]].Type, part, s.path[1:]); err != nil {
					return nil, nil, err
				}
			}
			if dst, _, err = fields[i](dst, part); err != nil {
				return nil, nil, err
			}
		}
		return dst, rest, nil
	}
}

// within returns the bytes of the nested field at path in an encoded record.
func within(avro bool, n *Node, src []byte, path []int) (part []byte, err error) {
	if len(path) == 0 {
		return src, nil
	}
	for i := range path[0] + 1 {
		if part, src, err = cut(avro, n.Fields[i].Type, src); err != nil {
			return nil, err
		}
	}
	return within(avro, n.Fields[path[0]].Type, part, path[1:])
}

func cut(avro bool, n *Node, src []byte) (part, rest []byte, err error) {
	rest, err = skip(avro, n, src)
	return src[:len(src)-len(rest)], rest, err
}

// same reports whether two schemas of the same encoding give identical bytes for all values.
func same(w, r *Node, seen map[pair]bool) bool {
	if w == r || seen[pair{w, r}] {
		return true
	}
	seen[pair{w, r}] = true
	if w.Kind != r.Kind || w.ID != r.ID || w.Size != r.Size || w.nullAt != r.nullAt || w.nilable != r.nilable || len(w.Branches) != len(r.Branches) {
		return false
	}
	for i := range w.Branches {
		if !same(w.Branches[i], r.Branches[i], seen) {
			return false
		}
	}
	if w.Elem != nil && r.Elem != nil && !same(w.Elem, r.Elem, seen) {
		return false
	}
	return w.Kind != Record || sameFields(w, r, seen)
}

func sameFields(w, r *Node, seen map[pair]bool) bool {
	if len(w.Fields) != len(r.Fields) {
		return false
	}
	sources, _ := match(w, r)
	for i, s := range sources {
		if s.whole || len(s.path) != 1 || s.path[0] != i || !same(w.Fields[i].Type, r.Fields[i].Type, seen) {
			return false
		}
	}
	return true
}
