package avroread

import (
	"encoding"
	"fmt"
	"math"
	"math/big"
	"reflect"
	"slices"

	"github.com/twmb/avro"

	"github.com/weirstream/weir/internal/base/printable"
)

const (
	// maxScale limits the digits behind the point of a decimal. It is PostgreSQL's limit.
	maxScale = 16383
	// maxDecimalBytes limits the unscaled value of a decimal, as the Avro library does.
	maxDecimalBytes = 32 << 10
)

// isVariableDecimal reports whether n is Debezium's decimal that carries its scale.
func isVariableDecimal(n *node) bool {
	const name = "io.debezium.data.VariableScaleDecimal"
	return (n.name == name || n.connect == name) && slices.Equal(n.columns, []string{"scale", "value"}) &&
		n.children[0].kind == "int" && n.children[1].kind == "bytes"
}

func takesDecimal(t reflect.Type) bool {
	return isInteger(t) || isFloat(t) || t.Kind() == reflect.String || isText(t) && !isBytes(t)
}

func (b *binder) bindVariableDecimal(t reflect.Type) any {
	schema := object{"type": "record", "name": b.newName(), "fields": []any{
		object{"name": "scale", "type": "int"}, object{"name": "value", "type": "bytes"},
	}}
	return b.convert(schema, func(raw any) (any, error) {
		parts := raw.(object)
		return toDecimal(parts["value"].([]byte), int(parts["scale"].(int32)), t)
	})
}

// bindDecimal reads a decimal of bytes or fixed. Its declared precision is of no concern.
func (b *binder) bindDecimal(schema object, scale int, t reflect.Type) any {
	if !takesDecimal(t) && t.Kind() != reflect.Interface {
		return schema // Bytes take the unscaled value, and other types fail.
	}
	precision := max(scale, 1)
	size, fixed := schema["size"].(int)
	valid := 0 <= scale && scale <= maxScale && (!fixed || precision <= 2*size)
	if valid && (t == ratType || t == anyType || isFloat(t) || t.Kind() == reflect.String) {
		schema["logicalType"] = "decimal"
		schema["precision"] = precision
		schema["scale"] = scale
		return schema
	}
	return b.convert(schema, func(raw any) (any, error) { return toDecimal(raw.([]byte), scale, t) })
}

// toDecimal returns a decimal as a value of type t. Only a float may be rounded.
func toDecimal(unscaled []byte, scale int, t reflect.Type) (any, error) {
	if scale < -maxScale || scale > maxScale || len(unscaled) > maxDecimalBytes {
		return nil, fmt.Errorf("a decimal has scale %d and %d bytes, and the limits are %d and %d", scale, len(unscaled), maxScale, maxDecimalBytes)
	}
	r := avro.RatFromBytes(unscaled, scale)
	switch {
	case t == ratType:
		return *r, nil
	case t.Kind() == reflect.Interface:
		return r, nil
	}
	v := reflect.New(t)
	if !setDecimal(v.Elem(), r, max(scale, 0)) {
		return nil, fmt.Errorf("the decimal %s does not fit Go type %s; use *big.Rat, string or float64", printable.Excerpt(r.FloatString(max(scale, 0))), t)
	}
	return v.Elem().Interface(), nil
}

func setDecimal(v reflect.Value, r *big.Rat, digits int) bool {
	switch {
	case v.Kind() == reflect.String:
		v.SetString(r.FloatString(digits))
		return true
	case v.CanFloat():
		f, _ := r.Float64()
		v.SetFloat(f)
		return !math.IsInf(v.Float(), 0)
	case isText(v.Type()):
		if v.Type() == reflect.TypeFor[big.Int]() && r.IsInt() {
			digits = 0
		}
		return v.Addr().Interface().(encoding.TextUnmarshaler).UnmarshalText([]byte(r.FloatString(digits))) == nil
	case v.CanInt():
		v.SetInt(r.Num().Int64())
		return r.IsInt() && r.Num().IsInt64() && v.Int() == r.Num().Int64()
	}
	v.SetUint(r.Num().Uint64())
	return r.IsInt() && r.Num().IsUint64() && v.Uint() == r.Num().Uint64()
}
