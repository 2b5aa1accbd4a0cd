package protoschema

import (
	"encoding/binary"
	"errors"
	"slices"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// The message indexes follow the schema id. They are the path from the file to the
// message, as a count and that many positions, all zigzag varints. A count of 0 stands
// for the first message of the file.

func encodeIndexes(m protoreflect.MessageDescriptor) []byte {
	var path []int64
	for ok := true; ok; m, ok = m.Parent().(protoreflect.MessageDescriptor) {
		path = append(path, int64(m.Index()))
	}
	if len(path) == 1 && path[0] == 0 {
		return []byte{0}
	}
	b := binary.AppendVarint(nil, int64(len(path)))
	for _, index := range slices.Backward(path) {
		b = binary.AppendVarint(b, index)
	}
	return b
}

// message is a message of the writer's schema, or its file.
type message struct {
	name     string
	nested   []*message
	mapEntry bool
}

var errIndexes = errors.New("the message indexes after the schema id name no message of the schema")

// find returns the message that the indexes at the start of src name, and their size.
func (m *message) find(src []byte) (*message, int, error) {
	count, size := binary.Varint(src)
	if size <= 0 || count < 0 || len(m.nested) == 0 {
		return nil, 0, errIndexes
	}
	if count == 0 {
		return m.nested[0], size, nil
	}
	for range count {
		index, n := binary.Varint(src[size:])
		if n <= 0 || index < 0 || index >= int64(len(m.nested)) {
			return nil, 0, errIndexes
		}
		if m = m.child(index); m == nil {
			return nil, 0, errIndexes
		}
		size += n
	}
	return m, size, nil
}

// child returns the nested message at a valid index. A descriptor has a nested message
// for the entries of each map, which .proto text lacks. No record is such an entry, so
// an index that names one was counted in the text.
func (m *message) child(index int64) *message {
	if !m.nested[index].mapEntry {
		return m.nested[index]
	}
	for _, inner := range m.nested {
		if inner.mapEntry {
			continue
		}
		if index == 0 {
			return inner
		}
		index--
	}
	return nil
}
