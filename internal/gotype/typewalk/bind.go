package typewalk

import (
	"reflect"
	"slices"
)

// bind sets the function variable to which target points to fn, whose type this package cannot name. Both have one
// parameter. If both types have the same memory, a call costs nothing extra. Otherwise a later version of fn's
// package has added fields to a struct, and each call copies the fields by their names.
func bind(target any, fn reflect.Value) {
	variable := reflect.ValueOf(target).Elem()
	own, other := variable.Type(), fn.Type()
	if sameMemory(own.In(0), other.In(0)) && slices.EqualFunc(slices.Collect(own.Outs()), slices.Collect(other.Outs()), sameMemory) {
		reflect.NewAt(other, variable.Addr().UnsafePointer()).Elem().Set(fn)
		return
	}
	variable.Set(reflect.MakeFunc(own, func(args []reflect.Value) []reflect.Value {
		results := fn.Call([]reflect.Value{copyFields(args[0], other.In(0))})
		results[0] = copyFields(results[0], own.Out(0))
		return results
	}))
}

// sameMemory reports whether a function receives values of the two types in the same way. It does not compare
// the targets of pointers or the methods of interfaces.
func sameMemory(a, b reflect.Type) bool {
	if a.Kind() != reflect.Struct || b.Kind() != reflect.Struct {
		return a.Kind() == b.Kind() || a.Kind() == reflect.UnsafePointer && b.Kind() == reflect.Pointer
	}
	return a.Size() == b.Size() && slices.EqualFunc(sizedFields(a), sizedFields(b), func(x, y reflect.StructField) bool {
		return x.Name == y.Name && x.Offset == y.Offset && sameMemory(x.Type, y.Type)
	})
}

func sizedFields(t reflect.Type) []reflect.StructField {
	return slices.DeleteFunc(slices.Collect(t.Fields()), func(f reflect.StructField) bool { return f.Type.Size() == 0 })
}

// copyFields returns a struct of the type t with those fields of from that have the same name and memory.
func copyFields(from reflect.Value, t reflect.Type) reflect.Value {
	to := reflect.New(t).Elem()
	for f, value := range from.Fields() {
		if field := to.FieldByName(f.Name); field.IsValid() && sameMemory(f.Type, field.Type()) {
			reflect.NewAt(f.Type, field.Addr().UnsafePointer()).Elem().Set(value)
		}
	}
	return to
}
