package jsonloss

import (
	"reflect"
	"sync"
)

// Checker checks the content of interfaces. It remembers the types that it has seen. The zero value
// is ready, and it is safe for concurrent use.
type Checker struct {
	types sync.Map // reflect.Type to *typeInfo
}

type typeInfo struct {
	// marshaler is true if the type has a marshaling method, and addressed if its pointer has.
	marshaler, addressed bool
	// asContent is the error for the type as the content of an interface.
	asContent error
	opaque    bool
	fields    []reflect.StructField
}

func (c *Checker) info(t reflect.Type) *typeInfo {
	if known, ok := c.types.Load(t); ok {
		return known.(*typeInfo)
	}
	info := &typeInfo{marshaler: isMarshaler(t), addressed: marshalsJSON(t), asContent: checkEmbedding(t)}
	if t.Kind() == reflect.Struct {
		info.fields, info.opaque = jsonFields(t)
	}
	c.types.Store(t, info)
	return info
}

// Check returns an error if JSON has lost a part of a value in an interface, such as an error that
// it has written as {}. The encoding of v must have succeeded, which rules out cycles.
func (c *Checker) Check(v reflect.Value) error {
	if isScalar(v.Kind()) {
		return nil
	}
	if v.Kind() == reflect.Interface {
		if v = v.Elem(); isScalar(v.Kind()) {
			return nil
		}
		if err := c.info(v.Type()).asContent; err != nil {
			return err
		}
	}
	info := c.info(v.Type())
	if info.marshaler || info.addressed && v.CanAddr() {
		return nil
	}
	switch v.Kind() {
	case reflect.Pointer:
		return c.Check(v.Elem())
	case reflect.Slice, reflect.Array, reflect.Map:
		return c.checkElements(v)
	case reflect.Struct:
		if info.opaque {
			return errNoJSON("a value", v.Type(), opaqueReason)
		}
		for _, f := range info.fields {
			// The field is absent if an embedded pointer is nil.
			if field, absent := v.FieldByIndexErr(f.Index); absent == nil {
				if err := c.Check(field); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

func (c *Checker) checkElements(v reflect.Value) error {
	if isScalar(v.Type().Elem().Kind()) {
		return nil
	}
	for _, element := range v.Seq2() {
		if err := c.Check(element); err != nil {
			return err
		}
	}
	return nil
}

// isScalar is also true for the kind of an absent value.
func isScalar(k reflect.Kind) bool { return k <= reflect.Complex128 || k == reflect.String }
