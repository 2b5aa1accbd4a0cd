package parquet

import (
	"reflect"
	"strings"

	"github.com/google/uuid"
	pq "github.com/parquet-go/parquet-go"

	"github.com/weirstream/weir/connector/filesink"
)

// PortableSinkFormat is like [SinkFormat], but writes only types that Spark reads with its default
// settings:
//
//   - A time without the option timestamp is written in microseconds. Finer digits are dropped.
//   - A UUID, which is a uuid.UUID or a field with the option uuid, is written as a string such as
//     "6ba7b810-9dad-11d1-80b4-00c04fd430c8".
//   - The option timestamp(nanosecond) fails the job when it starts.
//
// The two formats give these columns different types, so do not mix their files in one directory.
func PortableSinkFormat[T any](how Compression) filesink.Format[T] {
	return newSinkFormat[T](how, true)
}

// unportableColumns describes the columns below a node for which Spark refuses a file.
func unportableColumns(node pq.Node, prefix string) (found []string) {
	for _, f := range node.Fields() {
		if !f.Leaf() {
			found = append(found, unportableColumns(f, prefix+f.Name()+".")...)
		} else if t := f.Type().String(); t == "UUID" {
			found = append(found, prefix+f.Name()+" (UUID)")
		} else if strings.Contains(t, "NANOS") {
			found = append(found, prefix+f.Name()+" (nanoseconds)")
		}
	}
	return found
}

// isUUID reports whether the library writes a value as a UUID.
func isUUID(t reflect.Type, tag tag) bool {
	if t.Kind() != reflect.Array || t.Len() != 16 || !isBytes(t) {
		return false
	}
	return tag.has("uuid") || t == reflect.TypeFor[uuid.UUID]() || t.PkgPath() == "uuid" && t.Name() == "UUID"
}

// uuidAsText converts a UUID to a string. The library writes an optional empty string as null.
func uuidAsText(zeroIsNull bool) conversion {
	return conversion{reflect.TypeFor[string](), func(dst, src reflect.Value) error {
		dst.SetZero()
		if !zeroIsNull || !src.IsZero() {
			dst.SetString(uuid.UUID(src.Bytes()).String())
		}
		return nil
	}}
}

// parseUUID is the converter that reverses uuidAsText. It also accepts the 16 bytes themselves.
func parseUUID(dst reflect.Value, text []byte) error {
	parse := uuid.ParseBytes
	if len(text) == dst.Len() {
		parse = uuid.FromBytes
	}
	id, err := parse(text)
	copy(dst.Bytes(), id[:])
	return err
}

// portableOptions returns the tag options of a field that was converted to the type t, and the
// options of its elements.
func portableOptions(t reflect.Type, tag tag) (field, element string) {
	const micros = "timestamp(microsecond)"
	with := func(option string) string { return strings.TrimPrefix(tag.without(option).options+","+option, ",") }
	switch {
	case t.Kind() == reflect.String:
		return tag.without("uuid").options, ""
	case tag.has("timestamp"):
	case t == timeType, t == reflect.PointerTo(timeType):
		return with(micros), ""
	case t.Kind() == reflect.Slice && t.Elem() == timeType:
		return with("list"), micros // The library applies the options of elements only to a list.
	}
	return tag.options, ""
}
