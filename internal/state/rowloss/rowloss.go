// Package rowloss finds out whether the stored rows of a table are whole, which means that a function sees no
// difference from the rows that have arrived.
package rowloss

import (
	"cmp"
	"reflect"
	"slices"
	"strings"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/encoding/exact"
	"github.com/weirstream/weir/internal/encoding/schema"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/gotype/marshaler"
	"github.com/weirstream/weir/internal/state/anycodec"
	"github.com/weirstream/weir/internal/state/snapshot"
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

// InEarlierRelease returns what the rows may have lost if a release up to d5441e0d has stored them in a format.
func (r Rows) InEarlierRelease(stored codec.Format) snapshot.RowLoss {
	switch {
	case stored.ID == "json":
		cause := cmp.Or(lossOfJSON(r.typ), lossOfMethods(r.typ, marshaler.WritesJSONOneWay))
		return snapshot.RowLoss{Cause: cause, Lasting: cause != "" && r.Check != nil}
	case r.given != nil && r.given.Format.ID == stored.ID:
	case stored.ID == "bytes" && r.typ.Kind() == reflect.Slice:
		return snapshot.RowLoss{Cause: merged("")}
	case stored.ID == "avro":
		return lossOfAvro(r.typ, stored.Schema)
	}
	return snapshot.RowLoss{}
}

// HasTime reports whether the rows have the default codec and contain a time. The releases up to d5441e0d have
// stored only its offset, which InEarlierRelease does not count.
func (r Rows) HasTime() bool {
	return r.given == nil && exact.Of(r.typ, schema.Form{Row: true, Base: schema.NoBase}).HasTime
}

func lossOfAvro(t reflect.Type, stored string) snapshot.RowLoss {
	cause := search(t, marshaler.Text, func(f reflect.StructField, path string) string {
		if marshaler.Omitted(f) {
			return omitted(path)
		}
		return ""
	})
	if cause != "" || schema.IsRow(stored) {
		return snapshot.RowLoss{Cause: cause, Lasting: cause != ""}
	}
	masked := lossOfMethods(t, func(part reflect.Type) bool {
		return part.Kind() == reflect.String && marshaler.WritesTextOneWay(part)
	})
	if masked != "" {
		return snapshot.RowLoss{Cause: masked}
	}
	// A slice or a map that is new in the type has lost nothing.
	hadCollection := slices.ContainsFunc([]string{`"array"`, `"map"`, `"bytes"`}, func(kind string) bool {
		return strings.Contains(strings.ReplaceAll(stored, `"name":`+kind, ""), kind)
	})
	return snapshot.RowLoss{Cause: search(t, marshaler.Text, func(f reflect.StructField, path string) string {
		if isCollection(f.Type) && (hadCollection || marshaler.Text(f.Type)) || f.Anonymous && f.Type.Kind() == reflect.Pointer {
			return merged(path)
		}
		return ""
	})}
}

// lossOfMethods names the first part of t that a marshaler without an inverse has written. Such a method may have
// masked the value.
func lossOfMethods(t reflect.Type, writesOneWay func(reflect.Type) bool) string {
	return search(t, hasOwnJSON, func(f reflect.StructField, _ string) string {
		if writesOneWay(f.Type) {
			return f.Type.String() + " was stored by a marshaler that has no unmarshaler"
		}
		return ""
	})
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
