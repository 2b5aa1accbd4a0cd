// Package jsonloss finds the types and values of which JSON would silently lose a part.
package jsonloss

import (
	"encoding"
	"encoding/json"
	"fmt"
	"reflect"

	"github.com/weirstream/weir/internal/encoding/errorcopy"
	"github.com/weirstream/weir/internal/gotype/jsonfields"
	"github.com/weirstream/weir/internal/gotype/marshaler"
	"github.com/weirstream/weir/internal/gotype/typewalk"
)

// CheckType refuses types whose JSON encoding would fail or lack data. dynamic is true if the type
// contains an interface, whose content only a [Checker] can check.
func CheckType(t reflect.Type) (dynamic bool, _ error) {
	if err := checkEmbedding(t); err != nil {
		return false, err
	}
	w := jsonTypeWalk{seen: map[reflect.Type]bool{}}
	err := w.check(t, t.String())
	return w.dynamic, err
}

func checkEmbedding(t reflect.Type) error {
	if loss := marshaler.JSONLoss(t); loss != "" {
		return fmt.Errorf("JSON would lose a part of each %s: %s; change the type", t, loss)
	}
	return nil
}

type jsonTypeWalk struct {
	seen    map[reflect.Type]bool
	dynamic bool
}

func (w *jsonTypeWalk) check(t reflect.Type, path string) error {
	if w.seen[t] || marshalsJSON(t) {
		return nil
	}
	w.seen[t] = true
	switch t.Kind() {
	case reflect.Complex64, reflect.Complex128, reflect.Chan, reflect.Func, reflect.UnsafePointer:
		return errNoJSON(path, t, "JSON has no such values")
	case reflect.Interface:
		w.dynamic = true
		if t.Implements(reflect.TypeFor[error]()) {
			return errNoJSON(path, t, "most errors would be written as {}")
		}
	case reflect.Map:
		kind := t.Key().Kind()
		if kind != reflect.String && (kind < reflect.Int || kind > reflect.Uintptr) && !t.Key().Implements(reflect.TypeFor[encoding.TextMarshaler]()) {
			return errNoJSON(path, t, "its keys are not strings or integers and have no MarshalText method")
		}
		return w.check(t.Elem(), path+"[]")
	case reflect.Slice, reflect.Array:
		return w.check(t.Elem(), path+"[]")
	case reflect.Pointer:
		return w.check(t.Elem(), path)
	case reflect.Struct:
		fields, opaque := jsonFields(t)
		if opaque {
			return errNoJSON(path, t, opaqueReason)
		}
		for _, f := range fields {
			if err := w.check(f.Type, path+"."+f.Name); err != nil {
				return err
			}
		}
	}
	return nil
}

const opaqueReason = "it has no exported field, so it would be written as {}"

func errNoJSON(path string, t reflect.Type, reason string) error {
	return fmt.Errorf("JSON cannot write %s of type %s: %s; convert the value, give its type a MarshalJSON method, or exclude the field with the tag json:\"-\"", path, t, reason)
}

// marshalsJSON reports whether an addressable t is written by one of its methods, or by package messagejson.
func marshalsJSON(t reflect.Type) bool {
	return isMarshaler(t) || isMarshaler(reflect.PointerTo(t)) || typewalk.IsOpaqueMessage(t)
}

func isMarshaler(t reflect.Type) bool {
	return t.Implements(reflect.TypeFor[json.Marshaler]()) || t.Implements(reflect.TypeFor[encoding.TextMarshaler]())
}

// jsonFields returns the fields of a struct that JSON writes, including those of embedded structs. opaque is
// true if the struct holds data, but only in unexported fields.
func jsonFields(t reflect.Type) (fields []reflect.StructField, opaque bool) {
	excluded := false
	for _, m := range jsonfields.All(t) {
		excluded = excluded || m.Excluded
		// The field ErrText has the message of a failure's cause.
		if !m.Excluded && !errorcopy.IsFailureCause(m.Owner, m.Field.Name) {
			fields = append(fields, m.Field)
		}
	}
	return fields, len(fields) == 0 && !excluded && t.Size() > 0
}
