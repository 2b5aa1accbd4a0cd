package codec

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/avro"

	"github.com/weirstream/weir/internal/encoding/avroplan"
	"github.com/weirstream/weir/internal/encoding/avrotype"
	"github.com/weirstream/weir/internal/encoding/timetext"
	"github.com/weirstream/weir/internal/gotype/marshaler"
)

// Avro returns a codec for Avro's binary encoding, without any framing. The schema is inferred from
// T and stored in the codec's Format. State that was written for an older version of T can
// therefore be read (see Resolve): fields may be added, removed, reordered and renamed. Snapshots
// can also be inspected without the program.
//
// Structs are records, whose field names come from the Go fields or their avro:"name" tags.
// Pointers are unions with null. A nil slice or map decodes as empty. time.Time is an RFC 3339
// string with nanoseconds, offset and any year, and time.Duration is a long of nanoseconds, unless
// the field's tag names an Avro logical type (avro:",timestamp-millis"). If one time field has a
// logical type, all time fields of T must have one. uint64 and uint are stored as the long with the
// same bits.
//
// As in Go, a field shadows a field of the same name in an embedded struct; the shadowed field is
// not written. For keeps it. A nil embedded pointer is written as zero fields.
//
// Where the encoding of LossyAvro loses a visible field, as it does for struct{ time.Time; N
// int }, another encoding is used: an embedded field is a field with the name of its type, logical
// types in tags are ignored, and a map whose keys are not strings is an array of records with the
// fields key and value. Decode reads bytes that are invalid in this encoding as LossyAvro does. Old
// bytes can be valid in both encodings by chance, so use LossyAvro for bytes that are known to be
// old.
//
// Decode fails if an UnmarshalText does, except for the text of a zero value that means null, as that
// of uuid.NullUUID does. State and write-ahead logs read back every zero value that they have stored.
//
// Append and Decode fail for a value that is nested more than 1,000 levels deep. Each struct, slice
// and map is a level.
//
// The error names the part of T that Avro cannot represent, such as a field with only one of the methods MarshalText
// and UnmarshalText. The numeric field types of this package are stored as numbers.
func Avro[T any]() (Codec[T], error) {
	c, err := losslessAvroCoder(avrotype.Of[T]())
	return codecOf[T](c), err
}

func losslessAvroCoder(g avrotype.Type) (*coder, error) {
	asElement := reflect.SliceOf(g.Go) // A root with text methods is boxed, like an element.
	old, err := lossyAvroCoder(g)
	loss := marshaler.AvroLoss(asElement)
	if loss == "" || err == nil && marshaler.VisibleAvroLoss(asElement) == "" {
		return old, err
	}
	return fieldwiseCoder(g.Go, old, "LossyAvro", strings.TrimPrefix(loss, "[]"))
}

// LossyAvro returns the codec that Avro returned in releases that took a marshaler
// promoted from an embedded field for the struct's own. It writes a
// struct{ time.Time; N int } as an Avro string that holds only the time. For types of
// which it loses no visible field it equals Avro.
//
// Use it to read exactly what those releases wrote, or to keep writing for consumers
// that expect it. Fields that were not written decode as zero.
func LossyAvro[T any]() (Codec[T], error) {
	c, err := lossyAvroCoder(avrotype.Of[T]())
	return codecOf[T](c), err
}

func lossyAvroCoder(g avrotype.Type) (*coder, error) {
	shape, err := inspect(g.Go)
	if err != nil {
		return nil, err
	}
	c, err := avroCoder(g, shape)
	if err != nil || marshaler.VisibleAvroLoss(reflect.SliceOf(g.Go)) == "" {
		return c, err
	}
	return c.guard(), nil
}

// avroCoder returns the coder of the Avro library for a type that inspect has accepted.
func avroCoder(g avrotype.Type, shape *shape) (_ *coder, err error) {
	t := g.Go
	if shape.needsJSON != "" {
		return nil, fmt.Errorf("no Avro schema for %s: %s", t, shape.needsJSON)
	}
	if shape.tagged != "" && shape.untagged != "" {
		return nil, fmt.Errorf("no Avro schema for %s: %s has a logical type in its tag and %s has none; give one to all time fields or to none",
			t, shape.tagged, shape.untagged)
	}
	options := customTypes(shape.tagged == "")
	var library avroLibrary
	if t.Kind() != reflect.Struct || isTextual(t) || t == timeType {
		library.box = g.Box
		library.schema, err = inferSchema(g, g.Box, avrotype.SchemaOfBox, boxName, options)
	} else {
		library.schema, err = inferSchema(g, t, avrotype.SchemaOfRecord, recordName(t.Name()), options)
	}
	if err != nil {
		return nil, fmt.Errorf("no Avro schema for %s: %w", t, err)
	}
	format := Format{ID: "avro", Version: 1, Schema: library.schema.String()}
	for _, from := range []marshaler.Origin{marshaler.Stored, marshaler.Input} {
		library.zeroText[from] = sync.OnceValue(func() decoder { return zeroTextDecoder(t, format, from) })
	}
	c := newCoder(t, format, library)
	if shape.tagged == "" {
		c.avro = avroplan.Library(t)
	}
	return c, nil
}

// inferFunc is avrotype.SchemaOfBox or avrotype.SchemaOfRecord.
type inferFunc func(avrotype.Type, ...avro.SchemaOpt) (*avro.Schema, error)

// inferSchema returns the schema of the struct t, which is g or its box. The library would infer a string for the numeric
// field types of this package, because they read text. They do not write it, so they are declared as plain numbers.
func inferSchema(g avrotype.Type, t reflect.Type, infer inferFunc, name string, options []avro.SchemaOpt) (*avro.Schema, error) {
	isFieldType := func(t reflect.Type) bool { return fieldTypes[t] != nil }
	if err := avrotype.RefuseOneWayText(t, isFieldType); err != nil {
		return nil, fmt.Errorf("%w, or give it a codec of its own", err)
	}
	inference := append(slices.Clip(options), avro.WithName(name))
	// The library refuses a custom type for a field with a logical type in its tag. If all have one, none is needed.
	if avrotype.RefuseOneWayText(t, func(reflect.Type) bool { return false }) == nil {
		return infer(g, inference...)
	}
	for t := range fieldTypes {
		switch t.Kind() {
		case reflect.Int64:
			inference = append(inference, avro.CustomType{GoType: t, AvroType: "long", LogicalType: placeholderType})
		case reflect.Float64:
			inference = append(inference, avro.CustomType{GoType: t, AvroType: "double", LogicalType: placeholderType})
		}
	}
	schema, err := infer(g, inference...)
	if err != nil {
		return nil, err
	}
	return avro.Parse(strings.ReplaceAll(schema.String(), `"logicalType":"`+placeholderType+`",`, ""), options...)
}

// placeholderType keeps the library from shortening {"type":"long"} to "long". Snapshots have the longer text, and a
// format with another text would be converted at the restore.
const placeholderType = "go-field-type"

// checkSchema returns an error if text is not a valid Avro schema.
func checkSchema(text string) error {
	_, err := avro.Parse(text)
	return err
}

const boxName = avrotype.BoxName

// avroLibrary is the reference that calls the Avro library.
type avroLibrary struct {
	schema *avro.Schema
	// box is the type that the schema describes if values are boxed, and otherwise nil.
	box reflect.Type
	// zeroText returns the result of zeroTextDecoder for each origin.
	zeroText [2]func() decoder
}

// record returns the pointer v as a pointer to the type that the schema describes.
func (l avroLibrary) record(v any) any {
	if l.box == nil {
		return v
	}
	return reflect.NewAt(l.box, reflect.ValueOf(v).UnsafePointer()).Interface()
}

func (l avroLibrary) append(dst []byte, v any) ([]byte, error) {
	out, err := l.schema.AppendEncode(dst, l.record(v))
	if err != nil {
		return dst, fmt.Errorf("encode avro: %w", avrotype.ExplainDepth(err))
	}
	return out, nil
}

func (l avroLibrary) decode(src []byte, v any) error { return l.decodeFrom(marshaler.Stored, src, v) }

func (l avroLibrary) decodeFrom(from marshaler.Origin, src []byte, v any) error {
	rest, err := l.schema.Decode(src, l.record(v))
	if err != nil && l.zeroText[from]() != nil {
		reflect.ValueOf(v).Elem().SetZero()
		return l.zeroText[from]()(src, v)
	}
	if err == nil && len(rest) > 0 {
		err = fmt.Errorf("%d trailing bytes", len(rest))
	}
	if err != nil {
		return &DecodeError{Format: "avro", Offset: len(src) - len(rest), Err: avrotype.ExplainDepth(err)}
	}
	return nil
}

// These custom logical types cover Go types that Avro's own types would store with a loss.
const (
	logicalTime     = "go-time"
	logicalDuration = "go-duration"
	logicalUint64   = "go-uint64"
	logicalUint     = "go-uint"
)

func customTypes(times bool) []avro.SchemaOpt {
	options := []avro.SchemaOpt{
		custom(logicalUint64, func(v uint64) int64 { return int64(v) }, func(v int64) (uint64, error) { return uint64(v), nil }),
		custom(logicalUint, func(v uint) int64 { return int64(v) }, func(v int64) (uint, error) { return uint(v), nil }),
	}
	if times {
		options = append(options,
			custom(logicalDuration, func(v time.Duration) int64 { return int64(v) }, func(v int64) (time.Duration, error) { return time.Duration(v), nil }),
			avro.NewCustomType(logicalTime,
				func(v time.Time, _ *avro.SchemaNode) (string, error) {
					return string(timetext.AppendStandard(nil, v)), nil
				},
				func(s string, _ *avro.SchemaNode) (time.Time, error) { return timetext.Parse([]byte(s)) }))
	}
	return options
}

// custom stores G as a long.
func custom[G any](name string, encode func(G) int64, decode func(int64) (G, error)) avro.SchemaOpt {
	return avro.NewCustomType(name,
		func(v G, _ *avro.SchemaNode) (int64, error) { return encode(v), nil },
		func(v int64, _ *avro.SchemaNode) (G, error) { return decode(v) })
}
