package protoschema

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/encoding/protoshape"
)

// indexesIn returns the message indexes of m in a schema of the registry. It returns an error unless
// the schema has all fields and enum values of m, with the same types. If exact is true, they must
// also have the same names, and the schema must have no others.
func indexesIn(schema string, imports []string, m protoreflect.MessageDescriptor, exact bool) ([]byte, error) {
	w, err := parseWriter(schema, imports, m)
	if err != nil {
		return nil, err
	}
	name := string(m.FullName())
	path := w.root.pathTo(name)
	if path == nil {
		return nil, fmt.Errorf("the schema has no message %s", name)
	}
	if err := (matcher{w, protoshape.Of(m), exact, map[protoreflect.FullName]bool{}}).message(name, m); err != nil {
		return nil, err
	}
	return encodePath(path), w.mismatch // The mismatch covers the names of message types.
}

// matcher compares the program's types with those of a schema. It skips the types that the schema
// does not declare, which the registry has built in.
type matcher struct {
	schema *writerSchema
	own    protoshape.Shape
	exact  bool
	seen   map[protoreflect.FullName]bool
}

func (c matcher) message(name string, m protoreflect.MessageDescriptor) error {
	declared := c.schema.declared.messages[name]
	if declared == nil || c.seen[m.FullName()] {
		return nil
	}
	c.seen[m.FullName()] = true
	oneofs := map[int]int{} // From the schema's oneof to the program's oneof.
	for i := range m.Fields().Len() {
		f := m.Fields().Get(i)
		own := c.own.Types[string(m.FullName())][int32(f.Number())]
		other, ok := c.schema.shape.Types[name][int32(f.Number())]
		kindDiffers := other.Kind != "" && other.Kind != own.Kind
		switch oneof, shared := oneofs[other.Oneof]; {
		case !ok:
			return fmt.Errorf("the schema lacks field %s (number %d)", f.FullName(), f.Number())
		case kindDiffers || other.Repeated != own.Repeated || other.Map != own.Map:
			return fmt.Errorf("field %s is %s, but %s in the schema", f.FullName(), own, printable.Excerpt(other.String()))
		case other.Oneof != 0 && shared && (oneof == 0 || oneof != own.Oneof):
			return fmt.Errorf("field %s shares a oneof with another field only in the schema", f.FullName())
		}
		oneofs[other.Oneof] = own.Oneof
	}
	for _, other := range declared.GetField() {
		if err := c.field(name, other, m.Fields().ByNumber(protoreflect.FieldNumber(other.GetNumber()))); err != nil {
			return err
		}
	}
	return nil
}

// field compares a field of the schema with the program's field of that number, which may be nil.
func (c matcher) field(scope string, other *descriptorpb.FieldDescriptorProto, own protoreflect.FieldDescriptor) error {
	name, typeName := printable.Excerpt(qualify(scope, other.GetName())), c.schema.declared.resolve(scope, other.GetTypeName())
	switch {
	case other.GetLabel() == descriptorpb.FieldDescriptorProto_LABEL_REQUIRED && (own == nil || own.Cardinality() != protoreflect.Required):
		return fmt.Errorf("only the schema requires field %s", name)
	case c.exact && (own == nil || string(own.Name()) != other.GetName()):
		return fmt.Errorf("only the schema has field %s (number %d)", name, other.GetNumber())
	case own != nil && own.Message() != nil:
		return c.message(typeName, own.Message())
	case own != nil && own.Enum() != nil:
		return c.enum(c.schema.declared.enums[typeName], own.Enum())
	}
	return nil
}

func (c matcher) enum(other *descriptorpb.EnumDescriptorProto, own protoreflect.EnumDescriptor) error {
	if other == nil {
		return nil
	}
	for i := range own.Values().Len() {
		v := own.Values().Get(i)
		if !slices.ContainsFunc(other.GetValue(), func(o *descriptorpb.EnumValueDescriptorProto) bool {
			return o.GetNumber() == int32(v.Number()) && (!c.exact || o.GetName() == string(v.Name()))
		}) {
			return fmt.Errorf("the schema lacks value %s of enum %s", v.Name(), own.FullName())
		}
	}
	if c.exact && len(other.GetValue()) > own.Values().Len() {
		return fmt.Errorf("enum %s has more values in the schema", own.FullName())
	}
	return nil
}
