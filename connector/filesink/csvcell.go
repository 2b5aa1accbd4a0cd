package filesink

import (
	"encoding"
	"math"
	"reflect"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/gotype/marshaler"
)

// cellAppender appends the CSV value of the field at an address.
type cellAppender func(dst []byte, field erased.Ref) ([]byte, error)

// marshalsText reports whether t has a MarshalText method that describes the whole value. A method
// that is promoted from an embedded field omits the other fields.
func marshalsText(t reflect.Type) bool {
	if !hasMarshalText(t) {
		return false
	}
	if t.Kind() != reflect.Struct || marshaler.Text(t) {
		return true
	}
	for f := range t.Fields() {
		if f.Anonymous && (hasMarshalText(f.Type) || f.Type.Implements(reflect.TypeFor[encoding.TextMarshaler]())) {
			return t.NumField() == 1 && marshalsText(f.Type)
		}
	}
	return true
}

func hasMarshalText(t reflect.Type) bool {
	return reflect.PointerTo(t).Implements(reflect.TypeFor[encoding.TextMarshaler]())
}

// isText reports whether the values of a field type can be any text.
func isText(t reflect.Type) bool {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return t != reflect.TypeFor[time.Time]() && (t.Kind() == reflect.String || marshalsText(t))
}

// appenderOf returns the appender of a field type, or nil if CSV cannot write the type.
func (l *csvLayout) appenderOf(t reflect.Type) cellAppender {
	if t == reflect.TypeFor[time.Time]() {
		return func(dst []byte, p erased.Ref) ([]byte, error) { return erased.As[time.Time](p).UTC().AppendText(dst) }
	}
	if marshalsText(t) {
		return l.marshalerAppender(t)
	}
	switch t.Kind() {
	case reflect.String:
		return func(dst []byte, p erased.Ref) ([]byte, error) {
			if !utf8.ValidString(*erased.As[string](p)) {
				return nil, errInvalidUTF8
			}
			return l.appendText(dst, *erased.As[string](p), l.escapeFormulas), nil
		}
	case reflect.Bool:
		return func(dst []byte, p erased.Ref) ([]byte, error) {
			return strconv.AppendBool(dst, *erased.As[bool](p)), nil
		}
	case reflect.Int:
		return appendSigned[int]
	case reflect.Int8:
		return appendSigned[int8]
	case reflect.Int16:
		return appendSigned[int16]
	case reflect.Int32:
		return appendSigned[int32]
	case reflect.Int64:
		return appendSigned[int64]
	case reflect.Uint:
		return appendUnsigned[uint]
	case reflect.Uint8:
		return appendUnsigned[uint8]
	case reflect.Uint16:
		return appendUnsigned[uint16]
	case reflect.Uint32:
		return appendUnsigned[uint32]
	case reflect.Uint64:
		return appendUnsigned[uint64]
	case reflect.Float32:
		return func(dst []byte, p erased.Ref) ([]byte, error) {
			return appendFloat(dst, float64(*erased.As[float32](p)), 32), nil
		}
	case reflect.Float64:
		return func(dst []byte, p erased.Ref) ([]byte, error) {
			return appendFloat(dst, *erased.As[float64](p), 64), nil
		}
	case reflect.Pointer:
		return l.pointerAppender(t)
	}
	return nil
}

func (l *csvLayout) pointerAppender(t reflect.Type) cellAppender {
	elem := t.Elem()
	if elem.Kind() == reflect.Pointer {
		return nil
	}
	appendElem := l.appenderOf(elem)
	if appendElem == nil {
		return nil
	}
	return func(dst []byte, p erased.Ref) ([]byte, error) {
		if target := p.Target(t); !target.IsNil() {
			return appendElem(dst, target)
		}
		return dst, nil
	}
}

func (l *csvLayout) marshalerAppender(t reflect.Type) cellAppender {
	return func(dst []byte, p erased.Ref) ([]byte, error) {
		marshaled, err := p.Reflect(t).Interface().(encoding.TextMarshaler).MarshalText()
		if err != nil {
			return nil, err
		}
		if !utf8.Valid(marshaled) {
			return nil, errInvalidUTF8
		}
		text := string(marshaled)
		return l.appendText(dst, text, l.escapeFormulas && !isNegativeDecimal(text)), nil
	}
}

// isNegativeDecimal reports whether text is a number such as "-19.99".
func isNegativeDecimal(text string) bool {
	digits, negative := strings.CutPrefix(text, "-")
	return negative && digits != "" && strings.Trim(digits, "0123456789.") == ""
}

func appendSigned[N int | int8 | int16 | int32 | int64](dst []byte, p erased.Ref) ([]byte, error) {
	return strconv.AppendInt(dst, int64(*erased.As[N](p)), 10), nil
}

func appendUnsigned[N uint | uint8 | uint16 | uint32 | uint64](dst []byte, p erased.Ref) ([]byte, error) {
	return strconv.AppendUint(dst, uint64(*erased.As[N](p)), 10), nil
}

// appendFloat appends the shortest text that is read as the same number. A whole number ends in
// ".0", so that readers that guess the types find the same type in every file.
func appendFloat(dst []byte, v float64, bits int) []byte {
	if math.IsInf(v, 1) {
		return append(dst, "Inf"...)
	}
	if abs := math.Abs(v); abs != 0 && (abs < 1e-6 || abs >= 1e15) {
		return strconv.AppendFloat(dst, v, 'e', -1, bits)
	}
	dst = strconv.AppendFloat(dst, v, 'f', -1, bits)
	if v == math.Trunc(v) {
		dst = append(dst, ".0"...)
	}
	return dst
}
