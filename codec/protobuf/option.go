package protobuf

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/weirstream/weir/codec"
)

// Option is an option of New.
type Option func(*config)

type config struct{ vt bool }

// VTProtobuf makes the codec call the methods that protoc-gen-go-vtproto generates, which are several times as fast
// as the Protobuf library. Generate the features marshal, unmarshal and size, and for fewer allocations also
// unmarshal_unsafe. The codec then differs from that of For:
//
//   - The entries of a map are written in any order, so equal messages can give different bytes.
//   - Strings are not checked for valid UTF-8, in either direction.
//   - With unmarshal_unsafe, the strings of a decoded message share one copy of its bytes. Retaining one string
//     retains that copy, so pass long-lived strings through strings.Clone. State copies the values that it stores.
//
// New fails if the message lacks the methods, if they omit a field because they were generated from an older
// .proto file, or if the message or one of its parts can have extensions, which the methods would drop.
func VTProtobuf() Option { return func(c *config) { c.vt = true } }

// New is For with options. Without any it equals For, and returns no error. The codecs of both functions have the
// same Format, and read each other's bytes. New panics if example is a nil interface.
func New[M proto.Message](example M, opts ...Option) (codec.Codec[M], error) {
	var cfg config
	for _, o := range opts {
		o(&cfg)
	}
	c := newCodec(example)
	if cfg.vt {
		var err error
		if c.vt, err = newVTMethods(c.typ); err != nil {
			return nil, fmt.Errorf("protobuf.VTProtobuf: %w", err)
		}
	}
	return c, nil
}
