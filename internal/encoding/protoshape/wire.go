package protoshape

import "google.golang.org/protobuf/encoding/protowire"

// Describe reports whether each field of an encoded message is one of these, by number and
// wire type. It does not look into nested messages.
func (written Fields) Describe(src []byte) bool {
	for len(src) > 0 {
		number, wire, size := protowire.ConsumeField(src)
		if f, ok := written[int32(number)]; size < 0 || !ok || !f.hasWireType(wire) {
			return false
		}
		src = src[size:]
	}
	return true
}

func (f Field) hasWireType(wire protowire.Type) bool {
	if f.Repeated && wire == protowire.BytesType { // It may be packed.
		return true
	}
	switch f.Kind {
	case "":
		return wire != protowire.Fixed32Type && wire != protowire.Fixed64Type
	case "message", "group":
		return wire == protowire.BytesType || wire == protowire.StartGroupType
	case "string", "bytes":
		return wire == protowire.BytesType
	case "fixed32", "sfixed32", "float":
		return wire == protowire.Fixed32Type
	case "fixed64", "sfixed64", "double":
		return wire == protowire.Fixed64Type
	}
	return wire == protowire.VarintType
}
