package parquet

import (
	"encoding"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"math/big"
	"reflect"
	"strconv"
	"time"

	goparquet "github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/deprecated"
	meta "github.com/parquet-go/parquet-go/format"
	"github.com/twpayne/go-geom"
	"github.com/twpayne/go-geom/encoding/wkb"

	"github.com/weirstream/weir/connector/internal/unixtime"
	"github.com/weirstream/weir/internal/base/printable"
)

// converter stores a value of a leaf in dst. It must not keep v.
type converter func(dst reflect.Value, v []byte) error

// getter interprets a value of a leaf.
type getter[V any] func(v []byte) (V, error)

// via returns the converter that gets a value and then sets it, or nil if get is nil.
func via[V any](get getter[V], set func(reflect.Value, V) error) converter {
	if get == nil {
		return nil
	}
	return func(dst reflect.Value, v []byte) error {
		value, err := get(v)
		if err != nil {
			return err
		}
		return set(dst, value)
	}
}

// assign sets a destination that is exactly of type V.
func assign[V any](dst reflect.Value, v V) error {
	*dst.Addr().Interface().(*V) = v
	return nil
}

var (
	timeType     = reflect.TypeFor[time.Time]()
	durationType = reflect.TypeFor[time.Duration]()
)

func (n *node) isText() bool {
	return n.kind == kindString || n.kind == kindJSON || n.kind == kindBinary
}

func isBytes(t reflect.Type) bool {
	return (t.Kind() == reflect.Slice || t.Kind() == reflect.Array) && t.Elem().Kind() == reflect.Uint8
}

// newConverter returns how values of n become values of t, or nil if they cannot.
func newConverter(n *node, t reflect.Type, tag tag) (converter, error) {
	verbatim := t.Kind() == reflect.String || t.Kind() == reflect.Slice && isBytes(t)
	switch {
	case n.kind == kindString && isUUID(t, tag) && !reflect.PointerTo(t).Implements(reflect.TypeFor[encoding.TextUnmarshaler]()):
		return parseUUID, nil
	case n.kind == kindNull:
		return func(reflect.Value, []byte) error { return nil }, nil
	case !verbatim && (n.kind == kindJSON || n.isText() && tag.has("json")):
		return fromJSON, nil
	case isAny(t):
		return toAny(n)
	case t == timeType:
		get, err := instantOf(n, tag)
		return via(get, assign), err
	case t == durationType && n.kind != kindTimestamp && n.kind != kindDate:
		return toDuration(n, tag)
	case t == durationType:
		return nil, nil
	}
	if unixtime.Unit(t) != 0 && n.mayBeTime() {
		return toUnixTime(n, t, tag)
	}
	if convert := toLibraryType(n, t); convert != nil {
		return convert, nil
	}
	convert, err := toBasicType(n, t, tag)
	if !reflect.PointerTo(t).Implements(reflect.TypeFor[encoding.TextUnmarshaler]()) {
		return convert, err
	}
	// Bytes with a text form, such as a UUID or an IP address, do not take the bytes of that form.
	if convert == nil && !verbatim || isBytes(t) && n.kind == kindString {
		return via(textOf(n, tag), unmarshalText), nil
	}
	return convert, err
}

func toBasicType(n *node, t reflect.Type, tag tag) (converter, error) {
	switch zero := reflect.Zero(t); {
	case t.Kind() == reflect.Bool:
		return via(boolOf(n), func(dst reflect.Value, b bool) error { dst.SetBool(b); return nil }), nil
	case zero.CanInt() || zero.CanUint():
		get, err := integerOf(n, tag)
		return via(get, setInteger), err
	case zero.CanFloat():
		return toFloat(n, t), nil
	case t.Kind() == reflect.String:
		get := textOf(n, tag)
		if n.kind == kindTimestamp && !tag.has("timestamp") { // the text that programs have always received
			get = integerText
		}
		return via(get, func(dst reflect.Value, s string) error { dst.SetString(s); return nil }), nil
	case isBytes(t) && n.kind == kindDecimal:
		return toDecimalBytes(n, t, tag)
	case isBytes(t) && (n.physical == meta.ByteArray || n.physical == meta.FixedLenByteArray || n.kind == kindInt96):
		return setBytes, nil
	}
	return nil, nil
}

// toLibraryType converts to the types that parquet-go has for some columns.
func toLibraryType(n *node, t reflect.Type) converter {
	words := func(v []byte) [3]uint32 {
		return [3]uint32{binary.LittleEndian.Uint32(v), binary.LittleEndian.Uint32(v[4:]), binary.LittleEndian.Uint32(v[8:])}
	}
	switch {
	case t == reflect.TypeFor[deprecated.Int96]() && n.kind == kindInt96:
		return func(dst reflect.Value, v []byte) error { return assign(dst, deprecated.Int96(words(v))) }
	case t == reflect.TypeFor[goparquet.Interval]() && n.kind == kindInterval:
		return func(dst reflect.Value, v []byte) error {
			w := words(v)
			return assign(dst, goparquet.Interval{Months: w[0], Days: w[1], Milliseconds: w[2]})
		}
	case t == reflect.TypeFor[geom.T]() && n.kind == kindBinary:
		return via(func(v []byte) (geom.T, error) { return wkb.Unmarshal(v) }, assign)
	}
	return nil
}

// toAny converts to the Go type that is closest to how the column is stored.
func toAny(n *node) (converter, error) {
	var sample any
	switch {
	case n.kind == kindDecimal && !n.storedAsInteger():
		return via(bigFloatOf(n), func(dst reflect.Value, f *big.Float) error { return assign[any](dst, f) }), nil
	case n.kind == kindDecimal && n.width == 4 && n.precision <= 6, n.kind == kindFloat && n.width <= 4:
		sample = float32(0)
	case n.kind == kindDecimal, n.kind == kindFloat:
		sample = float64(0)
	case n.kind == kindBool:
		sample = false
	case n.kind == kindInt96:
		sample = time.Time{}
	case n.kind == kindUint && n.width == 8:
		return func(dst reflect.Value, v []byte) error {
			if i := signed(v); i >= 0 { // the type that programs have always received
				return assign[any](dst, i)
			}
			return assign[any](dst, unsigned(v))
		}, nil
	case n.kind == kindUint:
		sample = uint32(0)
	case n.physical == meta.Int32:
		sample = int32(0)
	case n.physical == meta.Int64:
		sample = int64(0)
	case n.isText():
		sample = ""
	default:
		sample = []byte(nil)
	}
	value := reflect.New(reflect.TypeOf(sample)).Elem()
	convert, err := newConverter(n, value.Type(), tag{})
	return func(dst reflect.Value, v []byte) error {
		err := convert(value, v)
		dst.Set(value)
		return err
	}, err
}

// toSingleton reads a plain column as a list of one element, or returns nil.
func toSingleton(n *node, t reflect.Type, tag tag) converter {
	if convert, err := newConverter(n, t.Elem(), tag.element()); convert != nil && err == nil {
		return func(dst reflect.Value, v []byte) error {
			dst.Set(reflect.MakeSlice(t, 1, 1))
			return convert(dst.Index(0), v)
		}
	}
	return nil
}

func unmarshalText(dst reflect.Value, s string) error {
	if err := dst.Addr().Interface().(encoding.TextUnmarshaler).UnmarshalText([]byte(s)); err != nil {
		return unfit([]byte(s), dst.Type(), err)
	}
	return nil
}

// unfit reports the error of a foreign parser, which may quote the whole value.
func unfit(v []byte, t reflect.Type, cause error) error {
	return fmt.Errorf("%s cannot be read into %s: %s", printable.Excerpt(v), t, printable.Line(printable.Cause(cause).Error()))
}

func setBytes(dst reflect.Value, v []byte) error {
	if dst.Kind() == reflect.Slice {
		dst.SetBytes(append(make([]byte, 0, len(v)), v...))
		return nil
	}
	if len(v) != dst.Len() {
		return fmt.Errorf("a value of %d bytes does not fit %s; make the field a []byte", len(v), dst.Type())
	}
	copy(dst.Bytes(), v)
	return nil
}

func boolOf(n *node) getter[bool] {
	switch {
	case n.kind == kindBool:
		return func(v []byte) (bool, error) { return v[0] != 0, nil }
	case n.isText():
		return func(v []byte) (bool, error) {
			b, err := strconv.ParseBool(string(v))
			if err != nil {
				return false, fmt.Errorf("%s is not a boolean; make the field a string", printable.Excerpt(v))
			}
			return b, nil
		}
	case n.kind == kindInt || n.kind == kindUint || n.kind == kindFloat:
		get := floatOf(n)
		return func(v []byte) (bool, error) {
			if f, err := get(v); err == nil && (f == 0 || f == 1) {
				return f == 1, nil
			}
			return false, errors.New("a number other than 0 and 1 is not a boolean; make the field a number")
		}
	}
	return nil
}

func integerText(v []byte) (string, error) { return strconv.FormatInt(signed(v), 10), nil }

func textOf(n *node, tag tag) getter[string] {
	switch {
	case n.isText() || n.physical == meta.FixedLenByteArray && tag.has("bytes"):
		return func(v []byte) (string, error) { return string(v), nil }
	case n.kind == kindUUID || n.kind == kindFixed && n.width == 16 && tag.has("uuid"):
		return func(v []byte) (string, error) {
			h := hex.EncodeToString(v)
			return h[:8] + "-" + h[8:12] + "-" + h[12:16] + "-" + h[16:20] + "-" + h[20:], nil
		}
	}
	switch n.kind {
	case kindFixed:
		return func(v []byte) (string, error) { return hex.EncodeToString(v), nil }
	case kindBool:
		return func(v []byte) (string, error) { return strconv.FormatBool(v[0] != 0), nil }
	case kindInt, kindDuration:
		return integerText
	case kindUint:
		return func(v []byte) (string, error) { return strconv.FormatUint(unsigned(v), 10), nil }
	case kindFloat:
		return func(v []byte) (string, error) { return strconv.FormatFloat(float(v), 'g', -1, max(32, 8*len(v))), nil }
	case kindDecimal:
		return decimalText(n)
	case kindDate, kindTime, kindTimestamp, kindInt96:
		return timeText(n)
	}
	return nil
}
