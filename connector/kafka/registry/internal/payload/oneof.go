package payload

import (
	"cmp"
	"fmt"
	"reflect"
	"strings"

	"github.com/weirstream/weir/connector/internal/badrecord"
	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/gotype/erased"
)

// OneOf describes a struct with one pointer for each type of record in a topic.
type OneOf struct {
	Type  reflect.Type
	Cases []*Case
	// SkipsUnknown is registry.SkipUnknownTypes. It is set before the first record is decoded.
	SkipsUnknown bool
}

// Case is a field of such a struct.
type Case struct {
	// Name is the name of the record. Without a dot it matches that name in any namespace.
	Name  string
	Field reflect.StructField
	// Encoding writes the field's pointer. Avro needs none.
	Encoding Encoding[any]

	place erased.Field
}

// NewOneOf returns the description of t. ownName is nil, or returns the name that a pointer type has by itself.
func NewOneOf(t reflect.Type, ownName func(reflect.Type) (string, error)) (*OneOf, error) {
	if t.Kind() != reflect.Struct || t.NumField() == 0 {
		return nil, fmt.Errorf("%s cannot hold several types of records; declare a struct with one pointer for each type", t)
	}
	o := &OneOf{Type: t}
	for f := range t.Fields() {
		name, err := nameOf(f, ownName)
		if err != nil {
			return nil, fmt.Errorf("field %s of %s: %w", f.Name, t, err)
		}
		if other := o.exactly(name); other != nil {
			return nil, fmt.Errorf("fields %s and %s of %s both take the records %s; give each its own type or name",
				other.Field.Name, f.Name, t, name)
		}
		o.Cases = append(o.Cases, &Case{Name: name, Field: f, place: erased.FieldOf(t, f.Index...)})
	}
	return o, nil
}

func nameOf(f reflect.StructField, ownName func(reflect.Type) (string, error)) (string, error) {
	if !f.IsExported() || f.Anonymous || f.Type.Kind() != reflect.Pointer || f.Type.Elem().Kind() != reflect.Struct {
		return "", fmt.Errorf("it must be an exported pointer to a struct, and not be embedded; its type is %s", f.Type)
	}
	tag := f.Tag.Get("record")
	if ownName == nil {
		return cmp.Or(tag, f.Type.Elem().Name(), f.Name), nil
	}
	name, err := ownName(f.Type)
	if err == nil && tag != "" && tag != name {
		err = fmt.Errorf("its message has the name %s; remove the tag record:%q", name, tag)
	}
	return name, err
}

func (o *OneOf) exactly(name string) *Case {
	for _, c := range o.Cases {
		if c.Name == name {
			return c
		}
	}
	return nil
}

// Find returns the case that takes the records with a full name, or nil.
func (o *OneOf) Find(name string) *Case {
	return cmp.Or(o.exactly(name), o.exactly(name[strings.LastIndexByte(name, '.')+1:]))
}

// Unknown returns the error for the records that no case takes.
func (o *OneOf) Unknown(name string) error {
	if o.SkipsUnknown {
		return badrecord.SkippedType(fmt.Sprintf("%s has no field for the type %s", o.Type, printable.Excerpt(name)))
	}
	return fmt.Errorf("%s has no field for the type %s; add one, or pass registry.SkipUnknownTypes",
		o.Type, printable.Excerpt(name))
}

// With returns the struct in which only the field of c is set. target is what that field points to.
func With[T any](c *Case, target erased.Ref) (v T) {
	c.place.In(erased.RefTo(&v)).SetTarget(c.Field.Type, target)
	return v
}

// Chosen returns the index and the pointer of the only field that is set in the struct at v.
func (o *OneOf) Chosen(v erased.Ref) (index int, pointer any, _ error) {
	for i, c := range o.Cases {
		target := c.place.In(v).Target(c.Field.Type)
		if target.IsNil() {
			continue
		}
		if pointer != nil {
			return 0, nil, fmt.Errorf("fields %s and %s of %s are both set; set exactly one",
				o.Cases[index].Field.Name, c.Field.Name, o.Type)
		}
		index = i
		pointer = target.Reflect(c.Field.Type.Elem()).Interface()
	}
	if pointer == nil {
		return 0, nil, fmt.Errorf("no field of %s is set; set exactly one", o.Type)
	}
	return index, pointer, nil
}
