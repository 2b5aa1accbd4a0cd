package agg

import (
	"encoding/binary"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"unsafe"

	"github.com/weirstream/weir/internal/encoding/fixed"
	"github.com/weirstream/weir/internal/encoding/schema"
	"github.com/weirstream/weir/internal/state/accschema"
	"github.com/weirstream/weir/internal/state/entry"
)

// nested is an accumulator inside the accumulator of Pair or Fields, as a restore converts it.
type nested struct {
	// name is empty in a pair.
	name       string
	aggregator accschema.Aggregator
	acc        reflect.Type
	// layout is nil for a []byte.
	layout *fixed.Layout
	init   func(acc unsafe.Pointer)
}

func nestedOf[In, Acc, Out any](a Aggregator[In, Acc, Out], layout *fixed.Layout) nested {
	return nested{aggregator: a, acc: reflect.TypeFor[Acc](), layout: layout, init: func(acc unsafe.Pointer) { a.Init((*Acc)(acc)) }}
}

func (n nested) schema() accschema.Schema {
	if n.layout != nil {
		return accschema.Schema{Name: n.name, Kind: n.aggregator.Kind(), Layout: n.layout.String()}
	}
	s := accschema.Of(n.aggregator)
	s.Name = n.name
	return s
}

const nestedRemedy = "restore with the old declaration, or give the operator another id to start it without state"

var errParts = errors.New("the stored accumulator has other parts; " + nestedRemedy)

// from returns the conversion from a stored accumulator.
func (n nested) from(stored accschema.Schema) (entry.Conversion, error) {
	own := n.schema()
	switch {
	case stored.Name != own.Name || stored.Kind != own.Kind || (stored.Layout == "") != (own.Layout == ""):
		return entry.Conversion{}, errParts
	case n.layout == nil:
		return accschema.Convert(n.aggregator, stored)
	case stored.Layout == own.Layout:
		return entry.Conversion{}, nil
	}
	from, errFrom := schema.ParseFixed(stored.Layout)
	to, errTo := schema.ParseFixed(own.Layout)
	if err := errors.Join(errFrom, errTo); err != nil {
		return entry.Conversion{}, err
	}
	fresh := reflect.New(n.acc).UnsafePointer()
	n.init(fresh)
	conv, err := schema.Convert(from, to.Annotate(n.acc), n.layout.Append(nil, fresh))
	if err != nil {
		return entry.Conversion{}, fmt.Errorf("the accumulator of %s: %w; %s", own.Kind, err, nestedRemedy)
	}
	return entry.Conversion{Notes: conv.Notes, Append: conv.Append}, nil
}

// withoutSchema is from for a snapshot that has no schema.
func (n nested) withoutSchema() (entry.Conversion, error) {
	switch {
	case n.layout == nil:
		return accschema.Convert(n.aggregator, accschema.Schema{})
	case n.name != "": // The Kind of Fields includes the layout.
		return entry.Conversion{}, nil
	}
	return entry.Conversion{Notes: uncheckedNote(n.acc), Append: func(dst, src []byte) ([]byte, error) {
		if len(src) != n.layout.Size() {
			return dst, fmt.Errorf("a stored accumulator has %d bytes, but %v has %d; %s", len(src), n.acc, n.layout.Size(), nestedRemedy)
		}
		return append(dst, src...), nil
	}}, nil
}

// nestedList is the parts of an accumulator in stored order.
type nestedList []nested

func (l nestedList) schema() (s accschema.Schema) {
	for _, n := range l {
		s.Parts = append(s.Parts, n.schema())
	}
	return s
}

// conversion returns the conversion of the whole accumulator. whole splits a stored accumulator and
// applies the conversions of the parts, all of which have an Append.
func (l nestedList) conversion(stored accschema.Schema, whole func(dst, src []byte, parts []entry.Conversion) ([]byte, error)) (conv entry.Conversion, err error) {
	if stored.Parts != nil && len(stored.Parts) != len(l) {
		return conv, errParts
	}
	parts := make([]entry.Conversion, len(l))
	for i, n := range l {
		if stored.Parts == nil {
			parts[i], err = n.withoutSchema()
		} else {
			parts[i], err = n.from(stored.Parts[i])
		}
		prefix := ""
		if n.name != "" {
			prefix = "aggregate " + n.name + ": "
		}
		if err != nil {
			return entry.Conversion{}, fmt.Errorf("%s%w", prefix, err)
		}
		for _, note := range parts[i].Notes {
			conv.Notes = append(conv.Notes, prefix+note)
		}
		if parts[i].Same() {
			parts[i].Append = func(dst, src []byte) ([]byte, error) { return append(dst, src...), nil }
		} else {
			conv.Append = func(dst, src []byte) ([]byte, error) { return whole(dst, src, parts) }
		}
	}
	conv.Notes = slices.Compact(conv.Notes)
	return conv, nil
}

func convertPair(dst, src []byte, parts []entry.Conversion) ([]byte, error) {
	first, second, err := splitPair(src)
	if err != nil {
		return dst, err
	}
	if first, err = parts[0].Append(nil, first); err != nil {
		return dst, err
	}
	dst = binary.LittleEndian.AppendUint32(dst, uint32(len(first)))
	return parts[1].Append(append(dst, first...), second)
}

func (s *fieldSet) nested() (l nestedList) {
	for _, m := range s.members {
		l = append(l, nested{m.name, m.aggregator, m.acc, m.layout, m.init})
	}
	return l
}

// conversion converts the flat members. The other members have the layouts that the Kind names.
func (s *fieldSet) conversion(stored accschema.Schema) (entry.Conversion, error) {
	return s.nested().conversion(stored, func(dst, src []byte, parts []entry.Conversion) ([]byte, error) {
		f := s.frame()
		defer s.release(f)
		err := s.open(src, f.accs)
		if err != nil {
			return dst, err
		}
		for i, m := range s.members {
			if m.layout != nil {
				continue
			}
			b := (*[]byte)(f.accs[i])
			if *b, err = parts[i].Append(nil, *b); err != nil {
				return dst, fmt.Errorf("field %s: %w", m.name, err)
			}
		}
		return append(dst, s.rebuild(nil, f.accs, 0, 0)...), nil
	})
}
