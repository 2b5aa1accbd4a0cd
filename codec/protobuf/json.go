package protobuf

import (
	"context"
	"fmt"
	"sync/atomic"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/encoding/messagejson"
	"github.com/weirstream/weir/internal/health"
)

const jsonFormatID = "protobuf-json"

// JSON is like [For], but uses Protobuf's JSON mapping, as package protojson does. It ignores JSON methods of the
// message. Each message is one line, so the codec also suits file.LinesOf and filesink.LinesOf.
//
// Append writes names in lower camel case, and omits unknown fields and fields that are not set. Decode also accepts
// the names in the .proto file. It ignores unknown members and unknown names of enum values, so that producers can add
// them, and warns of the first one.
//
// JSON identifies a field by its name, so do not use the codec for state. JSON panics if example is a nil interface.
func JSON[M proto.Message](example M) codec.Codec[M] {
	return jsonCodec[M]{wire: newCodec(example), warned: new(atomic.Bool), ctx: context.Background()}
}

type jsonCodec[M proto.Message] struct {
	wire *messageCodec[M]
	// warned is shared with the results of WithContext.
	warned *atomic.Bool
	ctx    context.Context
}

func (jsonCodec[M]) Format() codec.Format { return codec.Format{ID: jsonFormatID, Version: 1} }

// WithContext implements codec.ContextBinder, so that the warning names the operator.
func (c jsonCodec[M]) WithContext(ctx context.Context) codec.Codec[M] {
	return jsonCodec[M]{wire: c.wire, warned: c.warned, ctx: ctx}
}

func (c jsonCodec[M]) Append(dst []byte, v M) ([]byte, error) {
	if err := c.wire.checkType(v); err != nil {
		return dst, err
	}
	out, err := messagejson.Append(dst, v, protojson.MarshalOptions{})
	if err != nil {
		return dst, fmt.Errorf("encode %s: %w", jsonFormatID, err)
	}
	return out, nil
}

func (c jsonCodec[M]) Decode(src []byte) (zero M, _ error) {
	v := c.wire.typ.New().Interface()
	refusal := protojson.UnmarshalOptions{DiscardUnknown: c.warned.Load()}.Unmarshal(src, v)
	if refusal == nil {
		return v.(M), nil
	}
	name := c.wire.descriptor.FullName()
	if err := (protojson.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(src, v); err != nil {
		return zero, &codec.DecodeError{Format: jsonFormatID, Offset: len(src), Err: fmt.Errorf("%s: %w", name, err)}
	}
	if !c.warned.Swap(true) {
		health.Logger(c.ctx).Warn("JSON records have members or enum values that the Protobuf message lacks, "+
			"and they are ignored; to keep them, update the .proto file", "type", name, "first", health.Message(c.ctx, printable.Cause(refusal).Error()))
	}
	return v.(M), nil
}
