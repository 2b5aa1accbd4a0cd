package protoschema

import (
	"fmt"
	"reflect"

	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/proto"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/codec/protobuf"
	"github.com/weirstream/weir/connector/kafka/registry"
	"github.com/weirstream/weir/connector/kafka/registry/internal/payload"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/gotype/typewalk"
)

// OneOf is [New] for a topic with several types of messages. T is a struct with one pointer to a generated message for
// each type, of which exactly one is set. State can store such a struct, and it can pass between processes.
//
//	type AccountEvent struct {
//		Deposited *bankpb.Deposited
//		Withdrawn *bankpb.Withdrawn
//	}
//
// A record goes to the field whose message has its full name. Any other record is undecodable, unless the codec has
// registry.SkipUnknownTypes.
//
// With registry.RecordNameStrategy or registry.TopicRecordNameStrategy, each message registers its file under a subject
// of its own. registry.Subject suits messages of one file. Append returns an error unless exactly one field is set.
//
// A topic whose records are one message with a oneof needs only New.
func OneOf[T any](r *registry.Registry, opts ...registry.Option) (codec.Codec[T], error) {
	o, err := payload.NewOneOf(reflect.TypeFor[T](), messageName)
	if err != nil {
		return nil, err
	}
	for _, c := range o.Cases {
		plain := protobuf.For(exampleOf(c))
		c.Encoding = writing(exampleOf(c).ProtoReflect().Descriptor(), func(dst []byte, v any) ([]byte, error) {
			return plain.Append(dst, v.(proto.Message))
		})
	}
	return registry.Framed(r, payload.Encoding[T]{
		Name:         "protobuf",
		Type:         sr.TypeProtobuf,
		OneOf:        o,
		NeedsImports: true,
		Decoder: func(writer string, imports payload.Imports, warn func(string)) (func([]byte) (T, error), error) {
			d, err := newOneOfDecoder(o, writer, imports.Texts(), warn)
			return func(src []byte) (zero T, _ error) {
				c, m, err := d.decode(src)
				if err != nil {
					return zero, err
				}
				return payload.With[T](c, erased.RefOf(reflect.ValueOf(m))), nil
			}, err
		},
	}, opts...)
}

func messageName(pointer reflect.Type) (string, error) {
	m := typewalk.MessageOf(pointer.Elem())
	if m == nil {
		return "", fmt.Errorf("%s is not a message that protoc-gen-go has generated", pointer)
	}
	return string(m.Descriptor.FullName()), nil
}

func exampleOf(c *payload.Case) proto.Message {
	return reflect.New(c.Field.Type.Elem()).Interface().(proto.Message)
}

// oneOfDecoder decodes the records of one schema.
type oneOfDecoder struct {
	oneOf  *payload.OneOf
	schema *writerSchema
}

// caseReader reads one message of a schema into its field.
type caseReader struct {
	field  *payload.Case
	plain  codec.Codec[proto.Message]
	schema *writerSchema
}

func newOneOfDecoder(o *payload.OneOf, text string, imports []string, warn func(string)) (*oneOfDecoder, error) {
	schema, err := parseWriter(text, imports, exampleOf(o.Cases[0]).ProtoReflect().Descriptor())
	if err != nil {
		return nil, err
	}
	schema.warn = warn
	d := &oneOfDecoder{o, schema}
	d.addReaders(schema.root.nested)
	return d, nil
}

func (d *oneOfDecoder) addReaders(messages []*message) {
	for _, m := range messages {
		if c := d.oneOf.Find(m.name); c != nil && c.Name == m.name {
			example := exampleOf(c)
			m.reader = &caseReader{c, protobuf.For(example), d.schema.withReader(example.ProtoReflect().Descriptor())}
		}
		d.addReaders(m.nested)
	}
}

func (d *oneOfDecoder) decode(src []byte) (*payload.Case, proto.Message, error) {
	m, rival, size, err := d.schema.root.find(src)
	if rival != nil {
		// The schema of a message with a field warns of the doubt, or refuses a record that must not be skipped.
		judge := d.schema
		if m.reader != nil {
			judge = m.reader.schema
		} else if rival.reader != nil {
			judge = rival.reader.schema
		}
		m, err = judge.choose(m, rival, src[size:])
	}
	switch {
	case err != nil:
		return nil, nil, err
	case m.reader == nil:
		return nil, nil, d.oneOf.Unknown(m.name)
	case m.reader.schema.mismatch != nil:
		return nil, nil, m.reader.schema.mismatch
	}
	v, err := m.reader.plain.Decode(src[size:])
	if err != nil {
		return nil, nil, afterIndexes(err, size)
	}
	return m.reader.field, v, nil
}
