package rowloss

import (
	"cmp"
	"reflect"
	"slices"
	"strings"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/encoding/exact"
	"github.com/weirstream/weir/internal/encoding/schema"
	"github.com/weirstream/weir/internal/gotype/marshaler"
	"github.com/weirstream/weir/internal/state/snapshot"
)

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
