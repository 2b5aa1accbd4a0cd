// Package payload is the interface between package registry, which handles schema ids
// and requests, and the encodings of what follows the id in a record. It lets an
// encoding live in a package that only its users link.
package payload

import (
	"errors"

	"github.com/twmb/franz-go/pkg/sr"
)

// ErrSchema is wrapped by errors about a schema that cannot be parsed. The registry has
// accepted that schema, so no record is at fault.
var ErrSchema = errors.New("the schema cannot be parsed")

// Encoding encodes and decodes the bytes after the schema id.
type Encoding[T any] struct {
	// Name is the name of the format in errors, such as "protobuf".
	Name string
	Type sr.SchemaType
	// Record is the name of the record, from which a strategy derives the subject.
	Record string
	// OneOf is nil unless T holds several types of records. Its cases then replace the fields for writing.
	OneOf *OneOf
	// Schema returns the schema to write with. text is that of registry.Schema, or "".
	// It is called only for a codec that has a subject or a text.
	Schema func(text string) (*Schema, error)
	Append func(dst []byte, v T) ([]byte, error)
	// Encoder returns the replacement of Append for a schema of the registry, or an error if
	// that schema cannot hold the values of T.
	Encoder func(schema string, imports Imports) (func(dst []byte, v T) ([]byte, error), error)
	// ExactEncoder is like Encoder, but the schema must declare exactly T. It may be nil.
	ExactEncoder func(schema string, imports Imports) (func(dst []byte, v T) ([]byte, error), error)
	// Decoder returns the function that decodes what was written with a schema. That
	// function may call warn, which writes to the log of the job.
	Decoder func(writer string, imports Imports, warn func(string)) (func(src []byte) (T, error), error)
	// TypeName returns the name of the records of a schema, or "". It is nil if Decoder checks that name itself.
	TypeName func(writer string) string
	// NeedsImports is true if Decoder and the encoders must be given the schemas that their
	// schema refers to, directly or not.
	NeedsImports bool
}

// Schema is a schema to register, with those that it refers to.
type Schema struct {
	// Name is the name of the reference to an imported schema, and its subject.
	Name    string
	Text    string
	Imports []*Schema
	// Alternative is another spelling of Text for look-ups, or "".
	Alternative string
}

// Imports has the names and the texts of the schemas that a schema refers to.
type Imports []Schema

// Texts returns a new list of the texts.
func (all Imports) Texts() (texts []string) {
	for _, s := range all {
		texts = append(texts, s.Text)
	}
	return texts
}
