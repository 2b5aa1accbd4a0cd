// Package anycodec holds codecs without their type parameter. With it, state needs no generic code of
// package codec for the types that have the default codec.
package anycodec

import (
	"cmp"
	"reflect"
	"sync"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/encoding/avroplan"
	"github.com/weirstream/weir/internal/encoding/avrotype"
	"github.com/weirstream/weir/internal/encoding/exact"
	"github.com/weirstream/weir/internal/encoding/readback"
	"github.com/weirstream/weir/internal/encoding/schema"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/gotype/marshaler"
)

// Type is a type whose values can be given the default codec.
type Type struct {
	*erased.Type
	avro avrotype.Type
	// state and row hold the results of those methods, so that all subtasks share one schema and one plan.
	state, row cachedCodec
}

type cachedCodec struct {
	once  sync.Once
	codec *Codec
	err   error
}

// TypeOf returns the description of T.
//
//go:noinline
func TypeOf[T any]() *Type { return &Type{Type: erased.Of[T](), avro: avrotype.Of[T]()} }

// Decoder decodes exactly src into the zero value at v, and does not keep that address. After an error the
// caller must discard the value.
type Decoder = func(src []byte, v erased.Ref) error

// Codec is a codec.Codec of one type.
type Codec struct {
	// Given is the codec that Of has received, or nil. Values is its type of values.
	Given  any
	Values reflect.Type
	Format codec.Format
	// Append does not keep the address v.
	Append func(dst []byte, v erased.Ref) ([]byte, error)
	Decode Decoder
	// Plan may be used in place of Append and Decode, unless it is nil.
	Plan *avroplan.Plan

	// Replaced is the codec of codec.For if this codec has an exact form and the type has such a codec. For
	// schema.MessageJSONBase, it is the codec that calls the JSON methods of the messages.
	Replaced *Codec

	// Resolve is codec.Resolve. OwnRules is true if the codec is a codec.Resolver.
	Resolve  func(stored codec.Format) (Decoder, []change.Note, error)
	OwnRules bool
	// WithFresh is nil unless this package has chosen the codec. It returns the same codec, whose Resolve takes the
	// fields that are not stored from the value at fresh.
	WithFresh func(fresh erased.Ref) *Codec
	// LossyFormat returns the format of the codec through which the stored format must be read, if there
	// is one; see lossyFor.
	LossyFormat func(stored codec.Format) (codec.Format, bool)
	// Differences is nil unless codec.Migrate has created the codec. It compares a stored format with each
	// format that the codec reads.
	Differences func(stored codec.Format) []*schema.Difference
}

// Of returns c without its type, or nil if c is nil.
//
//go:noinline
func Of[T any](c codec.Codec[T]) *Codec {
	if c == nil {
		return nil
	}
	_, ownRules := c.(codec.Resolver[T])
	return withOptionalMethods(&Codec{
		Given: c, Values: reflect.TypeOf((*T)(nil)).Elem(), Format: c.Format(), Decode: decoderOf(c), OwnRules: ownRules,
		Append: func(dst []byte, v erased.Ref) ([]byte, error) { return c.Append(dst, *erased.As[T](v)) },
		Resolve: func(stored codec.Format) (Decoder, []change.Note, error) {
			resolved, err := codec.Resolve(c, stored)
			return decoderOf(resolved), change.NotesOf(resolved), err
		},
		LossyFormat: func(stored codec.Format) (codec.Format, bool) {
			if lossy := lossyFor(c, stored); lossy != nil {
				return lossy.Format(), true
			}
			return codec.Format{}, false
		},
	})
}

//go:noinline
func decoderOf[T any](c codec.Codec[T]) Decoder {
	return func(src []byte, v erased.Ref) (err error) {
		*erased.As[T](v), err = readback.Decode(c, src)
		return err
	}
}

// Rows is not a codec. It selects the representation of the rows of a table, whatever their type is.
var Rows = new(Codec)

func withOptionalMethods(c *Codec) *Codec {
	if planned, ok := c.Given.(avroplan.Planned); ok {
		c.Plan = planned.AvroPlan()
	}
	if m, ok := c.Given.(migrating); ok {
		c.Differences = m.Differences
	}
	return c
}

// migrating is a result of codec.Migrate.
type migrating interface {
	Differences(stored codec.Format) []*schema.Difference
}

// coder is the unexported type codec.coder.
type coder interface {
	avroplan.Planned
	Format() codec.Format
	Replaced() (coder any, ok bool)
	AppendFrom(dst []byte, v erased.Ref) ([]byte, error)
	DecodeInto(src []byte, v erased.Ref) error
	ResolveInto(stored codec.Format) (Decoder, []change.Note, error)
	LossyFormat(stored codec.Format) (codec.Format, bool)
	WithFresh(pointer any) (coder any)
}

// coders is the unexported type codec.coders.
type coders interface {
	Default(avrotype.Type) (coder any, err error)
	JSON(reflect.Type) (coder any)
	JSONInput(reflect.Type) Decoder
	JSONColumn(reflect.Type) Decoder
	State(avrotype.Type) (coder any, err error)
	Row(avrotype.Type) (coder any, ok bool)
	RowLayout(avrotype.Type) *exact.Layout
	Reader(t reflect.Type, stored, wanted codec.Format) (coder any, ok bool)
	Replacement(given any) (coder any, ok bool)
	ExactJSON(reflect.Type) Decoder
}

// library returns the constructors of package codec that take no type parameter. They have no public
// name, so a codec hands them out. They cannot move to an internal package that codec imports, because
// they create values of its public types Format and DecodeError.
func library() coders { return codec.Time().(interface{ Coders() any }).Coders().(coders) }

// JSON is codec.JSON.
func JSON(t reflect.Type) *Codec { return codecOf(t, library().JSON(t)) }

// JSONInput is the Decode of codec.JSON, which validates input. The Decode of [JSON] is for stored values.
func JSONInput(t reflect.Type) Decoder { return library().JSONInput(t) }

// JSONColumn is like JSONInput for a column. Like any other part of a record, its value need not fill any field.
func JSONColumn(t reflect.Type) Decoder { return library().JSONColumn(t) }

// Default is codec.For.
func (t *Type) Default() (*Codec, error) {
	if t.Reflect == reflect.TypeFor[time.Time]() {
		return Of(codec.Time()), nil
	}
	found, err := library().Default(t.avro)
	if err != nil {
		return nil, err
	}
	return codecOf(t.Reflect, found), nil
}

// State returns the codec of the values in state other than tables. It is Default, unless that would change
// a value or refuses the type. The caller must not change the result.
func (t *Type) State() (*Codec, error) {
	t.state.once.Do(func() { t.state.codec, t.state.err = t.newState() })
	return t.state.codec, t.state.err
}

func (t *Type) newState() (*Codec, error) {
	found, err := library().State(t.avro)
	if err != nil {
		return nil, err
	}
	return codecOf(t.Reflect, found), nil
}

// MapKey returns the codec of the keys of a map state that contain an enumeration. The encoding determines which
// keys are equal, and their order. It is therefore State only if a one-way method would change the keys, and no
// hidden field or time zone would separate keys that Default takes as equal.
func (t *Type) MapKey() (*Codec, error) {
	l := library().RowLayout(t.avro)
	alters := l.BaseAlters || l.Form.Base == schema.JSONBase && l.OneWayInJSON() != nil
	if alters && !l.HasTime && !l.HasMessage && !l.HasHiddenField() {
		return t.State()
	}
	return t.Default()
}

// Replacement returns the result of Type.State if given is the result of codec.For for the type t, and the two
// differ. Otherwise it returns nil.
func Replacement(t reflect.Type, given any) *Codec {
	if found, ok := library().Replacement(given); ok {
		return codecOf(t, found)
	}
	return nil
}

// InState returns the codec that state uses if it is given c, which may be nil.
func (c *Codec) InState() *Codec {
	if c == nil {
		return nil
	}
	return cmp.Or(Replacement(c.Values, c.Given), c)
}

// Row returns the codec of the rows of a table, which keeps nil and time zones. It returns nil if the rows have
// the default codec. The caller must not change the result.
func (t *Type) Row() *Codec {
	t.row.once.Do(func() {
		if found, ok := library().Row(t.avro); ok {
			t.row.codec = codecOf(t.Reflect, found)
		}
	})
	return t.row.codec
}

// OmittedFromRow returns a function that names a field which is not zero in the row at v, but which a table does
// not store. That function returns "" if there is no such field, and accepts only rows that a table has
// stored. OmittedFromRow returns nil if a table without a codec of the user omits nothing.
func (t *Type) OmittedFromRow() func(v erased.Ref) (path string) {
	find := library().RowLayout(t.avro).OmittedData()
	if find == nil || !t.Pointers && !marshaler.ContainsEnum(t.Reflect) { // State copies the memory of such a type.
		return nil
	}
	return func(v erased.Ref) string { return find(v.Reflect(t.Reflect).Elem()) }
}

// Reader returns the codec of t in the form of the stored format; see schema.Form. It returns nil if the wanted
// format has that form, the stored format has none, or t cannot have it.
func (t *Type) Reader(stored, wanted codec.Format) *Codec {
	if found, ok := library().Reader(t.Reflect, stored, wanted); ok {
		return codecOf(t.Reflect, found)
	}
	return nil
}

func codecOf(t reflect.Type, found any) *Codec {
	c := found.(coder)
	out := &Codec{
		Values: t, Format: c.Format(), Append: c.AppendFrom, Decode: c.DecodeInto, Plan: c.AvroPlan(),
		Resolve: c.ResolveInto, LossyFormat: c.LossyFormat,
		WithFresh: func(fresh erased.Ref) *Codec { return codecOf(t, c.WithFresh(fresh.Reflect(t).Interface())) },
	}
	if replaced, ok := c.Replaced(); ok {
		out.Replaced = codecOf(t, replaced)
	}
	return out
}

// ExactJSON returns the decoder of codec.JSON. It also fails where it would change a value.
func (t *Type) ExactJSON() Decoder { return library().ExactJSON(t.Reflect) }
