// Package prototest makes Protobuf messages from .proto text, so that tests need no
// generated code.
package prototest

import (
	"testing"

	"github.com/bufbuild/protocompile"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

// Files has the text of .proto files by path. Well-known types need not be included.
type Files map[string]string

// Message returns the message with a full name in a file, filled from the text format.
func (f Files) Message(t testing.TB, path, name, content string) *dynamicpb.Message {
	t.Helper()
	resolver := &protocompile.SourceResolver{Accessor: protocompile.SourceAccessorFromMap(f)}
	compiler := protocompile.Compiler{Resolver: protocompile.WithStandardImports(resolver)}
	files, err := compiler.Compile(t.Context(), path)
	if err != nil {
		t.Fatal(err)
	}
	descriptor, ok := files[0].FindDescriptorByName(protoreflect.FullName(name)).(protoreflect.MessageDescriptor)
	if !ok {
		t.Fatalf("%s has no message %s", path, name)
	}
	m := dynamicpb.NewMessage(descriptor)
	if err := prototext.Unmarshal([]byte(content), m); err != nil {
		t.Fatal(err)
	}
	return m
}
