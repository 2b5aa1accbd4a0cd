package protoschema

import (
	"encoding/base64"
	"fmt"
	"strings"
	"sync"

	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/weirstream/weir/connector/kafka/registry/internal/payload"
	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/encoding/protoshape"
)

// writerSchema is a schema of the registry, compared with the reader's message. It is
// parsed but not linked, because the files that a registry has built in are missing.
type writerSchema struct {
	root   *message
	reader protoreflect.MessageDescriptor
	// mismatch is the reason why the schema's message with the reader's name cannot be read, or
	// nil.
	mismatch error
	shape    protoshape.Shape
	declared declarations

	warn   func(string)
	warned sync.Once
}

// check returns an error unless the reader can read a message of the schema.
func (w *writerSchema) check(m *message) error {
	if m.name == string(w.reader.FullName()) {
		return w.mismatch
	}
	err := protoshape.Shape{Message: m.name}.ReadableAs(protoshape.Shape{Message: string(w.reader.FullName())})
	return fmt.Errorf("%w; protoschema.OneOf reads a topic with several types", err)
}

// choose returns which of two messages at the same indexes a record is. It is the one with
// map entries counted, as Weir and other producers that work from descriptors count them,
// unless only the other has the fields of the content. That is evidence but no proof, so
// the first such record that is read gives a warning.
func (w *writerSchema) choose(counted, uncounted *message, content []byte) (*message, error) {
	fitsCounted, fitsUncounted := w.shape.Types[counted.name].Describe(content), w.shape.Types[uncounted.name].Describe(content)
	ambiguity := func() string {
		return fmt.Sprintf("the message indexes are ambiguous: they name %s if the producer counts map entries and %s if it does not",
			printable.Excerpt(counted.name), printable.Excerpt(uncounted.name))
	}
	const remedy = "declare the record's message at the top level of its file"
	chosen, wanted := counted, string(w.reader.FullName())
	switch {
	case fitsUncounted && !fitsCounted:
		chosen = uncounted
	case fitsUncounted == fitsCounted && uncounted.name == wanted:
		return nil, fmt.Errorf("%s, and the record's fields do not show which; %s", ambiguity(), remedy)
	}
	if chosen.name == wanted {
		w.warned.Do(func() {
			w.warn(fmt.Sprintf("%s; records are read as %s unless their fields show otherwise; to be certain, %s", ambiguity(), wanted, remedy))
		})
	}
	return chosen, nil
}

func parseWriter(text string, imports []string, reader protoreflect.MessageDescriptor) (*writerSchema, error) {
	w := new(writerSchema)
	d := declarations{messages: map[string]*descriptorpb.DescriptorProto{}, enums: map[string]*descriptorpb.EnumDescriptorProto{}}
	for _, text := range append(imports, text) { // The writer's own file is the last.
		file, err := parseFile(text)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", payload.ErrSchema, err)
		}
		w.root = d.add(file.GetPackage(), file.GetMessageType(), file.GetEnumType())
	}
	w.declared, w.shape = d, d.shape()
	return w.withReader(reader), nil
}

// withReader returns the same schema, compared with a message.
func (w *writerSchema) withReader(reader protoreflect.MessageDescriptor) *writerSchema {
	own := &writerSchema{root: w.root, reader: reader, shape: w.shape, declared: w.declared, warn: w.warn}
	own.shape.Message = string(reader.FullName())
	own.mismatch = own.shape.ReadableAs(protoshape.Of(reader))
	return own
}

// parseFile parses .proto text, or a FileDescriptorProto in base64.
func parseFile(text string) (*descriptorpb.FileDescriptorProto, error) {
	if b, err := base64.StdEncoding.DecodeString(text); err == nil {
		file := new(descriptorpb.FileDescriptorProto)
		return file, proto.Unmarshal(b, file)
	}
	handler := reporter.NewHandler(nil)
	tree, err := parser.Parse("schema", strings.NewReader(text), handler)
	if err != nil {
		return nil, err
	}
	result, err := parser.ResultFromAST(tree, false, handler)
	if err != nil {
		return nil, err
	}
	return result.FileDescriptorProto(), nil
}

// declarations has the types of a schema and of its imports by full name.
type declarations struct {
	messages map[string]*descriptorpb.DescriptorProto
	enums    map[string]*descriptorpb.EnumDescriptorProto
}

// add adds the types of a package or message, and returns the tree of its messages.
func (d declarations) add(scope string, messages []*descriptorpb.DescriptorProto, enums []*descriptorpb.EnumDescriptorProto) *message {
	node := &message{name: scope}
	for _, e := range enums {
		d.enums[qualify(scope, e.GetName())] = e
	}
	for _, m := range messages {
		name := qualify(scope, m.GetName())
		d.messages[name] = m
		inner := d.add(name, m.GetNestedType(), m.GetEnumType())
		inner.mapEntry = isMapEntry(m)
		node.nested = append(node.nested, inner)
	}
	return node
}

// isMapEntry reports whether m is the entry of a map. Text that was printed from a
// descriptor may declare the entry with an option, which the parser does not interpret.
func isMapEntry(m *descriptorpb.DescriptorProto) bool {
	for _, o := range m.GetOptions().GetUninterpretedOption() {
		if name := o.GetName(); len(name) == 1 && !name[0].GetIsExtension() && name[0].GetNamePart() == "map_entry" {
			return o.GetIdentifierValue() == "true"
		}
	}
	return m.GetOptions().GetMapEntry()
}

func qualify(scope, name string) string {
	if scope == "" {
		return name
	}
	return scope + "." + name
}

func (d declarations) shape() protoshape.Shape {
	s := protoshape.Shape{Types: map[string]protoshape.Fields{}}
	for name, m := range d.messages {
		fields := protoshape.Fields{}
		for _, f := range m.GetField() {
			fields[f.GetNumber()] = d.field(name, f)
		}
		s.Types[name] = fields
	}
	return s
}

func (d declarations) field(scope string, f *descriptorpb.FieldDescriptorProto) protoshape.Field {
	field := protoshape.Field{Repeated: f.GetLabel() == descriptorpb.FieldDescriptorProto_LABEL_REPEATED}
	if f.OneofIndex != nil {
		field.Oneof = int(f.GetOneofIndex()) + 1
	}
	if f.Type != nil { // The parser sets it only for scalars and groups.
		field.Kind = protoreflect.Kind(f.GetType()).String()
	}
	if f.GetTypeName() == "" {
		return field
	}
	name := d.resolve(scope, f.GetTypeName())
	if d.enums[name] != nil || f.GetType() == descriptorpb.FieldDescriptorProto_TYPE_ENUM {
		field.Kind = protoreflect.EnumKind.String()
		return field
	}
	field.Map = field.Repeated && isMapEntry(d.messages[name])
	field.Type = name
	if field.Kind == "" && d.messages[name] != nil {
		field.Kind = protoreflect.MessageKind.String()
	}
	return field
}

// resolve returns the full name of a type that is named in a scope, or the name itself
// if the type is not declared.
func (d declarations) resolve(scope, name string) string {
	if full, ok := strings.CutPrefix(name, "."); ok {
		return full
	}
	for s := protoreflect.FullName(scope); s != ""; s = s.Parent() {
		if full := qualify(string(s), name); d.messages[full] != nil || d.enums[full] != nil {
			return full
		}
	}
	return name
}
