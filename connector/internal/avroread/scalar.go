package avroread

import (
	"reflect"

	"github.com/weirstream/weir/connector/internal/unixtime"
)

// bindScalar is bind for the primitives and fixed. t is no pointer.
func (b *binder) bindScalar(n *node, t reflect.Type, tag string) any {
	schema := object{"type": n.kind}
	if n.kind == "fixed" {
		schema["name"], schema["size"] = b.newName(), n.size
	}
	binary := n.kind == "bytes" || n.kind == "fixed"
	switch {
	case t == nil:
	case n.logical == "decimal" && binary:
		return b.bindDecimal(schema, n.scale, t)
	case n.logical == "big-decimal" && n.kind == "bytes",
		n.logical == "uuid" && (n.kind == "string" || n.kind == "fixed" && n.size == 16),
		n.logical == "duration" && n.kind == "fixed" && n.size == 12:
		schema["logicalType"] = n.logical
	case (n.kind == "int" || n.kind == "long") && unixtime.Unit(t) != 0:
		return b.bindUnixTime(schema, n, t)
	case n.kind == "int" || n.kind == "long":
		return b.bindInteger(schema, n, t, tag)
	case n.kind == "double" && t == durationType && n.connect == microDuration:
		return b.convert(schema, fractionalMicros)
	case n.kind == "string" && t == timeType && connectLayouts[n.connect] != "":
		return b.convert(schema, parseTime(connectLayouts[n.connect]))
	}
	return schema
}
