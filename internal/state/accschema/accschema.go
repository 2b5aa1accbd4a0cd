// Package accschema describes the contents of []byte accumulators, so that a restore can check and
// convert the user's types inside them. The stored format is in docs/internals/format/aggregates.md.
package accschema

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/state/entry"
)

const version = 1

// Schema describes the accumulator of one aggregator. It suffices to split a stored accumulator
// into its parts and records without the aggregator that wrote it.
type Schema struct {
	// Version is set only at the root.
	Version int `json:"version,omitempty"`
	// Name is the name of a part of agg.Fields.
	Name string `json:"name,omitempty"`
	// Kind is the aggregator's Kind.
	Kind string `json:"kind"`
	// Layout is the type of an accumulator of fixed size, and empty for a []byte.
	Layout string `json:"layout,omitempty"`
	// Value is the format of an accumulator with pointers, which is encoded into a []byte.
	Value codec.Format `json:"value,omitzero"`
	// Records is the format of the records that the accumulator holds.
	Records codec.Format `json:"records,omitzero"`
	// Members describes records that are stored as JSON; see schema.JSONMembers.
	Members []string `json:"members,omitzero"`
	// Parts are the nested accumulators, in stored order.
	Parts []Schema `json:"parts,omitempty"`
	// Wraps describes the aggregators inside a user's aggregator of another Kind.
	Wraps []Schema `json:"wraps,omitempty"`
	// Revised is true if the codec of the records differs from that of earlier releases; see codec.Lossy.
	// It is not stored.
	Revised bool `json:"-"`
	// Replaced is nil unless the records have an exact form. It then describes them in the encoding of
	// codec.For, which the aggregator reads too. For schema.MessageJSONBase, it describes the records or the Value in
	// that base. It is not stored.
	Replaced *Schema `json:"-"`
}

// reads reports whether the aggregator of s reads the stored contents without a conversion.
func (s Schema) reads(stored Schema) bool {
	contents := func(s Schema) string {
		s.Version, s.Name, s.Kind = 0, "", ""
		text, _ := json.Marshal(s) // A Schema has only strings and integers.
		return string(text)
	}
	return contents(stored) == contents(s) || contents(stored) == contents(s.beforeExactForms())
}

// RecordFormats returns the formats of all records and encoded accumulators that a result of Text describes.
func RecordFormats(text string) (formats []codec.Format) {
	queue := make([]Schema, 1)
	_ = json.Unmarshal([]byte(text), &queue[0]) // Other text describes no records.
	for ; len(queue) > 0; queue = slices.Concat(queue[1:], queue[0].Parts, queue[0].Wraps) {
		if f := cmp.Or(queue[0].Records, queue[0].Value); f.ID != "" {
			formats = append(formats, f)
		}
	}
	return formats
}

func (s Schema) hasRevised() bool {
	return s.Revised || s.Replaced != nil || slices.ContainsFunc(s.Parts, Schema.hasRevised)
}

// describes reports whether a stored schema has more than a Kind.
func (s Schema) describes() bool { return s.Records != codec.Format{} || s.Parts != nil }

// Describer is an aggregator whose []byte accumulator holds types that the user chooses.
type Describer interface {
	// AccumulatorSchema returns a schema with Records, Parts or Wraps.
	AccumulatorSchema() Schema
	// ConvertAccumulator returns the conversion of the accumulators that an aggregator has stored
	// whose Kind differs at most in its arguments. stored has only a Kind if the snapshot has no
	// schema. The conversion is not called for an empty accumulator.
	ConvertAccumulator(stored Schema) (entry.Conversion, error)
}

// Aggregator is an agg.Aggregator of any types.
type Aggregator interface{ Kind() string }

// SameBytes is the type of the first field of a wrapper in Weir itself, which stores exactly the bytes of
// the aggregator that it wraps. A restore can check all accumulators of such a wrapper.
type SameBytes struct{}

// maxWrappers ends the search of find in an aggregator that refers to itself.
const maxWrappers = 8

// find returns the Describer of an aggregator, or nil. A wrapper hides the methods of Describer, so
// find also searches the fields of a for an aggregator of the same Kind. If it finds only other Kinds,
// the result is opaque.
func find(a Aggregator, depth int) Describer {
	if d, ok := a.(Describer); ok {
		return d
	}
	v := reflect.Indirect(reflect.ValueOf(a))
	if v.Kind() != reflect.Struct || depth == maxWrappers {
		return nil
	}
	if !v.CanAddr() {
		copied := reflect.New(v.Type()).Elem()
		copied.Set(v)
		v = copied
	}
	var wrapped opaque
	for i := range v.NumField() {
		f := v.Field(i)
		if f.Kind() != reflect.Interface || !f.Type().Implements(reflect.TypeFor[Aggregator]()) {
			continue
		}
		inner, _ := reflect.NewAt(f.Type(), f.Addr().UnsafePointer()).Elem().Interface().(Aggregator)
		d := find(inner, depth+1)
		if d == nil {
			continue
		}
		if inner.Kind() == a.Kind() {
			switch d.(type) {
			case opaque, inherited:
				return d
			}
			if v.Field(0).Type() == reflect.TypeFor[SameBytes]() {
				return d
			}
			return inherited{d}
		}
		s := d.AccumulatorSchema()
		s.Kind = inner.Kind()
		wrapped = append(wrapped, s)
	}
	if wrapped == nil {
		return nil
	}
	return wrapped
}

// inherited is the Describer of a wrapper with the Kind of the aggregator that it wraps. Most such wrappers
// store that aggregator's bytes, but a wrapper may also inherit the Kind and have an encoding of its own.
type inherited struct{ Describer }

func (w inherited) ConvertAccumulator(stored Schema) (entry.Conversion, error) {
	conv, err := w.Describer.ConvertAccumulator(stored)
	if err != nil || conv.Same() {
		return conv, err
	}
	convert := conv.Append
	conv.Append = func(dst, src []byte) ([]byte, error) {
		out, err := convert(dst, src)
		if err != nil {
			return dst, fmt.Errorf("%w; if your aggregator wraps another and adds bytes to its accumulator, give your aggregator a Kind of its own and a migration", err)
		}
		return out, nil
	}
	return conv, nil
}

// unchanged returns the conversion for a wrapper whose Kind has not changed, from a snapshot without a
// schema or from before the exact forms. The wrapper can read the stored bytes in any encoding, so they are kept.
// Only records of a revised or replaced codec are converted where that is possible, so that the schema of the
// next snapshot is true of them.
func (w inherited) unchanged(conv entry.Conversion) entry.Conversion {
	if !w.AccumulatorSchema().hasRevised() {
		return entry.Conversion{Notes: conv.Notes}
	}
	return entry.Conversion{Notes: conv.Notes, Append: func(dst, src []byte) ([]byte, error) {
		if out, err := conv.Append(dst, src); err == nil {
			return out, nil
		}
		return append(dst, src...), nil
	}}
}

// opaque is the Describer of a wrapper with its own Kind. Only the wrapper knows where its bytes hold the
// wrapped accumulators, so their schemas can be compared but their values cannot be converted.
type opaque []Schema

func (o opaque) AccumulatorSchema() Schema { return Schema{Wraps: o} }

func (o opaque) ConvertAccumulator(stored Schema) (conv entry.Conversion, _ error) {
	if !o.AccumulatorSchema().reads(stored) {
		conv.Notes = []change.Note{change.Warning.Notef("the aggregator has its own Kind and wraps an aggregator whose schema has changed or is not in the snapshot, " +
			"so the type cannot be checked; if its fields have changed, the values are wrong: restore with the old type")}
	}
	return conv, nil
}

// Of returns the schema of an aggregator whose accumulator is a []byte.
func Of(a Aggregator) (s Schema) {
	if d := find(a, 0); d != nil {
		s = d.AccumulatorSchema()
	}
	s.Kind = a.Kind()
	return s
}

// Text returns the schema to store for a []byte accumulator, or "" if the bytes are opaque.
func Text(a Aggregator) string {
	if find(a, 0) == nil {
		return ""
	}
	return Of(a).Text()
}

// Text returns the stored form of s.
func (s Schema) Text() string {
	s.Version = version
	text, _ := json.Marshal(s) // A Schema has only strings and integers.
	return string(text)
}

// parse is the inverse of Schema.Text, and returns the zero Schema for "". The error is an entry.Refusal.
func parse(text string) (s Schema, _ error) {
	if text == "" {
		return s, nil
	}
	err := json.Unmarshal([]byte(text), &s)
	if s.Version > version {
		return Schema{}, entry.Refusal("the schema of the accumulator was written by a newer version of Weir; upgrade Weir")
	}
	if err != nil {
		return Schema{}, entry.Refusal(fmt.Sprintf("the schema of the accumulator is corrupt: %v; restore another snapshot", err))
	}
	return s, nil
}

// ErrOtherAggregator reports that no rule converts the accumulators of the stored Kind.
var ErrOtherAggregator = errors.New("an accumulator cannot be restored into a different aggregator")

// Convert returns the conversion of stored []byte accumulators to those of a.
func Convert(a Aggregator, stored Schema) (entry.Conversion, error) {
	d := find(a, 0)
	name, _, _ := strings.Cut(a.Kind(), "(")
	if _, wraps := d.(opaque); stored.Kind != a.Kind() && (d == nil || wraps || stored.Wraps != nil || !strings.HasPrefix(stored.Kind, name+"(")) {
		return entry.Conversion{}, ErrOtherAggregator
	}
	if d == nil {
		return entry.Conversion{}, nil
	}
	conv, err := d.ConvertAccumulator(stored)
	if w, ok := d.(inherited); ok && !conv.Same() && stored.Kind == a.Kind() && (!stored.describes() || w.AccumulatorSchema().reads(stored)) {
		conv = w.unchanged(conv)
	}
	if err != nil || conv.Same() {
		return conv, err
	}
	return entry.Conversion{Notes: conv.Notes, Append: func(dst, src []byte) ([]byte, error) {
		if len(src) == 0 {
			return dst, nil
		}
		return conv.Append(dst, src)
	}}, nil
}

// ConvertText is Convert for a stored Kind and a stored result of Text. Its error is ErrOtherAggregator or
// an entry.Refusal.
func ConvertText(a Aggregator, kind, text string) (entry.Conversion, error) {
	stored, err := parse(text)
	if err != nil {
		return entry.Conversion{}, err
	}
	stored.Kind = kind
	conv, err := Convert(a, stored)
	if err != nil && !errors.Is(err, ErrOtherAggregator) {
		return conv, entry.Refusal(err.Error())
	}
	return conv, err
}

// MigrateOrConvert is ConvertText, except that migrate takes precedence if the Kind has changed. migrate
// returns the conversion by the user's migrations, or ErrOtherAggregator if none applies.
func MigrateOrConvert(a Aggregator, kind, text string, migrate func() (entry.Conversion, error)) (entry.Conversion, error) {
	if kind != a.Kind() {
		if conv, err := migrate(); !errors.Is(err, ErrOtherAggregator) {
			return conv, err
		}
	}
	return ConvertText(a, kind, text)
}
