package protobuf_test

import (
	"reflect"
	"testing"
	"unsafe"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/weirstream/weir/internal/encoding/wire"
)

// Package wire reads the internals of generated messages. Its test is here because neither it nor
// its tests may import the Protobuf runtime.
func TestGeneratedMessagesCrossProcesses(t *testing.T) {
	sent, err := structpb.NewStruct(map[string]any{"null": nil, "list": []any{1.5, "x", true, map[string]any{"a": 0}}})
	if err != nil {
		t.Fatal(err)
	}
	sent.Fields["unset"] = &structpb.Value{}
	sent.ProtoReflect().SetUnknown([]byte{0x78, 1})
	size := proto.Size(sent) // It fills the caches.
	c, err := wire.Compile(reflect.TypeOf(sent), nil)
	if err != nil {
		t.Fatal(err)
	}
	data, err := c.Append(nil, unsafe.Pointer(&sent), 1)
	if err != nil {
		t.Fatal(err)
	}
	var got *structpb.Struct
	if _, err := c.Decode(data, unsafe.Pointer(&got), 1); err != nil || !proto.Equal(got, sent) || proto.Size(got) != size {
		t.Errorf("got %v, %v; want %v", got, err, sent)
	}
	for _, refused := range []proto.Message{&dynamicpb.Message{}, &descriptorpb.FileOptions{}} {
		if _, err := wire.Compile(reflect.TypeOf(refused), nil); err == nil {
			t.Errorf("%T is not refused", refused)
		}
	}
}
