package patterntest

import (
	"bytes"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/stream"
)

// Padded is an option that stores each record with up to 2,100 bytes of padding, depending on its value. A few records
// then move the state of a key out of its one block, and their removal moves it back.
func Padded() stream.Option { return stream.RecordCodec[Event](paddedCodec{codec.JSON[Event]()}) }

// paddedCodec appends spaces to JSON.
type paddedCodec struct{ json codec.Codec[Event] }

func (c paddedCodec) Format() codec.Format             { return codec.Format{ID: "padded", Version: 1} }
func (c paddedCodec) Decode(src []byte) (Event, error) { return c.json.Decode(bytes.TrimSpace(src)) }

func (c paddedCodec) Append(dst []byte, e Event) ([]byte, error) {
	dst, err := c.json.Append(dst, e)
	spaces := []int{0, 0, 0, 100, 300, 600, 900, 2100}[e.Value&7]
	return append(dst, bytes.Repeat([]byte{' '}, spaces)...), err
}
