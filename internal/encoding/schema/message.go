package schema

import (
	"errors"
	"fmt"

	"github.com/weirstream/weir/internal/encoding/protoshape"
)

const (
	// MessageType is the logical type of bytes that hold a Protobuf message.
	MessageType = "protobuf"
	// MessageKey is the attribute of such bytes that holds the protoshape.Shape of the message.
	MessageKey = "shape"
)

// asMessage makes n the node of a message with the given shape.
func (n *Node) asMessage(text []byte) error {
	shape, err := protoshape.Parse(string(text))
	n.ID, n.message = "message "+shape.Message, &shape
	return err
}

// message checks the rules of Protobuf. A message that passes them keeps its bytes.
func (c *compiler) message(w, r *Node, path string) step {
	if w.ID != r.ID {
		c.mismatch = append(c.mismatch, fmt.Sprintf("%s is %s in the snapshot and %s now, but what was written as %s "+
			"must keep that name and package", describePath(path), w, r, w.message.Message))
		return nil
	}
	if err := w.message.ReadableAs(*r.message); err != nil {
		c.mismatch = append(c.mismatch, fmt.Sprintf("%s has changed: %v", describePath(path), err))
		return nil
	}
	return c.raw(w)
}

// Message returns the shape of the message if the values of s are pointers to a message, and otherwise nil. cut
// returns the wire encoding in such a value.
func (s *Schema) Message() (_ *protoshape.Shape, cut func(src []byte) ([]byte, error)) {
	n := s.Root.unboxed()
	if n.Kind != Optional {
		return nil, nil
	}
	return n.Elem.message, func(src []byte) ([]byte, error) {
		branch, src, err := cutLong(src)
		if err != nil || branch != int64(1-n.nullAt) {
			return nil, errNoMessage
		}
		message, rest, err := cutBytes(src)
		if err != nil || len(rest) > 0 {
			return nil, errSize
		}
		return message, nil
	}
}

var errNoMessage = errors.New("the stored message is nil, which this codec cannot hold")
