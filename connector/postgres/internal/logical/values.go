package logical

import (
	"bytes"
	"database/sql"
	"encoding"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strconv"
	"time"
	"unsafe"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirstream/weir/connector/postgres/internal/catalog"
	"github.com/weirstream/weir/connector/postgres/internal/column"
	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/anycodec"
)

// parseFunc stores the value of a column's text in the zero value at p. It does not keep the text.
type parseFunc func(text []byte, p unsafe.Pointer) error

var (
	scannerType         = reflect.TypeFor[sql.Scanner]()
	textUnmarshalerType = reflect.TypeFor[encoding.TextUnmarshaler]()
	jsonUnmarshalerType = reflect.TypeFor[json.Unmarshaler]()

	errNull = errors.New("the value is NULL; use a pointer or an sql.Null for the field")
)

// parsers chooses the conversions that reverse those of NewValueEncoder. Its methods return nil if a Go
// type cannot hold the values of a column.
type parsers struct{ types *pgtype.Map }

// nullable returns a function that also takes nil, for NULL.
func (c parsers) nullable(t reflect.Type, from catalog.Type) parseFunc {
	kind := t.Kind()
	isNull := column.IsSQLNull(t)
	var inner, parse parseFunc
	switch {
	case from.OID == moneyOID && kind != reflect.Pointer && !isNull:
		return c.money(t, from.MoneyScale)
	case kind == reflect.Pointer:
		inner, parse = c.nullable(t.Elem(), from), func(text []byte, p unsafe.Pointer) error {
			*(*unsafe.Pointer)(p) = reflect.New(t.Elem()).UnsafePointer()
			return inner(text, *(*unsafe.Pointer)(p))
		}
	case isNull:
		valid := t.Field(1).Offset
		inner, parse = c.nullable(t.Field(0).Type, from), func(text []byte, p unsafe.Pointer) error {
			*(*bool)(unsafe.Add(p, valid)) = true
			return inner(text, p)
		}
	case column.InheritsPartially(t, scannerType):
	case column.Implements(t, scannerType):
		return c.driver(t, from.OID)
	default:
		inner = c.value(t, from)
		parse = inner
	}
	if inner == nil {
		return nil
	}
	onNull := errNull
	if isNull || kind == reflect.Pointer || kind == reflect.Slice || kind == reflect.Map {
		onNull = nil
	}
	return func(text []byte, p unsafe.Pointer) error {
		if text == nil {
			return onNull
		}
		return parse(text, p)
	}
}

// driver uses the conversion of pgx.
func (c parsers) driver(t reflect.Type, oid uint32) parseFunc {
	plan := c.types.PlanScan(oid, pgtype.TextFormatCode, reflect.New(t).Interface())
	return func(text []byte, p unsafe.Pointer) error { return plan.Scan(text, reflect.NewAt(t, p).Interface()) }
}

func (c parsers) value(t reflect.Type, from catalog.Type) parseFunc {
	is := func(oids ...uint32) bool { return slices.Contains(oids, from.OID) }
	kind, unmarshals := t.Kind(), column.Implements(t, textUnmarshalerType)
	isText := kind == reflect.String || column.IsBytes(t)
	isNumber := is(pgtype.Int2OID, pgtype.Int4OID, pgtype.Int8OID, pgtype.OIDOID, pgtype.NumericOID, pgtype.Float4OID, pgtype.Float8OID)
	decimal, hasDecimalText := column.DecimalTextOf(t, from)
	switch {
	case hasDecimalText:
		return decimalParser(t, decimal)
	case is(pgtype.JSONOID, pgtype.JSONBOID) && (!isText || unmarshals || column.Implements(t, jsonUnmarshalerType)):
		decode := anycodec.JSONColumn(t)
		return func(text []byte, p unsafe.Pointer) error { return decode(text, erased.RefOf(reflect.NewAt(t, p))) }
	case is(pgtype.ByteaOID) && isText:
		return func(text []byte, p unsafe.Pointer) error {
			data, err := hex.AppendDecode([]byte{}, bytes.TrimPrefix(text, []byte(`\x`)))
			if kind == reflect.String {
				*(*string)(p) = unsafe.String(unsafe.SliceData(data), len(data))
			} else {
				*(*[]byte)(p) = data
			}
			return err
		}
	case is(pgtype.UUIDOID) && kind == reflect.Array && t.ConvertibleTo(reflect.TypeFor[[16]byte]()):
		return c.driver(reflect.TypeFor[[16]byte](), from.OID)
	case is(pgtype.IntervalOID) && t == column.DurationType:
		return parseDuration
	case is(pgtype.TimestamptzOID, pgtype.TimestampOID, pgtype.DateOID) && kind == reflect.Struct && t.ConvertibleTo(column.TimeType):
		return timeParser(c.driver(column.TimeType, from.OID))
	case is(pgtype.BoolOID) && kind == reflect.Bool:
		return func(text []byte, p unsafe.Pointer) error {
			*(*bool)(p) = string(text) == "t"
			return nil
		}
	case isNumber && kind >= reflect.Int && kind <= reflect.Uint64:
		return integerParser{t.Size(), kind <= reflect.Int64}.parse
	case isNumber && (kind == reflect.Float32 || kind == reflect.Float64):
		return floatParser(t.Bits())
	case unmarshals && from.Element == nil && (t != column.TimeType || from.Textual):
		return func(text []byte, p unsafe.Pointer) error {
			return reflect.NewAt(t, p).Interface().(encoding.TextUnmarshaler).UnmarshalText(text)
		}
	case kind == reflect.String, isText && (from.Textual || is(pgtype.JSONBOID)):
		return textParser(kind)
	case from.Element != nil && !is(pgtype.BoxArrayOID): // Boxes have another delimiter.
		return c.array(t, *from.Element)
	}
	return nil
}

// timeParser rewrites a usual timestamp as RFC 3339, for which package time has a fast parser. general
// parses the other texts, such as dates and years before 1 or after 9999.
func timeParser(general parseFunc) parseFunc {
	var rewritten []byte
	return func(text []byte, p unsafe.Pointer) error {
		t := (*time.Time)(p)
		if len(text) >= len(time.DateTime) && text[len(time.DateOnly)] == ' ' {
			rewritten = append(append(rewritten[:0], bytes.TrimSuffix(text, []byte("+00"))...), 'Z')
			rewritten[len(time.DateOnly)] = 'T'
			if t.UnmarshalText(rewritten) == nil {
				return nil
			}
		}
		err := general(text, p)
		*t = t.UTC()
		return err
	}
}

func decimalParser(t reflect.Type, decimal column.DecimalText) parseFunc {
	var rescaled []byte
	return func(text []byte, p unsafe.Pointer) error {
		rescaled = decimal.AppendRescaled(rescaled[:0], text)
		return reflect.NewAt(t, p).Interface().(encoding.TextUnmarshaler).UnmarshalText(rescaled)
	}
}

func textParser(kind reflect.Kind) parseFunc {
	return func(text []byte, p unsafe.Pointer) error {
		if kind == reflect.String {
			*(*string)(p) = string(text)
		} else {
			*(*[]byte)(p) = bytes.Clone(text)
		}
		return nil
	}
}

func floatParser(bits int) parseFunc {
	return func(text []byte, p unsafe.Pointer) error {
		f, err := strconv.ParseFloat(string(text), bits)
		if bits == 32 {
			*(*float32)(p) = float32(f)
		} else {
			*(*float64)(p) = f
		}
		return err
	}
}

// integerParser parses into an integer field.
type integerParser struct {
	size   uintptr
	signed bool
}

func (l integerParser) parse(text []byte, p unsafe.Pointer) (err error) {
	var n uint64
	if l.signed {
		var signed int64
		signed, err = strconv.ParseInt(string(text), 10, int(8*l.size))
		n = uint64(signed)
	} else {
		n, err = strconv.ParseUint(string(text), 10, int(8*l.size))
	}
	switch {
	case err != nil:
		if whole, fraction, found := bytes.Cut(text, []byte(".")); found && len(bytes.Trim(fraction, "0")) == 0 {
			return l.parse(whole, p)
		}
		return fmt.Errorf("%s is not an integer in the range of the field's type; use another type", printable.Excerpt(text))
	case l.size == 8:
		*(*uint64)(p) = n
	case l.size == 4:
		*(*uint32)(p) = uint32(n)
	case l.size == 2:
		*(*uint16)(p) = uint16(n)
	default:
		*(*uint8)(p) = uint8(n)
	}
	return nil
}

func parseDuration(text []byte, p unsafe.Pointer) error {
	var v pgtype.Interval
	if err := v.Scan(string(text)); err != nil {
		return err
	}
	// The outer conversions keep arm64 from fusing a product with the sum, so all processors refuse the same intervals.
	nanos := float64(float64(v.Days)*column.SecondsPerDay*1e9) + float64(float64(v.Microseconds)*1e3)
	if v.Months != 0 || math.Abs(nanos) >= math.MaxInt64 {
		return fmt.Errorf("the interval %s has months or is too long for a time.Duration; use a string", printable.Excerpt(text))
	}
	*(*time.Duration)(p) = time.Duration(v.Days)*24*time.Hour + time.Duration(v.Microseconds)*time.Microsecond
	return nil
}

// array parses into a slice or an array, with one level for each dimension.
func (c parsers) array(t reflect.Type, from catalog.Type) parseFunc {
	var element parseFunc
	levels := 0
	for inner := t; element == nil; inner, levels = inner.Elem(), levels+1 {
		isList := inner.Kind() == reflect.Slice || inner.Kind() == reflect.Array
		if !isList || levels == column.MaxDimensions {
			return nil
		}
		element = c.nullable(inner.Elem(), from)
	}
	return func(text []byte, p unsafe.Pointer) error {
		var texts pgtype.Array[*string]
		if err := c.types.Scan(pgtype.TextArrayOID, pgtype.TextFormatCode, text, &texts); err != nil {
			return err
		}
		if len(texts.Elements) == 0 {
			texts.Dims = make([]pgtype.ArrayDimension, levels)
		}
		if len(texts.Dims) != levels {
			return fmt.Errorf("the array has %d dimensions, and %v has %d", len(texts.Dims), t, levels)
		}
		return fillArray(reflect.NewAt(t, p).Elem(), texts.Dims, texts.Elements, element)
	}
}

func fillArray(v reflect.Value, dimensions []pgtype.ArrayDimension, texts []*string, element parseFunc) error {
	if len(dimensions) == 0 {
		if texts[0] == nil {
			return element(nil, v.Addr().UnsafePointer())
		}
		return element([]byte(*texts[0]), v.Addr().UnsafePointer())
	}
	n := int(dimensions[0].Length)
	if v.Kind() == reflect.Slice {
		v.Set(reflect.MakeSlice(v.Type(), n, n))
	} else if v.Len() != n {
		return fmt.Errorf("the array has %d elements, and %v has %d", n, v.Type(), v.Len())
	}
	for i := range n {
		if err := fillArray(v.Index(i), dimensions[1:], texts[i*(len(texts)/n):][:len(texts)/n], element); err != nil {
			return fmt.Errorf("element %d: %w", i, err)
		}
	}
	return nil
}
