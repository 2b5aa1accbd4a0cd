// Package rowloss finds out whether the stored rows of a table are whole, which means that a function sees no
// difference from the rows that have arrived.
package rowloss

import (
	"reflect"
	"strings"

	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/anycodec"
)

// Rows describes the storage of one type of rows.
type Rows struct {
	// Check returns what storing a row loses, as in snapshot.RowLoss.Cause, or "". It is nil if all rows stay whole.
	Check func(row erased.Ref) (cause string)

	typ   reflect.Type
	given *anycodec.Codec
}

// Of describes rows with the given codec, which is nil for the default. Of the user's codecs, only JSON counts as
// losing anything.
func Of(t *anycodec.Type, given *anycodec.Codec) Rows {
	r := Rows{typ: t.Reflect, given: given}
	if given == nil {
		r.Check = checkOfDefault(t)
	} else if given.Format.ID == "json" && lossOfJSON(r.typ) != "" {
		check := jsonChecks{}.of(r.typ, "")
		r.Check = func(row erased.Ref) string { return check(row.Reflect(t.Reflect).Elem()) }
	}
	return r
}

func checkOfDefault(t *anycodec.Type) func(erased.Ref) string {
	find := t.OmittedFromRow()
	if find == nil {
		return nil
	}
	return func(row erased.Ref) string {
		if path := find(row); path != "" {
			return omitted(path)
		}
		return ""
	}
}

func isCollection(t reflect.Type) bool { return t.Kind() == reflect.Slice || t.Kind() == reflect.Map }

func omitted(path string) string { return "field " + path + " was not stored" }

func merged(path string) string {
	if path == "" {
		return "nil was stored like an empty value"
	}
	return "nil in field " + path + " was stored like an empty value"
}

// holdsData is false for padding and for locks.
func holdsData(f reflect.StructField) bool {
	isLock := f.Type.PkgPath() == "sync" && strings.HasSuffix(f.Type.Name(), "Mutex")
	return f.Name != "_" && f.Type.Size() > 0 && !isLock
}

func fieldPath(outer string, f reflect.StructField) string {
	return strings.TrimPrefix(outer+"."+f.Name, ".")
}

// search returns the first cause that judge returns for a part of t. A part that is no field has only a Type. The
// parts of a type that encodes itself are skipped.
func search(t reflect.Type, encodesItself func(reflect.Type) bool, judge func(f reflect.StructField, path string) string) string {
	seen := map[reflect.Type]bool{}
	var visit func(f reflect.StructField, path string) string
	visit = func(f reflect.StructField, path string) string {
		if !holdsData(f) {
			return ""
		}
		if cause := judge(f, path); cause != "" || seen[f.Type] || encodesItself(f.Type) {
			return cause
		}
		seen[f.Type] = true
		switch f.Type.Kind() {
		case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
			return visit(reflect.StructField{Type: f.Type.Elem()}, path)
		case reflect.Struct:
			for inner := range f.Type.Fields() {
				if cause := visit(inner, fieldPath(path, inner)); cause != "" {
					return cause
				}
			}
		}
		return ""
	}
	return visit(reflect.StructField{Type: t}, "")
}
