package patterns

import (
	"reflect"
	"slices"

	"github.com/weirstream/weir/internal/encoding/fixed"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator/patterns/matcher"
	"github.com/weirstream/weir/internal/state/cell"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/state"
)

// partialList is the list of the partial matches of a key, which is either in a part of a bundle or separate.
type partialList struct {
	part     *cell.Part
	separate state.List[matcher.Partial]
	// layout is the encoding of the elements. update writes them to encoded.
	layout  *fixed.Layout
	encoded []byte
}

// declare declares the list, adds it to a bundle and returns its field.
func (l *partialList) declare(r *state.Registry, b *cell.Bundle) *entry.Field {
	l.separate = state.ListIn[matcher.Partial](r, partialMatchesState)
	fields := (*cell.Registry)(r).Fields()
	field := fields[len(fields)-1]
	l.part = b.AddList(field)
	l.layout, _ = fixed.Of(reflect.TypeFor[matcher.Partial]()) // Only a type with pointers has no layout.
	return field
}

// appendTo appends the partial matches to *dst.
func (l *partialList) appendTo(dst *[]matcher.Partial) error {
	if l.part.IsSeparate() {
		return appendList(dst, &l.separate)
	}
	for element := range slices.Chunk(l.part.Elements(), l.layout.Size()) {
		*dst = append(*dst, matcher.Partial{})
		if err := l.layout.Load(erased.RefTo(&(*dst)[len(*dst)-1]), element); err != nil {
			return err
		}
	}
	return nil
}

// update replaces the partial matches.
func (l *partialList) update(partials []matcher.Partial) error {
	if !l.part.CanHold(len(partials) * l.layout.Size()) {
		l.part.Set(0, nil)
		return l.separate.Update(partials)
	}
	l.encoded = l.encoded[:0]
	for i := range partials {
		l.encoded = l.layout.Append(l.encoded, erased.RefTo(&partials[i]))
	}
	l.part.Set(len(partials), l.encoded)
	return nil
}
