package column

import (
	"bytes"
	"database/sql/driver"
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"time"
	"unicode/utf8"
	"unsafe"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirstream/weir/connector/internal/jsonloss"
	"github.com/weirstream/weir/connector/postgres/internal/catalog"
	"github.com/weirstream/weir/internal/encoding/messagejson"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/gotype/marshaler"
)

// appendFunc appends the encoding of the Go value at p. It appends nothing if the value is NULL.
type appendFunc func(dst []byte, p erased.Ref) (out []byte, null bool, err error)

// ValueEncoder encodes the values of one Go type for one PostgreSQL type. It may have buffers, so
// each writer needs its own.
type ValueEncoder struct {
	Wire   WireType
	Append appendFunc
}

// The types that have conversions of their own.
var (
	TimeType          = reflect.TypeFor[time.Time]()
	DurationType      = reflect.TypeFor[time.Duration]()
	valuerType        = reflect.TypeFor[driver.Valuer]()
	textMarshalerType = reflect.TypeFor[encoding.TextMarshaler]()
	jsonMarshalerType = reflect.TypeFor[json.Marshaler]()

	errNoConversion = errors.New("change the type of the field or of the column, or implement driver.Valuer")
)

// Implements reports whether a pointer to t implements iface.
func Implements(t, iface reflect.Type) bool { return reflect.PointerTo(t).Implements(iface) }

// InheritsPartially reports whether the struct t may have the method of iface from an embedded field,
// although it has further fields that this method does not see.
func InheritsPartially(t, iface reflect.Type) bool {
	if t.Kind() != reflect.Struct || !Implements(t, iface) {
		return false
	}
	var fields int
	var source reflect.Type
	for f := range t.Fields() {
		if f.Type.Size() > 0 && f.Tag.Get("db") != "-" {
			fields++
		}
		if f.Anonymous && (Implements(f.Type, iface) || f.Type.Implements(iface)) {
			source = f.Type
		}
	}
	if source != nil && source.Kind() == reflect.Pointer {
		source = source.Elem()
	}
	return source != nil && (fields > 1 || InheritsPartially(source, iface))
}

func errPartialMethod(t reflect.Type, method string) error {
	return fmt.Errorf("%v embeds a type with the method %s, which would not write its other fields; give the embedded field a name, and give %v its own method or use a json column", t, method, t)
}

// IsBytes reports whether the values of t are written as bytes.
func IsBytes(t reflect.Type) bool {
	return t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8
}

// IsSQLNull reports whether t is sql.Null, sql.NullString or one of their relatives.
func IsSQLNull(t reflect.Type) bool {
	return t.PkgPath() == "database/sql" && strings.HasPrefix(t.Name(), "Null") && t.Kind() == reflect.Struct
}

// NewValueEncoder chooses the conversion from t to a column's type.
func NewValueEncoder(t reflect.Type, to catalog.Type) (ValueEncoder, error) {
	e, err := chooseEncoder(t, to)
	if to.NotNull && hasEmptyValue(t, to) {
		e.Append = nilAsEmpty(e.Append, t)
	}
	// The server truncates the values of these types without an error.
	switch to.OID {
	case pgtype.NameOID:
		e.Append = limited(e.Append, catalog.MaxIdentifierBytes)
	case pgtype.QCharOID:
		e.Append = limited(e.Append, 1)
	}
	return e, err
}

// hasEmptyValue reports whether t is a slice or a map whose empty value can fit the column. Empty bytes are not JSON.
func hasEmptyValue(t reflect.Type, to catalog.Type) bool {
	isDocument := IsBytes(t) && (to.OID == pgtype.JSONOID || to.OID == pgtype.JSONBOID)
	isPlainSlice := t.Kind() == reflect.Slice && !isDocument
	return t.Kind() == reflect.Map || isPlainSlice
}

// nilAsEmpty encodes the empty slice or map where inner takes nil for NULL.
func nilAsEmpty(inner appendFunc, t reflect.Type) appendFunc {
	empty := reflect.New(t)
	if t.Kind() == reflect.Map {
		empty.Elem().Set(reflect.MakeMap(t))
	} else {
		empty.Elem().Set(reflect.MakeSlice(t, 0, 0))
	}
	return func(dst []byte, p erased.Ref) ([]byte, bool, error) {
		out, null, err := inner(dst, p)
		if err == nil && null && p.Reflect(t).Elem().IsNil() {
			return inner(dst, erased.RefOf(empty))
		}
		return out, null, err
	}
}

// limited rejects the results of inner that have more than limit bytes.
func limited(inner appendFunc, limit int) appendFunc {
	return func(dst []byte, p erased.Ref) ([]byte, bool, error) {
		out, null, err := inner(dst, p)
		if size := len(out) - len(dst); err == nil && size > limit {
			err = fmt.Errorf("the text has %d bytes, and the column would truncate it to %d", size, limit)
		}
		return out, null, err
	}
}

func chooseEncoder(t reflect.Type, to catalog.Type) (ValueEncoder, error) {
	switch {
	case t.Kind() == reflect.Pointer:
		return pointerEncoder(t, to)
	case IsSQLNull(t):
		return nullEncoder(t, to)
	case to.OID == pgtype.UUIDOID && t.Kind() == reflect.Array && t.Len() == 16 && t.Elem().Kind() == reflect.Uint8:
		return ValueEncoder{wireUUID, func(dst []byte, p erased.Ref) ([]byte, bool, error) {
			return append(dst, (*[16]byte)(p.Raw(t))[:]...), false, nil
		}}, nil
	case InheritsPartially(t, valuerType):
		return ValueEncoder{}, errPartialMethod(t, "Value")
	case Implements(t, valuerType):
		return valuerEncoder(t, to), nil
	case to.OID == pgtype.JSONOID || to.OID == pgtype.JSONBOID:
		return jsonEncoder(t, to)
	case to.OID == pgtype.ByteaOID && (IsBytes(t) || t.Kind() == reflect.String):
		return ValueEncoder{wireBytea, rawAppender(t)}, nil
	}
	if _, decides := DecimalTextOf(t, to); decides {
		return ValueEncoder{WireText, checkedText(marshalerAppender(t))}, nil
	}
	e, err := scalarEncoder(t, to)
	switch {
	case !errors.Is(err, errNoConversion):
		return e, err
	case InheritsPartially(t, textMarshalerType) && !marshaler.Text(t):
		return ValueEncoder{}, errPartialMethod(t, "MarshalText")
	case Implements(t, textMarshalerType) && to.Element == nil && (t != TimeType || to.Textual):
		return ValueEncoder{WireText, checkedText(timeTextAppender(marshalerAppender(t), to))}, nil
	case t.Kind() == reflect.String, IsBytes(t) && to.Textual:
		// The server parses the text, and rejects it if the column's type has no such value.
		return ValueEncoder{WireText, checkedText(rawAppender(t))}, nil
	case to.Element != nil && (t.Kind() == reflect.Slice || t.Kind() == reflect.Array):
		return arrayEncoder(t, to, 1)
	}
	return e, err
}

func pointerEncoder(t reflect.Type, to catalog.Type) (ValueEncoder, error) {
	if t.Elem().Kind() == reflect.Pointer {
		return ValueEncoder{}, errNoConversion
	}
	inner, err := NewValueEncoder(t.Elem(), to)
	return ValueEncoder{inner.Wire, func(dst []byte, p erased.Ref) ([]byte, bool, error) {
		if p = p.Target(t); p.IsNil() {
			return dst, true, nil
		}
		return inner.Append(dst, p)
	}}, err
}

// nullEncoder encodes sql.NullString and its relatives, which consist of a value and the field
// Valid. Their method Value would allocate.
func nullEncoder(t reflect.Type, to catalog.Type) (ValueEncoder, error) {
	inner, err := NewValueEncoder(t.Field(0).Type, to)
	value, valid := erased.FieldOf(t, 0), erased.FieldOf(t, 1)
	return ValueEncoder{inner.Wire, func(dst []byte, p erased.Ref) ([]byte, bool, error) {
		if !*erased.As[bool](valid.In(p)) {
			return dst, true, nil
		}
		return inner.Append(dst, value.In(p))
	}}, err
}

// rawAppender appends a string or a byte slice unchanged.
func rawAppender(t reflect.Type) appendFunc {
	if t.Kind() == reflect.String {
		return func(dst []byte, p erased.Ref) ([]byte, bool, error) {
			return append(dst, *erased.As[string](p)...), false, nil
		}
	}
	return func(dst []byte, p erased.Ref) ([]byte, bool, error) {
		b := *(*[]byte)(p.Raw(t)) // The elements may have a defined type.
		return append(dst, b...), b == nil, nil
	}
}

func marshalerAppender(t reflect.Type) appendFunc {
	return func(dst []byte, p erased.Ref) ([]byte, bool, error) {
		v := p.Reflect(t)
		if isNil(v.Elem()) {
			return dst, true, nil
		}
		text, err := v.Interface().(encoding.TextMarshaler).MarshalText()
		return append(dst, text...), false, err
	}
}

func isNil(v reflect.Value) bool {
	kind := v.Kind()
	return (kind == reflect.Slice || kind == reflect.Map || kind == reflect.Interface) && v.IsNil()
}

// The errors of a text that the server cannot store.
var (
	ErrInvalidUTF8 = errors.New("the text is not valid UTF-8")
	ErrNUL         = errors.New("the text contains a NUL character, which PostgreSQL cannot store")
)

// checkedText rejects the results of inner that are not valid text for the server.
func checkedText(inner appendFunc) appendFunc {
	return func(dst []byte, p erased.Ref) ([]byte, bool, error) {
		out, null, err := inner(dst, p)
		switch {
		case err != nil:
		case bytes.IndexByte(out[len(dst):], 0) >= 0:
			err = ErrNUL
		case !utf8.Valid(out[len(dst):]):
			err = ErrInvalidUTF8
		}
		return out, null, err
	}
}

// jsonEncoder takes strings and byte slices for JSON text, and marshals all other values.
func jsonEncoder(t reflect.Type, to catalog.Type) (ValueEncoder, error) {
	var text appendFunc
	switch kind := t.Kind(); {
	case kind == reflect.Func || kind == reflect.Chan || kind == reflect.Complex64 || kind == reflect.Complex128:
		return ValueEncoder{}, errNoConversion
	case (kind == reflect.String || IsBytes(t)) && !Implements(t, jsonMarshalerType) && !Implements(t, textMarshalerType):
		text = checkedText(rawAppender(t))
	default:
		dynamic, err := jsonloss.CheckType(t)
		if err != nil {
			return ValueEncoder{}, err
		}
		checker := new(jsonloss.Checker)
		messages := messagejson.OpaqueIn(t)
		text = checkedText(func(dst []byte, p erased.Ref) ([]byte, bool, error) {
			v := p.Reflect(t)
			if isNil(v.Elem()) {
				return dst, true, nil
			}
			if raw, ok := v.Interface().(*json.RawMessage); ok && json.Valid(*raw) {
				return append(dst, *raw...), false, nil // A json column keeps the spaces that Marshal would remove.
			}
			data, err := json.Marshal(v.Interface())
			if err == nil {
				data, err = messages.Complete(data, v.Interface())
			}
			if err == nil && jsonloss.HasReplacement(data) && jsonloss.HasInvalidString(v) {
				err = ErrInvalidUTF8
			}
			if err == nil && dynamic {
				err = checker.Check(v)
			}
			return append(dst, data...), false, err
		})
	}
	if to.OID == pgtype.JSONOID {
		return ValueEncoder{WireText, text}, nil
	}
	return ValueEncoder{wireJSONB, func(dst []byte, p erased.Ref) ([]byte, bool, error) {
		out, null, err := text(append(dst, jsonbVersion), p)
		if null {
			out = dst
		}
		return out, null, err
	}}, nil
}

// valuerEncoder encodes the result of driver.Valuer like a field of the result's type. That type
// can differ between values, so the result is sent as text.
func valuerEncoder(t reflect.Type, to catalog.Type) ValueEncoder {
	to.NotNull = false // Nil bytes from the method Value mean NULL.
	encoders := map[reflect.Type]ValueEncoder{}
	var buffer []byte
	return ValueEncoder{WireText, checkedText(func(dst []byte, p erased.Ref) ([]byte, bool, error) {
		value, err := p.Reflect(t).Interface().(driver.Valuer).Value()
		if err != nil || value == nil {
			return dst, true, err
		}
		if !driver.IsValue(value) {
			return dst, false, fmt.Errorf("its method Value has returned a %T, which is not a driver.Value", value)
		}
		if text, ok := value.([]byte); ok && to.OID != pgtype.ByteaOID {
			return append(dst, text...), text == nil, nil
		}
		v := reflect.New(reflect.TypeOf(value))
		v.Elem().Set(reflect.ValueOf(value))
		e, ok := encoders[v.Type()]
		if !ok {
			if e, err = NewValueEncoder(v.Type().Elem(), to); err != nil {
				return dst, false, fmt.Errorf("its method Value has returned a %T, which does not fit the column", value)
			}
			encoders[v.Type()] = e
		}
		var null bool
		if buffer, null, err = e.Append(buffer[:0], erased.RefOf(v)); err != nil || null {
			return dst, null, err
		}
		return e.Wire.AppendText(dst, buffer), false, nil
	})}
}

// MaxDimensions is the server's limit for arrays.
const MaxDimensions = 6

// arrayEncoder encodes a slice or an array as an array literal. Nested slices are dimensions.
func arrayEncoder(t reflect.Type, to catalog.Type, dimension int) (ValueEncoder, error) {
	element, err := NewValueEncoder(t.Elem(), *to.Element)
	kind := t.Elem().Kind()
	nested := err != nil && (kind == reflect.Slice || kind == reflect.Array) && dimension < MaxDimensions
	if nested {
		element, err = arrayEncoder(t.Elem(), to, dimension+1)
	}
	elem := t.Elem()
	size, isSlice := elem.Size(), t.Kind() == reflect.Slice
	var encoded, text []byte
	return ValueEncoder{WireText, func(dst []byte, p erased.Ref) ([]byte, bool, error) {
		var length int
		first := p.Raw(t)
		if !isSlice {
			length = t.Len()
		} else if header := erased.RawSlice(first); header.RawFirst() == nil {
			return dst, true, nil
		} else {
			length, first = header.Len, header.RawFirst()
		}
		dst = append(dst, '{')
		for i := range length {
			if i > 0 {
				dst = append(dst, ',')
			}
			var null bool
			var err error
			encoded, null, err = element.Append(encoded[:0], erased.FromRaw(elem, unsafe.Add(first, uintptr(i)*size)))
			switch {
			case err != nil:
				return dst, false, fmt.Errorf("element %d: %w", i, err)
			case null:
				dst = append(dst, "NULL"...)
			case nested:
				dst = append(dst, encoded...)
			default:
				text = element.Wire.AppendText(text[:0], encoded)
				dst = appendQuoted(dst, text)
			}
		}
		return append(dst, '}'), false, nil
	}}, err
}

func appendQuoted(dst, text []byte) []byte {
	dst = append(dst, '"')
	for _, c := range text {
		if c == '"' || c == '\\' {
			dst = append(dst, '\\')
		}
		dst = append(dst, c)
	}
	return append(dst, '"')
}
