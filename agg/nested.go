package agg

import (
	"errors"
	"fmt"
	"slices"

	"github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/encoding/fixed"
	"github.com/weirstream/weir/internal/encoding/schema"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/acccodec"
	"github.com/weirstream/weir/internal/state/accformat"
	"github.com/weirstream/weir/internal/state/accschema"
	"github.com/weirstream/weir/internal/state/anycodec"
	"github.com/weirstream/weir/internal/state/cell"
	"github.com/weirstream/weir/internal/state/entry"
)

// nested is an accumulator inside the accumulator of Pair or Fields, as a restore converts it.
type nested struct {
	// name is empty in a pair.
	name       string
	aggregator accschema.Aggregator
	typ        *anycodec.Type
	// fresh is the aggregator's Init.
	fresh func(acc erased.Ref)
	// An accumulator without pointers has a layout, and one with pointers has a coder. A []byte has neither.
	layout *fixed.Layout
	coder  *acccodec.Coder
}

//go:noinline
func nestedOf[In, Acc, Out any](a Aggregator[In, Acc, Out]) (nested, error) {
	return newNested(a, anycodec.TypeOf[Acc](), func(acc erased.Ref) { a.Init(erased.As[Acc](acc)) })
}

func newNested(a accschema.Aggregator, typ *anycodec.Type, fresh func(erased.Ref)) (n nested, err error) {
	n = nested{aggregator: a, typ: typ, fresh: fresh}
	n.layout, _ = fixed.Of(typ.Reflect) // A type with pointers has none.
	n.coder, err = acccodec.New(typ, fresh)
	return n, err
}

// isBytes reports whether the aggregator works on a []byte itself.
func (n *nested) isBytes() bool { return n.layout == nil && n.coder == nil }

func (n *nested) schema() (s accschema.Schema) {
	switch {
	case n.layout != nil:
		s = accschema.Schema{Kind: n.aggregator.Kind(), Layout: n.layout.String()}
	case n.coder != nil:
		s = n.coder.Schema(n.aggregator)
	default:
		s = accschema.Of(n.aggregator)
	}
	s.Name = n.name
	return s
}

// append appends the encoding of an accumulator.
func (n *nested) append(dst []byte, acc erased.Ref) ([]byte, error) {
	switch {
	case n.layout != nil:
		return n.layout.Append(dst, acc), nil
	case n.coder != nil:
		return n.coder.Append(dst, acc)
	}
	return append(dst, *erased.As[[]byte](acc)...), nil
}

// empty returns the encoding of an empty accumulator.
func (n *nested) empty() []byte {
	if n.coder != nil {
		return nil
	}
	acc := n.typ.New()
	n.fresh(acc)
	encoded, _ := n.append(nil, acc) // Only a coder can fail.
	return encoded
}

func (n *nested) otherAggregator(stored string) error {
	return fmt.Errorf("an accumulator of %s cannot be restored into a different aggregator, %s; %s", stored, n.aggregator.Kind(), change.Rebuild)
}

var errParts = errors.New("the stored accumulator has other parts; " + change.Rebuild)

// from returns the conversion from a stored accumulator.
func (n *nested) from(stored accschema.Schema) (entry.Conversion, error) {
	own := n.schema()
	switch {
	case n.coder != nil || stored.Value.ID != "":
		return n.throughValue(stored)
	case (stored.Layout == "") != (own.Layout == ""), n.layout != nil && stored.Kind != own.Kind:
		return entry.Conversion{}, n.otherAggregator(stored.Kind)
	case n.layout == nil:
		conv, err := accschema.Convert(n.aggregator, stored)
		if errors.Is(err, accschema.ErrOtherAggregator) {
			err = n.otherAggregator(stored.Kind)
		}
		return conv, err
	case stored.Layout == own.Layout:
		return entry.Conversion{}, nil
	}
	from, errFrom := schema.ParseFixed(stored.Layout)
	to, errTo := schema.ParseFixed(own.Layout)
	if err := errors.Join(errFrom, errTo); err != nil {
		return entry.Conversion{}, err
	}
	conv, err := schema.Convert(from, to.Annotate(n.typ.Reflect), n.empty())
	if err != nil {
		return entry.Conversion{}, fmt.Errorf("the accumulator of %s: %w; %s", own.Kind, err, change.Rebuild)
	}
	return entry.Conversion{Notes: conv.Notes, Append: conv.Append}, nil
}

// throughValue is from if the stored or the declared accumulator is encoded.
func (n *nested) throughValue(stored accschema.Schema) (entry.Conversion, error) {
	if stored.Kind != n.aggregator.Kind() {
		return entry.Conversion{}, n.otherAggregator(stored.Kind)
	}
	_, conv, err := cell.AccumulatorConversion(n.typ, stored.Format(), true, n.fresh, cell.Options{})
	if err != nil {
		return conv, fmt.Errorf("the accumulator of %s: %w; %s", stored.Kind, err, change.Rebuild)
	}
	conv.Notes = append(conv.Notes, accschema.WrappedNotes(n.aggregator, stored.Format())...)
	return conv, nil
}

// withoutSchema is from for a part of a pair of which the snapshot has only the Kind.
func (n *nested) withoutSchema(kind string) (entry.Conversion, error) {
	if n.coder != nil {
		return entry.Conversion{}, errNoRecordSchema
	}
	if n.layout == nil || kind != n.aggregator.Kind() {
		return n.from(accschema.Schema{Kind: kind})
	}
	return entry.Conversion{Notes: uncheckedNote(n.typ.Reflect), Append: func(dst, src []byte) ([]byte, error) {
		if len(src) != n.layout.Size() {
			return dst, fmt.Errorf("a stored accumulator has %d bytes, but %v has %d; %s", len(src), n.typ, n.layout.Size(), change.Rebuild)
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

// pairConversion returns the conversion to the pair with a Kind. reversed is true if that Kind names
// the parts in the opposite of their stored order.
func (l nestedList) pairConversion(stored accschema.Schema, kind string, reversed bool) (conv entry.Conversion, err error) {
	kinds := kindArguments(stored.Kind)
	if stored.Kind == kind || stored.Parts != nil {
		kinds = []string{l[0].aggregator.Kind(), l[1].aggregator.Kind()}
	} else if reversed {
		slices.Reverse(kinds)
	}
	if len(kinds) != len(l) || stored.Parts != nil && len(stored.Parts) != len(l) {
		return conv, errParts
	}
	parts := make([]entry.Conversion, len(l))
	for i, n := range l {
		if stored.Parts == nil {
			parts[i], err = n.withoutSchema(kinds[i])
		} else {
			parts[i], err = n.from(stored.Parts[i])
		}
		if err != nil {
			return entry.Conversion{}, err
		}
		conv.Notes = append(conv.Notes, parts[i].Notes...)
		if !parts[i].Same() {
			conv.Append = func(dst, src []byte) ([]byte, error) { return convertPair(dst, src, parts) }
		}
	}
	conv.Notes = slices.Compact(conv.Notes)
	return conv, nil
}

func convertPair(dst, src []byte, parts []entry.Conversion) ([]byte, error) {
	first, second, err := accformat.SplitPair(src)
	if err != nil {
		return dst, err
	}
	if first, err = converted(parts[0], first); err != nil {
		return dst, err
	}
	second, err = converted(parts[1], second)
	return accformat.JoinPair(dst, first, second), err
}

// converted returns a stored part in the current format.
func converted(conv entry.Conversion, part []byte) ([]byte, error) {
	if conv.Same() {
		return part, nil
	}
	return conv.Append(nil, part)
}
