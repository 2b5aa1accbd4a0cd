package accschema

// This file describes encoded accumulators, which package acccodec reads and writes.

import (
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/state/entry"
)

// Encoded returns the schema of an aggregator whose accumulator is encoded in the format value.
func Encoded(a Aggregator, value codec.Format) Schema {
	return Schema{Kind: a.Kind(), Value: value, Wraps: wrapped(a)}
}

// wrapped describes the flat accumulators that a field of the accumulator of a may hold.
func wrapped(a Aggregator) []Schema {
	if find(a, 0) == nil {
		return nil
	}
	return []Schema{Of(a)}
}

// WrappedNotes warns if a has wrapped aggregators of other schemas when it stored encoded accumulators.
func WrappedNotes(a Aggregator, stored codec.Format) []change.Note {
	s, _ := OfFormat(stored) // The conversion reports the error.
	now := wrapped(a)
	if s.Value.ID == "" || s.Wraps == nil || now == nil {
		return nil
	}
	conv, _ := opaque(now).ConvertAccumulator(Schema{Wraps: s.Wraps}) // It only compares.
	return conv.Notes
}

// Format returns the format of a state whose accumulators s describes.
func (s Schema) Format() codec.Format {
	if s.Layout != "" {
		return entry.SliceFormat(s.Layout)
	}
	return codec.Format{ID: "bytes", Version: 1, Schema: s.Text()}
}

// OfFormat returns the description within the format of stored accumulators, which is zero if they have none. The
// error is an entry.Refusal.
func OfFormat(stored codec.Format) (Schema, error) {
	if stored.ID != "bytes" {
		return Schema{}, nil
	}
	return parse(stored.Schema)
}

// ValueFormat returns the format of the values within encoded accumulators. For any other stored format, it
// returns that format and false.
func ValueFormat(stored codec.Format) (value codec.Format, encoded bool) {
	s, err := OfFormat(stored)
	if err != nil || s.Value.ID == "" {
		return stored, false
	}
	return s.Value, true
}

// IsFlat reports whether an aggregator whose accumulator is a []byte has stored the format.
func IsFlat(stored codec.Format) bool {
	_, encoded := ValueFormat(stored)
	return stored.ID == "bytes" && !encoded
}
