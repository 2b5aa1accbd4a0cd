package agg

import (
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/encoding/fixed"
	"github.com/weirstream/weir/internal/encoding/schema"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/accformat"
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
	init   func(acc erased.Ref)
}

func nestedOf[In, Acc, Out any](a Aggregator[In, Acc, Out], layout *fixed.Layout) nested {
	return nested{aggregator: a, acc: reflect.TypeFor[Acc](), layout: layout, init: func(acc erased.Ref) { a.Init(erased.As[Acc](acc)) }}
}

func (n nested) schema() accschema.Schema {
	if n.layout != nil {
		return accschema.Schema{Name: n.name, Kind: n.aggregator.Kind(), Layout: n.layout.String()}
	}
	s := accschema.Of(n.aggregator)
	s.Name = n.name
	return s
}

// empty returns the encoding of an empty accumulator.
func (n nested) empty() []byte {
	acc := erased.New(n.acc)
	n.init(acc)
	if n.layout == nil {
		return *erased.As[[]byte](acc)
	}
	return n.layout.Append(nil, acc)
}

func (n nested) otherAggregator(stored string) error {
	return fmt.Errorf("an accumulator of %s cannot be restored into a different aggregator, %s; %s", stored, n.aggregator.Kind(), change.Rebuild)
}

var errParts = errors.New("the stored accumulator has other parts; " + change.Rebuild)

// from returns the conversion from a stored accumulator.
func (n nested) from(stored accschema.Schema) (entry.Conversion, error) {
	own := n.schema()
	switch {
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
	conv, err := schema.Convert(from, to.Annotate(n.acc), n.empty())
	if err != nil {
		return entry.Conversion{}, fmt.Errorf("the accumulator of %s: %w; %s", own.Kind, err, change.Rebuild)
	}
	return entry.Conversion{Notes: conv.Notes, Append: conv.Append}, nil
}

// withoutSchema is from for a part of a pair of which the snapshot has only the Kind.
func (n nested) withoutSchema(kind string) (entry.Conversion, error) {
	if n.layout == nil || kind != n.aggregator.Kind() {
		return n.from(accschema.Schema{Kind: kind})
	}
	return entry.Conversion{Notes: uncheckedNote(n.acc), Append: func(dst, src []byte) ([]byte, error) {
		if len(src) != n.layout.Size() {
			return dst, fmt.Errorf("a stored accumulator has %d bytes, but %v has %d; %s", len(src), n.acc, n.layout.Size(), change.Rebuild)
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
