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
	return encodePath(path)
}

// encodePath encodes positions that are listed from the message outwards.
func encodePath(path []int64) []byte {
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
	// reader is nil unless a codec of several types has a field for the message.
	reader *caseReader
}

var errIndexes = errors.New("the message indexes after the schema id name no message of the schema")

// find returns the message that the indexes at the start of src name, and their size.
//
// A descriptor has a nested message for the entries of each map, which .proto text lacks.
// Some producers count these and some do not. The form of the schema does not show which,
// because registries convert it and producers share ids. So find counts both ways. If they
// name different messages, found is the one with entries counted and rival is the other.
func (m *message) find(src []byte) (found, rival *message, size int, err error) {
	count, size := binary.Varint(src)
	if size <= 0 || count < 0 || len(m.nested) == 0 {
		return nil, nil, 0, errIndexes
	}
	if count == 0 {
		return m.nested[0], nil, size, nil
	}
	withEntries, withoutEntries := m, m
	for range count {
		index, n := binary.Varint(src[size:])
		withEntries, withoutEntries = withEntries.child(index, true), withoutEntries.child(index, false)
		namesNoMessage := withEntries == nil && withoutEntries == nil
		if n <= 0 || namesNoMessage {
			return nil, nil, 0, errIndexes
		}
		size += n
	}
	if withEntries == nil || withEntries == withoutEntries {
		return withoutEntries, nil, size, nil
	}
	return withEntries, withoutEntries, size, nil
}

// child returns the nested message at an index. It returns nil if m is nil, if there is
// no such message, or if it is the entry of a map, which no record is.
func (m *message) child(index int64, countEntries bool) *message {
	if m == nil {
		return nil
	}
	for _, inner := range m.nested {
		if index == 0 && !inner.mapEntry {
			return inner
		}
		if countEntries || !inner.mapEntry {
			index--
		}
	}
	return nil
}

// pathTo returns the positions of a message within m, from that message outwards and with map
// entries counted. It returns nil if m does not contain the message.
func (m *message) pathTo(name string) []int64 {
	for i, inner := range m.nested {
		if path := inner.pathTo(name); path != nil || inner.name == name {
			return append(path, int64(i))
		}
	}
	return nil
}
