package file

import (
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"strings"

	"github.com/weirstream/weir/internal/base/printable"
)

// numberStyle is how a CSV file writes numbers.
type numberStyle struct {
	decimalComma bool
	thousands    string
}

func (n numberStyle) point() string {
	if n.decimalComma {
		return ","
	}
	return "."
}

func integer[V int | int8 | int16 | int32 | int64](field reflect.Value, style numberStyle) func(string) error {
	bits := reflect.TypeFor[V]().Bits()
	return number(field, style, true, func(s string) (V, error) {
		n, err := strconv.ParseInt(s, 10, bits)
		return V(n), err
	})
}

func natural[V uint | uint8 | uint16 | uint32 | uint64](field reflect.Value, style numberStyle) func(string) error {
	bits := reflect.TypeFor[V]().Bits()
	return number(field, style, true, func(s string) (V, error) {
		n, err := strconv.ParseUint(s, 10, bits)
		return V(n), err
	})
}

func float[V float32 | float64](field reflect.Value, style numberStyle) func(string) error {
	bits := reflect.TypeFor[V]().Bits()
	return number(field, style, false, func(s string) (V, error) {
		f, err := strconv.ParseFloat(s, bits)
		return V(f), err
	})
}

// number makes the setter of a numeric field. parse reads numbers as Go writes them.
func number[V any](field reflect.Value, style numberStyle, whole bool, parse func(string) (V, error)) func(string) error {
	p := field.Convert(reflect.TypeFor[*V]()).Interface().(*V)
	plain := style == numberStyle{}
	return func(s string) (err error) {
		if plain {
			if *p, err = parse(s); err == nil {
				return nil
			}
		}
		err = strconv.ErrSyntax
		if normal, ok := style.normalize(s, whole); ok {
			if *p, err = parse(normal); err == nil {
				return nil
			}
		}
		return &reworded{style.explain(s, reflect.TypeFor[V](), err), err}
	}
}

// normalize rewrites a number as Go writes it. For a whole number it drops a fraction of
// zeros, which pandas writes in columns with missing values.
func (n numberStyle) normalize(s string, whole bool) (string, bool) {
	s = strings.Replace(strings.TrimSpace(s), "\u2212", "-", 1) // the typographic minus
	digits, fraction, hasPoint := strings.Cut(s, n.point())
	if n.thousands != "" && strings.Contains(digits, n.thousands) {
		if !isGrouped(strings.TrimLeft(digits, "+-"), n.thousands) {
			return "", false
		}
		digits = strings.ReplaceAll(digits, n.thousands, "")
	}
	switch {
	case strings.Contains(digits, "."):
		return "", false
	case !hasPoint:
		return digits, true
	case whole:
		// Without an option, 1.000 may be a thousand.
		ambiguous := len(fraction) == 3 && n == numberStyle{}
		return digits, !ambiguous && fraction != "" && strings.Trim(fraction, "0") == ""
	}
	return digits + "." + fraction, true
}

// isGrouped reports whether sep divides digits into thousands.
func isGrouped(digits, sep string) bool {
	first, rest, _ := strings.Cut(digits, sep)
	for group := range strings.SplitSeq(rest, sep) {
		if len(group) != 3 {
			return false
		}
	}
	return len(first) >= 1 && len(first) <= 3 && first[0] != '0'
}

// explain reports why s is not a number of type t.
func (n numberStyle) explain(s string, t reflect.Type, err error) string {
	s = strings.TrimSpace(s)
	problem := fmt.Sprintf("%s is not a valid %s", printable.Excerpt(s), t)
	switch {
	case s == "":
		return errEmpty.Error()
	case errors.Is(err, strconv.ErrRange):
		return fmt.Sprintf("%s is out of range for %s", printable.Excerpt(s), t)
	case strings.Trim(s, "0123456789+-eE.,' \u00a0\u202f") != "", !strings.ContainsAny(s, "0123456789"):
		return problem
	case n.decimalComma && strings.Contains(s, "."):
		return problem + " with file.DecimalComma; file.Thousands('.') accepts points between thousands"
	case !n.decimalComma && strings.Contains(s, ","):
		return problem + "; file.DecimalComma reads a decimal comma, and file.Thousands a separator of thousands"
	case strings.ContainsAny(s, ".,' \u00a0\u202f"):
		return problem + "; a fraction needs a float field, and a separator of thousands needs file.Thousands"
	}
	return problem
}
