package file

import (
	"encoding"
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/gotype/marshaler"
)

// cellParser converts the values of a CSV file to the types of fields.
type cellParser struct {
	numbers numberStyle
	times   timeParser
	warn    func(string)
	nulls   []string
}

func newCellParser(c *csvConfig, warn func(string)) *cellParser {
	return &cellParser{c.numbers, timeParser{order: c.order, zone: c.zone, warn: warn}, warn, c.nulls}
}

var errEmpty = errors.New("the value is empty; a field that is a pointer takes it as nil")

// setterOf makes the function that fills a field.
func (c *cellParser) setterOf(v reflect.Value) (func(string) error, error) {
	p := v.Addr()
	if timestamp, ok := timestampIn(v); ok {
		return c.timestampSetter(timestamp), nil
	}
	switch t := p.Interface().(type) {
	case *time.Time:
		return assign(p, c.times.parse), nil
	case encoding.TextUnmarshaler:
		return func(s string) error {
			if !utf8.ValidString(s) {
				return notUTF8(s)
			}
			return t.UnmarshalText([]byte(s))
		}, nil
	}
	switch v.Kind() {
	case reflect.String:
		return assign(p, parseString), nil
	case reflect.Bool:
		return assign(p, parseBool), nil
	case reflect.Int:
		return integer[int](p, c.numbers), nil
	case reflect.Int8:
		return integer[int8](p, c.numbers), nil
	case reflect.Int16:
		return integer[int16](p, c.numbers), nil
	case reflect.Int32:
		return integer[int32](p, c.numbers), nil
	case reflect.Int64:
		return integer[int64](p, c.numbers), nil
	case reflect.Uint:
		return natural[uint](p, c.numbers), nil
	case reflect.Uint8:
		return natural[uint8](p, c.numbers), nil
	case reflect.Uint16:
		return natural[uint16](p, c.numbers), nil
	case reflect.Uint32:
		return natural[uint32](p, c.numbers), nil
	case reflect.Uint64:
		return natural[uint64](p, c.numbers), nil
	case reflect.Float32:
		return float[float32](p, c.numbers), nil
	case reflect.Float64:
		return float[float64](p, c.numbers), nil
	case reflect.Pointer:
		return c.pointed(v)
	}
	return nil, fmt.Errorf("CSV cannot fill a %s; give the type an UnmarshalText method", v.Type())
}

// timestampIn returns the codec.Timestamp that the addressable v is, or from which it inherits UnmarshalText.
func timestampIn(v reflect.Value) (_ *codec.Timestamp, ok bool) {
	if v.Type() == reflect.TypeFor[codec.Timestamp]() {
		return (*codec.Timestamp)(v.Addr().UnsafePointer()), true
	}
	if !marshaler.InheritsUnmarshalText(v.Type()) {
		return nil, false
	}
	for f, field := range v.Fields() {
		if f.Anonymous && unmarshalsText(f.Type) {
			return timestampIn(field)
		}
	}
	return nil, false
}

// timestampSetter reads a codec.Timestamp like a time.Time. Its type confirms UTC as the default, so it does not warn.
func (c *cellParser) timestampSetter(t *codec.Timestamp) func(string) error {
	times := timeParser{order: c.times.order, zone: c.times.zone}
	return func(s string) (err error) {
		if times.zone == nil && t.UnmarshalText([]byte(s)) == nil { // This is the faster parser.
			return nil
		}
		t.Time, err = times.parse(s)
		return err
	}
}

// assign parses into a field of the kind of V.
func assign[V any](field reflect.Value, parse func(string) (V, error)) func(string) error {
	p := field.Convert(reflect.TypeFor[*V]()).Interface().(*V)
	return func(s string) (err error) {
		*p, err = parse(s)
		return err
	}
}

func parseString(s string) (string, error) {
	if !utf8.ValidString(s) {
		return "", notUTF8(s)
	}
	return s, nil
}

func parseBool(s string) (bool, error) {
	b, err := strconv.ParseBool(strings.TrimSpace(s))
	switch {
	case err == nil:
		return b, nil
	case s == "":
		return false, &reworded{errEmpty.Error(), err}
	}
	return false, &reworded{printable.Excerpt(s) + " is not true, false, t, f, 1 or 0", err}
}

// pointed makes a new value for each record, none for an empty field.
func (c *cellParser) pointed(v reflect.Value) (func(string) error, error) {
	if _, err := c.setterOf(reflect.New(v.Type().Elem()).Elem()); err != nil {
		return nil, err
	}
	return func(s string) error {
		if s == "" {
			v.SetZero()
			return nil
		}
		if len(c.nulls) == 0 && (s == "NA" || s == "NULL" || s == `\N`) && holdsString(v.Type()) {
			c.warn(`file source reads the CSV values NA, NULL and \N as text; if they mark missing values, list them in file.NullValues`)
		}
		to := reflect.New(v.Type().Elem())
		set, err := c.setterOf(to.Elem())
		if err != nil {
			return err
		}
		v.Set(to)
		return set(s)
	}, nil
}
