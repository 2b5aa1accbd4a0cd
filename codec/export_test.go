package codec

import (
	"encoding/json"
	"reflect"
	"unsafe"

	"github.com/twmb/avro"

	"github.com/weirstream/weir/internal/encoding/avroplan"
	"github.com/weirstream/weir/internal/encoding/avrotype"
	"github.com/weirstream/weir/internal/encoding/exact"
	"github.com/weirstream/weir/internal/encoding/schema"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/gotype/jsonfields"
	"github.com/weirstream/weir/internal/gotype/marshaler"
)

// coderOf returns the coder behind c, or nil.
func coderOf[T any](c Codec[T]) *coder {
	switch c := c.(type) {
	case *typed[T]:
		return (*coder)(c)
	case *batched[T]:
		return (*coder)(c)
	case *viewable[T]:
		return (*coder)(c)
	}
	return nil
}

// HasPlan reports whether c has an Avro or JSON plan.
func HasPlan[T any](c Codec[T]) bool { return coderOf(c).avro != nil || coderOf(c).json != nil }

// WithoutPlan returns a copy of c that only uses its reference, and only reads its own format.
func WithoutPlan[T any](c Codec[T]) Codec[T] {
	plain := *coderOf(c)
	plain.avro = nil
	plain.json = nil
	plain.scalar = notScalar
	if f, ok := plain.reference.(fieldwise); ok {
		plain.reference = fieldwise{root: f.root}
	}
	return (*typed[T])(&plain)
}

// PlanPair is a plan and the reference that it must equal. The reference takes pointers.
type PlanPair struct {
	Type   reflect.Type
	Plan   *avroplan.Plan
	Encode func(v any) ([]byte, error)
	Decode func(src []byte, v any) error
}

// PairOf returns the plan of c, which may be nil, and a copy of c without it.
func PairOf[T any](c Codec[T]) PlanPair {
	pair := PlanPair{Type: reflect.TypeFor[T]()}
	pair.Plan, c = coderOf(c).avro, WithoutPlan(c)
	pair.Encode = func(v any) ([]byte, error) { return c.Append(nil, *v.(*T)) }
	pair.Decode = func(src []byte, v any) (err error) {
		*v.(*T), err = c.Decode(src)
		return err
	}
	return pair
}

// FieldwisePair returns the pair of the fieldwise encoder for a type that is built at run time.
func FieldwisePair(t reflect.Type) (PlanPair, error) {
	root, _, err := planFieldwise(t)
	return pairOfRoot(t, avroplan.Fieldwise(t), root), err
}

func pairOfRoot(t reflect.Type, plan *avroplan.Plan, root *fieldPlan) PlanPair {
	return PlanPair{
		Type: t, Plan: plan,
		Encode: func(v any) ([]byte, error) { return root.write(nil, reflect.ValueOf(v).Elem(), 0) },
		Decode: func(src []byte, v any) error { return root.decode(src, reflect.ValueOf(v).Elem()) },
	}
}

// RowPair is FieldwisePair for the row form.
func RowPair(t reflect.Type) (PlanPair, error) {
	root, _, err := newPlanner(true).root(t, fieldwiseDoc)
	return pairOfRoot(t, avroplan.Row(t), root), err
}

// ExactPair returns FieldwisePair for an exact form.
func ExactPair(form schema.Form) func(reflect.Type) (PlanPair, error) {
	return func(t reflect.Type) (PlanPair, error) {
		c := exactCoder(exact.Of(t, form), nil)
		return pairOfRoot(t, c.avro, c.reference.(fieldwise).root), nil
	}
}

// RowForm returns the codec of the row form.
func RowForm[T any]() Codec[T] { return codecOf[T](newPlanner(true).rowCoder(reflect.TypeFor[T]())) }

// InTables returns the codec of the rows of a table, or nil if they have the default codec.
func InTables[T any]() Codec[T] { return codecOf[T](tableCoder(avrotype.Of[T]())) }

// InState returns the codec of other state, or nil if state refuses T.
func InState[T any]() Codec[T] {
	c, _ := stateCoder(avrotype.Of[T]())
	return codecOf[T](c)
}

// ReadAs decodes a value of the stored format as state does.
func ReadAs[T any](c Codec[T], stored Format, src []byte) (v T, err error) {
	decode, _, err := coderOf(c).ResolveInto(stored)
	if err == nil {
		err = decode(src, erased.RefTo(&v))
	}
	return v, err
}

// LibraryPair returns the pair of the library for a struct type that is built at run time.
// The library cannot infer a schema for such a type. Without embedded fields it would
// infer the fieldwise schema.
func LibraryPair(t reflect.Type) (PlanPair, error) {
	_, format, err := planFieldwise(t)
	if err != nil {
		return PlanPair{}, err
	}
	schema, err := avro.Parse(format.Schema, customTypes(true)...)
	return PlanPair{
		Type: t, Plan: avroplan.Library(t),
		Encode: func(v any) ([]byte, error) { return schema.Encode(v) },
		Decode: func(src []byte, v any) error {
			rest, err := schema.Decode(src, v)
			if err == nil && len(rest) > 0 {
				return wrongSize("avro", len(src), len(src)-len(rest))
			}
			return err
		},
	}, err
}

// UnmarshalInput is encoding/json with the differences that JSON documents.
func UnmarshalInput(src []byte, v any) error {
	if err := json.Unmarshal(src, v); err != nil {
		return err
	}
	if err := restoreIntegers(src, v); err != nil {
		return err
	}
	return jsonfields.NewChecker(reflect.TypeOf(v).Elem()).Check(src)
}

// JSONPair is the JSON plan of a type that is built at run time, and its reference.
type JSONPair struct {
	Type       reflect.Type
	PlanAppend func(dst []byte, v unsafe.Pointer) ([]byte, bool)
	PlanDecode func(src []byte, v unsafe.Pointer) bool
	Encode     func(v any) ([]byte, error)
	Decode     func(src []byte, v any) error
}

// JSONPairOf returns false if t has no plan.
func JSONPairOf(t reflect.Type) (JSONPair, bool) {
	c := jsonCoder(t)
	encode := func(v any) ([]byte, error) { return c.reference.append(nil, v) }
	return JSONPair{t, c.appendFast, func(src []byte, v unsafe.Pointer) bool { return c.decodeFast(marshaler.Stored, src, v) }, encode, c.reference.decode}, c.json != nil
}

// RoundTripsByPlan reports whether the fast path of c encodes v and decodes the result.
func RoundTripsByPlan[T any](c Codec[T], v T) bool {
	src, ok := coderOf(c).appendFast(nil, unsafe.Pointer(&v))
	return ok && coderOf(c).decodeFast(marshaler.Stored, src, unsafe.Pointer(new(T)))
}
