package parquet

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/weirstream/weir/connector/internal/columns"
	"github.com/weirstream/weir/connector/internal/unixtime"
	"github.com/weirstream/weir/internal/base/printable"
)

// valueCheck returns an error for a value that the library would write wrongly. It is nil for types
// whose values are all safe. The value must be addressable.
type valueCheck func(reflect.Value) error

// rowCheckOf returns the check of a record type, or an error if the library would write the type
// wrongly.
func rowCheckOf(t reflect.Type, portable bool) (valueCheck, error) {
	if t.Kind() == reflect.Pointer && t.Elem().Kind() == reflect.Struct {
		check, err := writtenField{portable: portable}.structCheck(t.Elem())
		return func(v reflect.Value) error {
			if v.IsNil() {
				return errors.New("it is a nil pointer; filter such records")
			}
			if check == nil {
				return nil
			}
			return check(v.Elem())
		}, err
	}
	if t.Kind() != reflect.Struct {
		return nil, fmt.Errorf("the records of a Parquet sink must be structs, but the record type is %s", t)
	}
	return writtenField{portable: portable}.structCheck(t)
}

// writtenField describes the position of a value in the record type.
type writtenField struct {
	tag tag
	// outer holds the enclosing structs.
	outer []reflect.Type
	// nullable is true below a pointer or a slice.
	nullable bool
	// portable is true for PortableSinkFormat.
	portable bool
}

func (w writtenField) structCheck(t reflect.Type) (valueCheck, error) {
	if slices.Contains(w.outer, t) {
		return nil, fmt.Errorf("the recursive type %s cannot be written as Parquet", t)
	}
	fields, err := writtenFields(t)
	if err != nil {
		return nil, err
	}
	var checks []valueCheck
	names := map[string]bool{}
	for _, f := range fields {
		name := columnName(f)
		if names[name] {
			return nil, fmt.Errorf("field %s.%s would be a second Parquet column %q; give it another name with a parquet tag", t, f.Name, name)
		}
		names[name] = true
		check, err := writtenField{tag{f.Options, f.Tag}, append(slices.Clip(w.outer), t), w.nullable, w.portable}.fieldCheck(f.Type)
		if err != nil {
			return nil, fmt.Errorf("field %s.%s: %w", t, f.Name, err)
		}
		if check != nil {
			checks = append(checks, func(v reflect.Value) error {
				if err := check(v.FieldByIndex(f.Index)); err != nil {
					return fmt.Errorf("column %s: %w", name, err)
				}
				return nil
			})
		}
	}
	if len(names) == 0 {
		return nil, errNoExportedField(t)
	}
	if len(checks) == 0 {
		return nil, nil
	}
	return func(v reflect.Value) error {
		for _, check := range checks {
			if err := check(v); err != nil {
				return err
			}
		}
		return nil
	}, nil
}

// writtenFields returns the fields that the sink writes. Unlike Go, the library also takes the
// fields of embedded structs that are shadowed or ambiguous.
func writtenFields(t reflect.Type) (fields []columns.Member, _ error) {
	walk := columns.Walk{Tag: "parquet", Naming: columns.AnyTag, IsValue: isOpaque, Excludes: func(m columns.Member) bool { return isExcluded(m) || m.HiddenFromJSON() }}
	for _, f := range walk.All(t) {
		target := f.Type
		if target.Kind() == reflect.Pointer {
			target = target.Elem()
		}
		switch {
		case isExcluded(f), !f.Anonymous && !f.IsExported():
		case f.Excluded:
			return nil, fmt.Errorf("field %s.%s is excluded from JSON but would be written as Parquet; exclude it with the tag parquet:\"-\", or name its column with a parquet tag", t, f.Path)
		case !f.Anonymous, f.IsExported() && (isTime(target) || target.Kind() != reflect.Struct):
			fields = append(fields, f)
		case !f.Tagged && isOpaque(f.Type):
			return nil, errNoExportedField(f.Type)
		default:
			return nil, fmt.Errorf("the embedded field %s.%s cannot be written as Parquet; give the field a name", t, f.Path)
		}
	}
	return fields, nil
}

// isOpaque reports whether t is a struct that holds data, but has no exported field.
func isOpaque(t reflect.Type) bool {
	return t.Kind() == reflect.Struct && t.Size() > 0 && !slices.ContainsFunc(reflect.VisibleFields(t), reflect.StructField.IsExported)
}

func errNoExportedField(t reflect.Type) error {
	return fmt.Errorf("%s has no exported field to write as Parquet; convert the value, or exclude it with the tag parquet:\"-\"", t)
}

func (w writtenField) fieldCheck(t reflect.Type) (valueCheck, error) {
	if err := w.checkOptions(t); err != nil {
		return nil, err
	}
	switch {
	case t.Kind() == reflect.Map:
		return mapCheck(t)
	case t.Kind() != reflect.Pointer && (t.Kind() != reflect.Slice || t.Elem().Kind() == reflect.Uint8):
		return w.elementCheck(t)
	}
	w.nullable = true
	check, err := w.elementCheck(t.Elem())
	if check == nil {
		return nil, err
	}
	if t.Kind() == reflect.Pointer {
		return func(v reflect.Value) error {
			if v.IsNil() {
				return nil
			}
			return check(v.Elem())
		}, nil
	}
	return func(v reflect.Value) error {
		for i := range v.Len() {
			if err := check(v.Index(i)); err != nil {
				return err
			}
		}
		return nil
	}, nil
}

// checkOptions refuses the tag options with which the library converts values without a check.
func (w writtenField) checkOptions(t reflect.Type) error {
	for _, key := range []string{"parquet-element", "parquet-key", "parquet-value"} {
		if _, ok := w.tag.all.Lookup(key); ok {
			return fmt.Errorf("the Parquet sink does not support the tag %s; remove it", key)
		}
	}
	if unit, _ := w.tag.unit("timestamp", 0); w.portable && unit == time.Nanosecond {
		return errors.New("the tag option timestamp(nanosecond) is not portable, because Spark refuses it; use timestamp(microsecond), or parquet.SinkFormat")
	}
	elem := t
	if t.Kind() == reflect.Pointer {
		elem = t.Elem()
	}
	isTime := elem == timeType || elem == timestampType
	isList := t.Kind() == reflect.Slice && t.Elem().Kind() != reflect.Uint8
	for option := range strings.SplitSeq(w.tag.options, ",") {
		var supported bool
		switch name, _, _ := strings.Cut(option, "("); name {
		case "", "enum", "id", "plain", "delta", "split":
			supported = true
		case "list":
			// The library writes a slice of bytes as an empty list.
			supported = isList
		case "dict":
			// Other readers do not support a dictionary of booleans.
			supported = elem.Kind() != reflect.Bool && (!isList || t.Elem().Kind() != reflect.Bool)
		case "optional":
			// The library computes wrong definition levels for an optional time in a nullable struct. It
			// never writes null for another struct, or for a slice that is not a list.
			supported = (t.Kind() != reflect.Struct || isTime && !w.nullable) && (!isList || w.tag.has("list"))
		case "timestamp":
			supported = isTime || t.Kind() == reflect.Int64 || unixtime.Unit(elem) != 0
		case "date":
			supported = t.Kind() == reflect.Int32
		case "decimal":
			supported = elem.Kind() == reflect.Int32 || elem.Kind() == reflect.Int64
		case "uuid":
			supported = t.Kind() == reflect.Array
		}
		if !supported {
			return fmt.Errorf("the Parquet sink does not support the tag option %q for this field of type %s; docs/reference/file-formats.md lists the options", option, t)
		}
	}
	return nil
}

// elementCheck returns the check of a type that is not a pointer, a list or a map.
func (w writtenField) elementCheck(t reflect.Type) (valueCheck, error) {
	switch kind := t.Kind(); {
	case t == reflect.TypeFor[time.Time]():
		return w.timeCheck()
	case t == timestampType:
		check, err := w.timeCheck()
		return func(v reflect.Value) error { return check(v.Field(0)) }, err
	case t == reflect.TypeFor[json.RawMessage](), t == reflect.TypeFor[json.Number]():
	case kind == reflect.Struct:
		return w.structCheck(t)
	case kind == reflect.String:
		return checkString, nil
	case w.tag.has("decimal"):
		return w.decimalCheck(t)
	case kind == reflect.Array && t.Len() == 0:
	case isBoolOrNumber(t), (kind == reflect.Slice || kind == reflect.Array) && t.Elem().Kind() == reflect.Uint8:
		return nil, nil
	}
	return nil, errUnwritable(t)
}

func errUnwritable(t reflect.Type) error {
	return fmt.Errorf("the Parquet sink cannot write a %s here; convert the value, or exclude the field with the tag parquet:\"-\"", t)
}

func isBoolOrNumber(t reflect.Type) bool {
	return t.Kind() >= reflect.Bool && t.Kind() <= reflect.Float64 && t.Kind() != reflect.Uintptr
}

func checkString(v reflect.Value) error {
	if v.Kind() == reflect.String && !utf8.ValidString(v.String()) {
		return errors.New("the text is not valid UTF-8; repair it, for example with strings.ToValidUTF8, or store it as []byte")
	}
	return nil
}

func mapCheck(t reflect.Type) (valueCheck, error) {
	key, elem := t.Key(), t.Elem()
	if key.Kind() != reflect.String && (key.Kind() < reflect.Int || key.Kind() > reflect.Uint64) || elem.Kind() != reflect.String && !isBoolOrNumber(elem) {
		return nil, errUnwritable(t)
	}
	if key.Kind() != reflect.String && elem.Kind() != reflect.String {
		return nil, nil
	}
	return func(v reflect.Value) error {
		for key, value := range v.Seq2() {
			if err := errors.Join(checkString(key), checkString(value)); err != nil {
				return err
			}
		}
		return nil
	}, nil
}

func (w writtenField) timeCheck() (valueCheck, error) {
	unit, err := w.tag.unit("timestamp", time.Millisecond)
	if err != nil {
		return nil, err
	}
	// All coarser units can represent the range of microseconds.
	first, last := time.UnixMicro(math.MinInt64), time.UnixMicro(math.MaxInt64)
	if unit <= time.Nanosecond && !w.portable {
		first, last = time.Unix(0, math.MinInt64), time.Unix(0, math.MaxInt64)
	}
	zeroIsNull := w.tag.has("optional") && !w.nullable
	return func(v reflect.Value) error {
		if t := v.Addr().Interface().(*time.Time); (t.Before(first) || t.After(last)) && (!zeroIsNull || !t.IsZero()) {
			return fmt.Errorf("the time %s is outside the column's range, the years %d to %d; use the tag option timestamp(microsecond), or a nil pointer for a missing time",
				t.UTC().Format(time.RFC3339), first.UTC().Year(), last.UTC().Year())
		}
		return nil
	}, nil
}

func (w writtenField) decimalCheck(t reflect.Type) (valueCheck, error) {
	_, arguments, _ := strings.Cut(w.tag.options, "decimal(")
	arguments, _, _ = strings.Cut(arguments, ")")
	scaleText, precisionText, _ := strings.Cut(arguments, ":")
	scale, scaleErr := strconv.Atoi(scaleText)
	precision, err := strconv.Atoi(precisionText)
	maxPrecision := 18
	if t.Kind() == reflect.Int32 {
		maxPrecision = 9
	}
	if scaleErr != nil || err != nil || precision < 1 || precision > maxPrecision || scale < 0 || scale > precision {
		return nil, fmt.Errorf("the tag option decimal(%s) is invalid for a %s; use decimal(scale:precision) with a precision from 1 to %d and a scale from 0 to the precision", arguments, t, maxPrecision)
	}
	limit := int64(math.Pow10(precision))
	return func(v reflect.Value) error {
		if n := v.Int(); n <= -limit || n >= limit {
			return fmt.Errorf("the unscaled decimal %s has more than %d digits; raise the precision in the tag option decimal(scale:precision)", printable.Quoted(n), precision)
		}
		return nil
	}, nil
}
