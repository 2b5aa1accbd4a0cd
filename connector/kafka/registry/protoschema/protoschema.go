// Package protoschema reads and writes Protobuf records whose schema is in a schema
// registry, in Confluent's wire format. It is separate from package registry so that
// only its users link the parser of .proto files.
package protoschema

import (
	"encoding/base64"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/codec/protobuf"
	"github.com/weirstream/weir/connector/kafka/registry"
	"github.com/weirstream/weir/connector/kafka/registry/internal/payload"
)

// New returns the codec of the messages that have the type of example, whose content is
// ignored:
//
//	protoschema.New(r, &shoppb.Order{}, registry.Subject("orders-value"))
//
// Reading fetches each schema once, with its references. A record is undecodable if it
// has an Avro or JSON schema, if its message has another full name, if a field number
// has a type there that the example cannot read without loss, or if two of its fields
// newly share a oneof. The indexes of a nested message can name one message if map entries
// are counted and another if they are not. The fields in the record then decide, with one
// warning in the job's log. If they fit both, only the former message can be read.
//
// By default, the first value that is written registers the file of the message under
// registry.Subject, and each file that it imports under its path as the subject, except those in
// google/protobuf, google/type and confluent, which registries have built in. With
// registry.LookUp, the subject must have the file, or a version in which the message and the
// types that it contains have the same fields and enum values. With registry.UseLatest or
// registry.UseID, the schema may have more of them. registry.Schema is an error.
//
// Failures of the registry are reported as by registry.Avro. The codec is a
// codec.ContextBinder. New panics if example is a nil interface.
func New[M proto.Message](r *registry.Registry, example M, opts ...registry.Option) (codec.Codec[M], error) {
	return Wrap(r, protobuf.For(example), opts...)
}

// Wrap is New for a codec that protobuf.New has made, so that its options apply to the messages:
//
//	fast, err := protobuf.New(&shoppb.Order{}, protobuf.VTProtobuf())
//	...
//	protoschema.Wrap(r, fast, registry.Subject("orders-value"))
//
// It returns an error for a codec that is not a result of protobuf.New or protobuf.For.
func Wrap[M proto.Message](r *registry.Registry, plain codec.Codec[M], opts ...registry.Option) (codec.Codec[M], error) {
	described, ok := plain.(interface {
		Descriptor() protoreflect.MessageDescriptor
	})
	if !ok {
		return nil, fmt.Errorf("protoschema.Wrap: the codec is a %T; make it with protobuf.New", plain)
	}
	descriptor := described.Descriptor()
	encoding := writing(descriptor, plain.Append)
	encoding.Decoder = func(writer string, imports payload.Imports, warn func(string)) (func([]byte) (M, error), error) {
		w, err := parseWriter(writer, imports.Texts(), descriptor)
		if err != nil {
			return nil, err
		}
		w.warn = warn
		return func(src []byte) (M, error) { return decode(w, plain, src) }, nil
	}
	return registry.Framed(r, encoding, opts...)
}

// writing returns the encoding of a message without its Decoder. write appends the wire encoding.
func writing[M any](
	descriptor protoreflect.MessageDescriptor, write func([]byte, M) ([]byte, error),
) payload.Encoding[M] {
	appendAfter := func(indexes []byte) func([]byte, M) ([]byte, error) {
		return func(dst []byte, v M) ([]byte, error) { return write(append(dst, indexes...), v) }
	}
	encoder := func(exact bool) func(string, payload.Imports) (func([]byte, M) ([]byte, error), error) {
		return func(schema string, imports payload.Imports) (func([]byte, M) ([]byte, error), error) {
			indexes, err := indexesIn(schema, imports.Texts(), descriptor, exact)
			return appendAfter(indexes), err
		}
	}
	return payload.Encoding[M]{
		Name:         "protobuf",
		Type:         sr.TypeProtobuf,
		Record:       string(descriptor.FullName()),
		NeedsImports: true,
		Append:       appendAfter(encodeIndexes(descriptor)),
		Encoder:      encoder(false),
		ExactEncoder: encoder(true),
		Schema: func(text string) (*payload.Schema, error) {
			if text != "" {
				return nil, errors.New("a Protobuf message has its own schema: leave out registry.Schema")
			}
			return schemaOf(descriptor.ParentFile(), map[string]*payload.Schema{})
		},
	}
}

func decode[M proto.Message](w *writerSchema, plain codec.Codec[M], src []byte) (v M, err error) {
	m, rival, size, err := w.root.find(src)
	if rival != nil {
		m, err = w.choose(m, rival, src[size:])
	}
	if err != nil {
		return v, err
	}
	if err := w.check(m); err != nil {
		return v, err
	}
	if v, err = plain.Decode(src[size:]); err != nil {
		err = afterIndexes(err, size)
	}
	return v, err
}

// afterIndexes adds the size of the message indexes to the offset in a decoding error.
func afterIndexes(err error, size int) error {
	if bad, ok := errors.AsType[*codec.DecodeError](err); ok {
		bad.Offset += size
	}
	return err
}

// schemaOf returns a file as Confluent's Python client sends it: a FileDescriptorProto
// in base64. done has the files that are converted already.
func schemaOf(file protoreflect.FileDescriptor, done map[string]*payload.Schema) (*payload.Schema, error) {
	if s := done[file.Path()]; s != nil {
		return s, nil
	}
	if file.IsPlaceholder() {
		return nil, fmt.Errorf("the imported Protobuf file %s is not part of the program: import its Go package, and generate it under this path", file.Path())
	}
	descriptor := protodesc.ToFileDescriptorProto(file)
	descriptor.SourceCodeInfo = nil
	text, err := encodeFile(descriptor)
	if err != nil {
		return nil, err
	}
	s := &payload.Schema{Name: file.Path(), Text: text}
	clearDefaultJSONNames(descriptor.GetMessageType())
	if s.Alternative, err = encodeFile(descriptor); err != nil {
		return nil, err
	}
	done[s.Name] = s
	for i := range file.Imports().Len() {
		if imported := file.Imports().Get(i); !isBuiltIn(imported.Path()) {
			inner, err := schemaOf(imported.FileDescriptor, done)
			if err != nil {
				return nil, err
			}
			s.Imports = append(s.Imports, inner)
		}
	}
	return s, nil
}

func encodeFile(file *descriptorpb.FileDescriptorProto) (string, error) {
	b, err := proto.MarshalOptions{Deterministic: true}.Marshal(file)
	if err != nil {
		return "", fmt.Errorf("encode the descriptor of %s: %w", file.GetName(), err)
	}
	return base64.StdEncoding.EncodeToString(b), nil
}

// clearDefaultJSONNames removes the JSON names that the compiler has added. Confluent's registry
// turns each of them into an option that the .proto text lacks.
func clearDefaultJSONNames(messages []*descriptorpb.DescriptorProto) {
	for _, m := range messages {
		for _, f := range m.GetField() {
			words := strings.Split(f.GetName(), "_")
			for i, word := range words {
				if i > 0 && word != "" {
					words[i] = strings.ToUpper(word[:1]) + word[1:]
				}
			}
			if f.GetJsonName() == strings.Join(words, "") {
				f.JsonName = nil
			}
		}
		clearDefaultJSONNames(m.GetNestedType())
	}
}

// isBuiltIn reports whether Confluent's clients send no reference for an import.
func isBuiltIn(path string) bool {
	return strings.HasPrefix(path, "google/protobuf/") || strings.HasPrefix(path, "google/type/") || strings.HasPrefix(path, "confluent/")
}
