package registry

import (
	"encoding/binary"
	"errors"
	"fmt"
	"reflect"
	"strings"

	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/internal/avroread"
	"github.com/weirstream/weir/connector/kafka/registry/internal/payload"
	"github.com/weirstream/weir/internal/encoding/avrotype"
	"github.com/weirstream/weir/internal/gotype/erased"
)

// AvroOneOf is [Avro] for a topic with several types of records. T is a struct with one pointer for each type, of
// which exactly one is set. State can store such a struct, and it can pass between processes.
//
//	type AccountEvent struct {
//		Deposited *Deposited `record:"bank.Deposited"`
//		Withdrawn *Withdrawn `record:"bank.Withdrawn"`
//	}
//
// The tag gives the name of the record. The default is the name of the Go type. A name without a dot matches that name
// in any namespace, unless another field has the full name.
//
// Reading accepts a schema that is a record or a union of records. A record whose name has no field is undecodable,
// unless the codec has [SkipUnknownTypes].
//
// With [RecordNameStrategy] or [TopicRecordNameStrategy], each type is written with a schema and a subject of its own.
// With [Subject], all types share one schema: an inferred union, or that of [Schema], [UseLatest] or [UseID]. Append
// returns an error unless exactly one field is set.
func AvroOneOf[T any](r *Registry, opts ...Option) (codec.Codec[T], error) {
	if r == nil {
		return nil, errNilRegistry("avro")
	}
	o, err := payload.NewOneOf(reflect.TypeFor[T](), nil)
	if err != nil {
		return nil, err
	}
	c, err := newOneOfConfig(o, opts)
	if err != nil {
		return nil, err
	}
	f := newFraming(r, payload.Encoding[T]{
		Name:         "avro",
		Type:         sr.TypeAvro,
		OneOf:        o,
		NeedsImports: true,
		Decoder: func(writer string, imports payload.Imports, _ func(string)) (func([]byte) (T, error), error) {
			s, err := avroread.Parse(append(imports.Texts(), writer)...)
			if err != nil {
				return nil, fmt.Errorf("%w: %w", payload.ErrSchema, err)
			}
			return typedDecoder[T](avroCaseDecoder(o, s)), nil
		},
	}, c)
	if f.cases, err = avroWriters(r, o, c, avrotype.Of[T]()); err != nil {
		return nil, err
	}
	return framedCodec[T]{framing: f}, nil
}

func avroCaseDecoder(o *payload.OneOf, s *avroread.Schema) caseDecoder {
	var branches []caseDecoder
	for _, branch := range s.Branches() {
		branches = append(branches, avroRecordDecoder(o, branch))
	}
	if branches == nil {
		return avroRecordDecoder(o, s)
	}
	return func(src []byte) (*payload.Case, erased.Ref, error) {
		index, size := binary.Varint(src)
		if size <= 0 || index < 0 || index >= int64(len(branches)) {
			return nil, erased.Ref{}, errors.New("the value names no branch of its union")
		}
		return branches[index](src[size:])
	}
}

func avroRecordDecoder(o *payload.OneOf, s *avroread.Schema) caseDecoder {
	c := o.Find(s.Name())
	if c == nil {
		return refusing(o.Unknown(s.Name()))
	}
	t := c.Field.Type.Elem()
	decoder, err := avroread.NewDecoder(s, t)
	if err != nil {
		return refusing(fmt.Errorf("record %s as %s: %w", c.Name, t, err))
	}
	return func(src []byte) (*payload.Case, erased.Ref, error) {
		pointer := reflect.New(t)
		rest, _, err := decoder.Decode(src, pointer.Interface())
		if err == nil && len(rest) > 0 {
			err = fmt.Errorf("%d bytes too many", len(rest))
		}
		if err != nil {
			err = undecodable(len(src)-len(rest), fmt.Errorf("record %s: %w", c.Name, err))
		}
		return c, erased.RefOf(pointer), err
	}
}

// avroWriters returns the writers of all cases. g describes the struct of o.
func avroWriters(r *Registry, o *payload.OneOf, c config, g avrotype.Type) (writers []caseWriter, err error) {
	inferred := make([]*avro.Schema, len(o.Cases))
	if c.infersSchema() {
		if inferred, err = inferCases(o, c, g); err != nil {
			return nil, err
		}
	}
	for i, one := range o.Cases {
		c.record = one.Name
		w, err := newAvroWriter(r, c.forRecord(one.Name), one.Field.Type.Elem(), inferred[i])
		if err != nil {
			return nil, err
		}
		writers = append(writers, w.append)
	}
	return writers, nil
}

// inferCases returns the schema that each case registers.
func inferCases(o *payload.OneOf, c config, g avrotype.Type) (schemas []*avro.Schema, _ error) {
	union := avro.SchemaNode{Type: "union"}
	for i, one := range o.Cases {
		s, err := inferRecord(one.Field.Type.Elem(), func() (*avro.Schema, error) { return inferCase(o, i, g) })
		if err != nil {
			return nil, err
		}
		schemas = append(schemas, s)
		union.Branches = append(union.Branches, *s.Root())
	}
	if c.perRecord {
		return schemas, nil
	}
	shared, err := union.Schema()
	if err != nil {
		return nil, fmt.Errorf("no Avro schema for %s: %w; set the schema with registry.Schema", o.Type, err)
	}
	for i := range schemas {
		schemas[i] = shared
	}
	return schemas, nil
}

// inferCase returns the record of one case. The library infers schemas only from type parameters, so the record is
// taken from the schema of the whole struct, in which its field is a union with null.
func inferCase(o *payload.OneOf, i int, g avrotype.Type) (*avro.Schema, error) {
	namespace, name := splitName(o.Cases[i].Name)
	whole, err := inferSchema(g, namespace, "_OneOf")
	if err != nil {
		return nil, err
	}
	fields := whole.Root().Fields
	if len(fields) != len(o.Cases) || len(fields[i].Type.Branches) != 2 {
		return nil, fmt.Errorf("an avro tag omits or inlines a field of %s", o.Type)
	}
	s, err := fields[i].Type.Branches[1].Schema()
	if err != nil {
		return nil, err
	}
	record := s.Root()
	prefix := strings.TrimSuffix(o.Cases[i].Name, name)
	renameReferences(record, prefix+record.Name, prefix+name)
	record.Name = name
	return record.Schema()
}

// renameReferences replaces the full name by which a recursive record refers to itself.
func renameReferences(n *avro.SchemaNode, from, to string) {
	if n == nil {
		return
	}
	if n.Type == from && n.Name == "" {
		*n = avro.SchemaNode{Type: to}
	}
	for i := range n.Fields {
		renameReferences(&n.Fields[i].Type, from, to)
	}
	for i := range n.Branches {
		renameReferences(&n.Branches[i], from, to)
	}
	renameReferences(n.Items, from, to)
	renameReferences(n.Values, from, to)
}
