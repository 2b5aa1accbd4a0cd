package connectjson

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strconv"

	"github.com/weirstream/weir/connector/internal/unixtime"
	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/encoding/jsonplan"
)

// Without a schema, a raw form can only be suspected. The functions of this file name the connector's
// setting, where the codec would recommend a field type that gives a wrong value.

// maxAdviceDepth limits the search within a record.
const maxAdviceDepth = 16

// eachColumn calls visit with each value other than null that is decoded into a type without parts, or
// whose form does not fit the parts of its type.
func eachColumn(t reflect.Type, data []byte, visit func(column string, t reflect.Type, raw []byte)) {
	var walk func(t target, column string, at, depth int) int
	walk = func(t target, column string, at, depth int) int {
		if t.Type == nil || t.quoted || data[at] == 'n' || depth > maxAdviceDepth {
			return jsonplan.Skip(data, at)
		}
		typ := indirect(t.Type)
		hasMembers := (typ.Kind() == reflect.Struct || typ.Kind() == reflect.Map) && !decodesItself(typ)
		switch element := elementOf(typ, reflect.Slice, reflect.Array); {
		case data[at] == '{' && hasMembers:
			return jsonplan.Members(data, at, func(name []byte, at int) int { return walk(memberOf(typ, string(name)), string(name), at, depth+1) })
		case data[at] == '[' && element.Type != nil:
			return jsonplan.Elements(data, at, func(at int) int { return walk(element, column, at, depth+1) })
		}
		end := jsonplan.Skip(data, at)
		if end > 0 && depth > 0 {
			visit(column, typ, data[at:end])
		}
		return end
	}
	if data = bytes.TrimLeft(data, " \t\r\n"); len(data) > 0 {
		walk(target{Type: t}, "", 0, 0)
	}
}

func (r *Reader) enableSchemas() string {
	if r.isKey {
		return "set key.converter.schemas.enable=true in the connector"
	}
	return "set value.converter.schemas.enable=true in the connector"
}

// Explain returns the reason why the codec has refused a record, or nil if no raw form is the reason.
func (r *Reader) Explain(record Record) (reason error) {
	eachColumn(r.typ, record.Payload, func(column string, t reflect.Type, raw []byte) {
		if reason != nil {
			return
		}
		if advice := r.adviceFor(t, raw, record.HasSchema()); advice != "" && decode(t, raw) != nil {
			reason = fmt.Errorf("column %s has the value %s, which does not fit the type %v: %s", printable.Excerpt(column), excerpt(raw), t, advice)
		}
	})
	return reason
}

func (r *Reader) adviceFor(t reflect.Type, raw []byte, hasSchema bool) string {
	isFloat := t.Kind() == reflect.Float32 || t.Kind() == reflect.Float64
	isNumeric := isFloat || reflect.Int <= t.Kind() && t.Kind() <= reflect.Uint64 || t == numberType
	switch {
	case isFloat && slices.Contains([]string{`"NaN"`, `"Infinity"`, `"-Infinity"`}, string(raw)):
		return "JSON has no such number; use the type any, or Avro"
	case hasSchema:
		return ""
	case isNumber(raw) && isTime(t):
		return "only the schema gives the unit of a time; " + r.enableSchemas() + ", or time.precision.mode=isostring if the column is a timestamp"
	case isNumber(raw) && isString(t):
		return "if the column is a date or a time, " + r.enableSchemas() + ", or time.precision.mode=isostring; otherwise use a type for numbers"
	case isTime(t):
		return ""
	case (isNumeric || isString(t) || decodesItself(t)) && (isBase64(raw) || Member(raw, "scale") != nil):
		mode := "string"
		if isNumeric {
			mode = "double"
		}
		return "Debezium writes a decimal in Base64; " + r.enableSchemas() + ", or decimal.handling.mode=" + mode
	case bytes.HasPrefix(raw, []byte(`"{`)) || bytes.HasPrefix(raw, []byte(`"[`)):
		return "Debezium writes a JSON column as a string; " + r.enableSchemas() + ", or use a string"
	}
	return ""
}

func isBase64(raw []byte) bool {
	if raw[0] != '"' {
		return false
	}
	value, err := base64.StdEncoding.Strict().AppendDecode(nil, jsonplan.Unquote(raw))
	return err == nil && len(value) > 0
}

// Sample warns of the fields that probably get a wrong value from a record without a schema. It checks
// the first records, and then a few.
func (r *Reader) Sample(record Record) {
	const first, every = 100, 4099
	if record.HasSchema() {
		return
	}
	r.samples++
	if r.samples > first && r.samples%every != 0 {
		return
	}
	eachColumn(r.typ, record.Payload, func(column string, t reflect.Type, raw []byte) {
		if message := r.suspicion(t, raw); message != "" && r.isNew("sample "+column) {
			r.log.Warn(message, "column", printable.Head(column, 80))
		}
	})
}

func (r *Reader) suspicion(t reflect.Type, raw []byte) string {
	// A decimal of up to 19 digits has at most this many characters, with its quotes.
	const maxDecimal = 14
	const secondsOf1970 = 365 * 24 * 60 * 60
	switch unit := unixtime.Unit(t); {
	case t == durationType && isNumber(raw):
		return "a time.Duration takes a number for nanoseconds, but Debezium writes times and intervals in microseconds or milliseconds; " + r.enableSchemas()
	case unit != 0:
		if n, _ := strconv.ParseFloat(string(raw), 64); n != 0 && math.Abs(n)*unit.Seconds() < secondsOf1970 {
			return "a time is within a year of 1 January 1970, so Debezium has probably written it in another unit than that of " + t.String() + "; " + r.enableSchemas()
		}
	case (isString(t) || t == anyType) && len(raw) <= maxDecimal && bytes.HasSuffix(raw, []byte(`="`)) && isBase64(raw):
		return "a string gets Base64, in which Debezium writes decimals; if the column is a decimal, " + r.enableSchemas() + ", or decimal.handling.mode=string"
	}
	return ""
}
