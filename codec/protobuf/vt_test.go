//go:build long

package protobuf_test

import (
	"bytes"
	"os"
	"regexp"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/codec/protobuf"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/prototest/trippb"
)

func generated[M proto.Message](t testing.TB, example M) codec.Codec[M] {
	t.Helper()
	c, err := protobuf.New(example, protobuf.VTProtobuf())
	expect.NoError(t, err)
	return c
}

// The generated methods accept more input than the library, but never less.
func FuzzGeneratedMethodsAgreeWithTheLibrary(f *testing.F) {
	fast, library := generated(f, &trippb.Trip{}), protobuf.For(&trippb.Trip{})
	src, err := library.Append(nil, sample().Trips[7])
	expect.NoError(f, err)
	f.Add(src)
	f.Add([]byte("\x0a\x03ann\x78\x01"))
	f.Add([]byte("\x08\x01")) // The name is a number.
	f.Add([]byte("\x0a\x03a"))
	f.Fuzz(func(t *testing.T, src []byte) {
		input := bytes.Clone(src)
		got, err := fast.Decode(input)
		clear(input)
		want, refused := library.Decode(src)
		if refused != nil {
			return
		}
		expect.NoError(t, err)
		written, err := fast.Append([]byte("x"), want)
		expect.NoError(t, err)
		if again, err := library.Decode(written[1:]); err != nil || written[0] != 'x' || !proto.Equal(again, want) {
			t.Errorf("wrote %v, %v, want %v", again, err, want)
		}
		canonical, err := library.Append(nil, want)
		if err == nil && bytes.Equal(canonical, src) && !proto.Equal(got, want) {
			t.Errorf("read %v, want %v", got, want)
		}
	})
}

func TestOnlyTheOptionAcceptsInvalidText(t *testing.T) {
	src, invalid := []byte("\x0a\x01\xff"), &trippb.Trip{Name: "\xff"}
	fast := generated(t, invalid)
	got, err := fast.Decode(src)
	if err != nil || got.GetName() != invalid.Name {
		t.Errorf("read %v, %v", got, err)
	}
	if written, err := fast.Append(nil, invalid); err != nil || !bytes.Equal(written, src) {
		t.Errorf("wrote %x, %v", written, err)
	}
	plain, err := protobuf.New(invalid)
	expect.NoError(t, err)
	_, err = plain.Decode(src)
	expect.Error(t, err, "invalid UTF-8")
	_, err = plain.Append(nil, invalid)
	expect.Error(t, err, "invalid UTF-8")
	if plain.Format() != fast.Format() {
		t.Errorf("the formats differ: %v and %v", plain.Format(), fast.Format())
	}
}

func TestGeneratedMethodsKeepTheErrors(t *testing.T) {
	c := generated(t, &trippb.Trip{})
	_, err := c.Append(nil, nil)
	expect.Error(t, err, "the message is nil")
	_, err = c.Decode([]byte{0, 0, 0, 0, 1, 0})
	expect.Error(t, err, "protoschema.New")
	_, err = generated[proto.Message](t, &trippb.Trip{}).Append(nil, &trippb.Stop{})
	expect.Error(t, err, "weir.test.Stop, not a weir.test.Trip")
	var nested []byte
	for range protowire.DefaultRecursionLimit {
		nested = protowire.AppendBytes([]byte{0x2a}, nested)
	}
	_, err = c.Decode(nested)
	expect.Error(t, err, "recursion depth")
}

func TestAppendingToDecodedBytesChangesNoString(t *testing.T) {
	got, err := generated(t, &trippb.Ticket{}).Decode([]byte("\x0a\x01c\x12\x03ann"))
	expect.NoError(t, err)
	got.Code = append(got.Code, "12345"...)
	if got.GetOwner() != "ann" {
		t.Errorf("the owner is %q", got.GetOwner())
	}
}

// stale is a message whose generated methods know no field.
type stale struct{ protoreflect.Message }

func (s stale) ProtoReflect() protoreflect.Message       { return s }
func (s stale) Interface() proto.Message                 { return s }
func (s stale) New() protoreflect.Message                { return stale{s.Message.New()} }
func (s stale) Type() protoreflect.MessageType           { return staleType{s.Message.Type()} }
func (stale) SizeVT() int                                { return 0 }
func (stale) MarshalToSizedBufferVT([]byte) (int, error) { return 0, nil }
func (stale) UnmarshalVT([]byte) error                   { return nil }

type staleType struct{ protoreflect.MessageType }

func (s staleType) New() protoreflect.Message { return stale{s.MessageType.New()} }

func TestTheOptionRefusesMethodsThatWouldLoseAField(t *testing.T) {
	for want, example := range map[string]proto.Message{
		"lacks the generated methods":                      &wrapperspb.StringValue{},
		"omit the field google.protobuf.StringValue.value": stale{wrapperspb.String("").ProtoReflect()},
		"google.protobuf.FileOptions can have extensions":  stale{(&descriptorpb.FileOptions{}).ProtoReflect()},
	} {
		_, err := protobuf.New(example, protobuf.VTProtobuf())
		expect.Error(t, err, want)
	}
}

// The methods of vtprotobuf v0.6.0 omit such a case, so the manual names the version that has generated these.
func TestGeneratedMethodsKeepAOneofWithoutContent(t *testing.T) {
	src, err := generated(t, &trippb.Trip{}).Append(nil, &trippb.Trip{End: &trippb.Trip_Next{}})
	expect.NoError(t, err)
	if got, err := protobuf.For(&trippb.Trip{}).Decode(src); err != nil || got.GetNext() == nil {
		t.Errorf("the message is written as {%v}, %v", got, err)
	}
	code, err := os.ReadFile("../../internal/testutil/prototest/trippb/trip_vtproto.pb.go")
	expect.NoError(t, err)
	manual, err := os.ReadFile("../../docs/reference/types.md")
	expect.NoError(t, err)
	version := regexp.MustCompile(`vtproto version: (\S+)`).FindSubmatch(code)[1]
	if !bytes.Contains(manual, append([]byte("protoc-gen-go-vtproto@"), version...)) {
		t.Errorf("the manual does not install %s", version)
	}
}
