package schema

import (
	"strings"

	"github.com/weirstream/weir/internal/base/newer"
)

// Form identifies the rules by which state maps a Go type to Avro; see docs/internals/format/rows.md. The zero
// Form stands for every other encoding, including all those of codec.For.
//
// The same Go type has another schema in each form. A restore therefore converts a value within its stored
// form, and then encodes it in the declared form.
type Form struct {
	// Row is true for the rows of a table. Without Base it denotes the row form.
	Row bool
	// Base is empty unless the form is an exact form.
	Base Base
}

// Base is the encoding that codec.For gives a type. An exact form stores at least what its base stores.
type Base string

// The bases. Their names are stored in snapshots.
const (
	// AvroBase is the encoding of the Avro library, or that of a scalar.
	AvroBase Base = "avro"
	// MarshalerBase is the type's own marshaler, or the encoding of types that embed a marshaler.
	MarshalerBase Base = "marshalers"
	JSONBase      Base = "json"
	// NoBase is for the types that codec.For refuses.
	NoBase Base = "nothing"
	// MessageJSONBase is for those of these types that hold a Protobuf message with JSON methods. It replaces the exact
	// form of NoBase, which calls these methods, and differs from it only by storing the wire encoding instead.
	MessageJSONBase Base = "the JSON of messages"
)

// The marks in the Avro schema of an exact form.
const (
	exactDoc = "exact form 1 in place of "
	// messageDoc has a higher version, so that a release without MessageJSONBase knows the form as newer.
	messageDoc = "exact form 2 in place of " + string(MessageJSONBase)
	// JSONNameKey is the attribute of a field that holds its name in JSON.
	JSONNameKey = "json"
	// ZonedTimeType and JSONType are the logical types of strings that hold a time with its zone, and JSON.
	ZonedTimeType = "go-zoned-time"
	JSONType      = "go-json"
	// EntryDoc is the "doc" of a record that holds a key and a value of a map.
	EntryDoc = "weir: an entry of a map"
)

// FormOf returns the form that the text of a schema describes.
func FormOf(schema string) Form {
	doc := docOf(schema)
	_, base, _ := strings.Cut(doc, exactDoc)
	if strings.HasSuffix(doc, messageDoc) {
		base = string(MessageJSONBase)
	}
	return Form{Row: IsRow(doc), Base: Base(base)}
}

// docOf returns the "doc" with which a schema begins, or "".
func docOf(schema string) string {
	rest, ok := strings.CutPrefix(schema, `{"doc":"`)
	if !ok {
		return ""
	}
	doc, _, _ := strings.Cut(rest, `"`)
	return doc
}

// checkForm refuses a later version of the exact forms, whose strings may have other meanings.
func checkForm(schema string) error {
	doc := docOf(schema)
	if strings.HasPrefix(doc, "weir: ") && strings.Contains(doc, "exact form ") && !FormOf(schema).Exact() {
		return newer.Errorf("its values have the form %q", doc)
	}
	return nil
}

// Doc returns the end of the "doc" of the root record, from which FormOf reads f.
func (f Form) Doc() (doc string) {
	if f.Row {
		doc += "; " + RowDoc
	}
	switch {
	case f.Base == MessageJSONBase:
		doc += "; " + messageDoc
	case f.Exact():
		doc += "; " + exactDoc + string(f.Base)
	}
	return doc
}

// Exact reports whether f is an exact form.
func (f Form) Exact() bool { return f.Base != "" }

// KeepsNil reports whether a nil slice or map stays nil. Otherwise it comes back empty, so that a program can
// write to such a map, as it can with the base.
func (f Form) KeepsNil() bool {
	return f.Row || f.Base == JSONBase || f.Base == NoBase || f.Base == MessageJSONBase
}

// ContinuesJSON reports whether f reads stored JSON as leniently as JSON itself does. State has never converted such
// values, so they can be from any older version of the type.
func (f Form) ContinuesJSON() bool { return f == Form{Base: JSONBase} }
