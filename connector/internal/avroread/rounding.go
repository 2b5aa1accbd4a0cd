package avroread

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math"
	"math/big"
	"math/bits"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/avro"

	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/health"
)

// roundingCheck reports the parts of a value that the Avro library has changed while encoding it. The
// library rounds numbers for float and double, and cuts times to the unit of their column. It refuses
// all other values that do not fit, such as decimals and integers.
//
// Rounding is often intended, so it only causes a warning, once for each column.
type roundingCheck func(ctx context.Context, v reflect.Value) error

// newRoundingCheck returns the check for values of t, or nil if n rounds none of them.
func newRoundingCheck(n *node, t reflect.Type, column string) roundingCheck {
	return roundingChecks{}.of(n, t, column)
}

// run is a call that allows a nil check.
func (check roundingCheck) run(ctx context.Context, v reflect.Value) error {
	if check == nil || !v.IsValid() {
		return nil
	}
	return check(ctx, v)
}

// roundingChecks holds the check of each part of a schema that has been reached.
type roundingChecks map[writtenType]roundingCheck

func (r roundingChecks) of(n *node, t reflect.Type, column string) roundingCheck {
	key := writtenType{n.id, t}
	check, seen := r[key]
	if !seen {
		// A recursive type reaches this entry before its check exists.
		r[key] = func(ctx context.Context, v reflect.Value) error { return check.run(ctx, v) }
		check = r.build(n, t, column)
		r[key] = check
	}
	return check
}

func (r roundingChecks) build(n *node, t reflect.Type, column string) roundingCheck {
	switch kind := t.Kind(); {
	case kind == reflect.Pointer:
		if check := r.of(n, t.Elem(), column); check != nil {
			return func(ctx context.Context, v reflect.Value) error { return check.run(ctx, v.Elem()) }
		}
	case kind == reflect.Interface:
		return dynamicCheck(n, column)
	case n.kind == "union":
		return r.union(n, t, column)
	case n.kind == "record":
		return r.record(n, t)
	case n.kind == "array" && isList(t), n.kind == "map" && kind == reflect.Map:
		return elementsCheck(r.of(n.children[0], t.Elem(), column))
	case n.kind == "float", n.kind == "double":
		return numberCheck(n, t, column)
	case units[n.logical].kind == n.kind:
		return timeCheck(n, t, column)
	}
	return nil
}

func isList(t reflect.Type) bool { return t.Kind() == reflect.Slice || t.Kind() == reflect.Array }

// dynamicCheck builds a check for each type that an interface turns out to hold.
func dynamicCheck(n *node, column string) roundingCheck {
	var checks sync.Map
	return func(ctx context.Context, v reflect.Value) error {
		if v = v.Elem(); !v.IsValid() {
			return nil
		}
		check, ok := checks.Load(v.Type())
		if !ok {
			check, _ = checks.LoadOrStore(v.Type(), newRoundingCheck(n, v.Type(), column))
		}
		return check.(roundingCheck).run(ctx, v)
	}
}

func elementsCheck(element roundingCheck) roundingCheck {
	if element == nil {
		return nil
	}
	return func(ctx context.Context, v reflect.Value) (err error) {
		if v.Kind() == reflect.Map {
			for entry := v.MapRange(); err == nil && entry.Next(); {
				err = element(ctx, entry.Value())
			}
			return err
		}
		for i := 0; err == nil && i < v.Len(); i++ {
			err = element(ctx, v.Index(i))
		}
		return err
	}
}

// part is a column of a record or a branch of a union that needs a check.
type part struct {
	// in returns the zero Value if the part is absent.
	in    func(whole reflect.Value) reflect.Value
	check roundingCheck
}

func partsCheck(parts []part) roundingCheck {
	if parts = slices.DeleteFunc(parts, func(p part) bool { return p.check == nil }); len(parts) == 0 {
		return nil
	}
	return func(ctx context.Context, v reflect.Value) error {
		for _, p := range parts {
			if err := p.check.run(ctx, p.in(v)); err != nil {
				return err
			}
		}
		return nil
	}
}

func hasTextKeys(t reflect.Type) bool {
	return t.Kind() == reflect.Map && t.Key().Kind() == reflect.String
}

func entryOf(t reflect.Type, name string) func(reflect.Value) reflect.Value {
	key := reflect.ValueOf(name).Convert(t.Key())
	return func(m reflect.Value) reflect.Value { return m.MapIndex(key) }
}

func (r roundingChecks) record(n *node, t reflect.Type) roundingCheck {
	var parts []part
	var fields []field
	if t.Kind() == reflect.Struct {
		fields = fieldsOf(t)
	}
	for i, name := range n.columns {
		column := n.name + "." + name
		switch at := slices.IndexFunc(fields, func(f field) bool { return f.Name == name }); {
		case at >= 0:
			index := fields[at].index
			parts = append(parts, part{func(v reflect.Value) reflect.Value {
				field, _ := v.FieldByIndexErr(index) // A field behind a nil pointer is absent.
				return field
			}, r.of(n.children[i], fields[at].typ, column)})
		case hasTextKeys(t):
			parts = append(parts, part{entryOf(t, name), r.of(n.children[i], t.Elem(), column)})
		case t == reflect.TypeFor[avro.ArrayRecord]():
			parts = append(parts, part{func(v reflect.Value) reflect.Value { return v.Index(i) }, r.of(n.children[i], anyType, column)})
		}
	}
	return partsCheck(parts)
}

// union follows the library's choice of a branch: the branch that a map with one entry names, else the
// branch of the lowest rank that takes the value.
func (r roundingChecks) union(n *node, t reflect.Type, column string) roundingCheck {
	branches := slices.DeleteFunc(slices.Clone(n.children), func(b *node) bool { return b.kind == "null" })
	var tagged []part
	for _, b := range branches {
		if hasTextKeys(t) && isTaggable(t) {
			for _, name := range []string{cmp.Or(b.name, b.kind), b.kind + "." + b.logical} {
				tagged = append(tagged, part{entryOf(t, name), r.of(b, t.Elem(), column)})
			}
		}
	}
	slices.SortStableFunc(branches, func(a, b *node) int { return cmp.Compare(rank(a, t), rank(b, t)) })
	branches = slices.DeleteFunc(branches, func(b *node) bool { return !mayTake(b, t) })
	checks := make([]roundingCheck, len(branches))
	for i, b := range branches {
		checks[i] = r.of(b, t, column)
	}
	byTag := partsCheck(slices.Clone(tagged))
	if byTag == nil && !slices.ContainsFunc(checks, func(c roundingCheck) bool { return c != nil }) {
		return nil
	}
	return func(ctx context.Context, v reflect.Value) error {
		if len(tagged) > 0 && v.Len() == 1 && slices.ContainsFunc(tagged, func(p part) bool { return p.in(v).IsValid() }) {
			return byTag.run(ctx, v)
		}
		for i, b := range branches {
			if takesNumber(b, v) && takesKeys(b, v) {
				return checks[i].run(ctx, v)
			}
		}
		return nil
	}
}

var jsonNumberType = reflect.TypeFor[json.Number]()

// rank returns the step in which the library tries a branch for a value of t, as its AppendEncode documents it.
func rank(b *node, t reflect.Type) int {
	steps := []bool{
		t == timeType && strings.Contains(b.logical, "timestamp") || t == durationType && b.logical == "time-micros",
		t == timeType && b.logical == "date" || t == durationType && b.logical == "time-millis",
		b.kind == "string" && writesText(t),
		b.kind == naturalKind(t) && b.logical == "",
		b.kind == naturalKind(t),
		true,
	}
	return slices.Index(steps, true)
}

// naturalKind returns the Avro type of t, or "".
func naturalKind(t reflect.Type) string {
	switch kind := t.Kind(); {
	case kind == reflect.Float32:
		return "float"
	case kind == reflect.Float64:
		return "double"
	case isInteger(t) && (t.Size() < 4 || kind == reflect.Int32):
		return "int"
	case isInteger(t):
		return "long"
	case kind == reflect.String && t != jsonNumberType:
		return "string"
	}
	return ""
}

// mayTake reports whether a branch takes some values of t.
func mayTake(b *node, t reflect.Type) bool {
	isNumber, isString := isInteger(t) || isFloat(t) || t == jsonNumberType, naturalKind(t) == "string"
	switch b.kind {
	case "int", "long":
		return isNumber || units[b.logical].kind == b.kind && (t == timeType || isString)
	case "float", "double":
		return isNumber
	case "string":
		return isString || writesText(t)
	case "bytes", "fixed":
		return b.logical == "decimal" && (isFloat(t) || t == jsonNumberType)
	case "array":
		return isList(t)
	case "map":
		return t.Kind() == reflect.Map
	case "record":
		if t.Kind() != reflect.Struct {
			return hasTextKeys(t) || t == reflect.TypeFor[avro.ArrayRecord]()
		}
		fields := fieldsOf(t)
		return !slices.ContainsFunc(b.columns, func(name string) bool {
			return !slices.ContainsFunc(fields, func(f field) bool { return f.Name == name })
		})
	}
	return false
}

// takesKeys is false if v is a map that lacks a column which a record requires.
func takesKeys(b *node, v reflect.Value) bool {
	return !hasTextKeys(v.Type()) || !slices.ContainsFunc(b.required, func(name string) bool {
		_, ok := entry(v, name)
		return !ok
	})
}

// takesNumber is false if v is a number that an int, long or decimal branch refuses.
func takesNumber(b *node, v reflect.Value) bool {
	var f float64
	switch {
	case b.kind == "float", b.kind == "double", v.Type() == durationType && b.logical != "":
		return true
	case v.CanInt():
		return b.kind != "int" || v.Int() == int64(int32(v.Int()))
	case v.CanUint():
		return v.Uint() <= math.MaxInt32 || b.kind != "int" && v.Uint() <= math.MaxInt64
	case v.CanFloat():
		f = v.Float()
	case v.Type() == jsonNumberType:
		f, _ = strconv.ParseFloat(v.String(), 64)
	default:
		return true
	}
	if b.logical == "decimal" {
		scale := math.Pow10(b.scale)
		return math.Round(f*scale)/scale == f
	}
	return f == math.Trunc(f) && (math.Abs(f) <= math.MaxInt32 || b.kind == "long" && math.Abs(f) < math.MaxInt64)
}

// warner logs the first value that a column has changed.
type warner struct {
	column, kind, remedy string
	warned               atomic.Bool
}

func (w *warner) warn(ctx context.Context, value any) {
	if !w.warned.Swap(true) {
		health.Logger(ctx).Warn("the Avro schema is less precise than the values that are written, so they are rounded; "+w.remedy,
			"column", w.column, "type", w.kind, "first", health.Value(ctx, printable.Value(value)))
	}
}

func numberCheck(n *node, t reflect.Type, column string) roundingCheck {
	size, digits := 64, 53
	if n.kind == "float" {
		size, digits = 32, 24
	}
	if isFloat(t) && t.Bits() <= size || isInteger(t) && t.Bits() <= digits || !isFloat(t) && !isInteger(t) && t != jsonNumberType {
		return nil
	}
	w := &warner{column: column, kind: n.kind, remedy: "use a wider type in the schema, or convert the field to the column's type if rounding is intended"}
	return func(ctx context.Context, v reflect.Value) error {
		var rounded, overflows bool
		switch {
		case v.CanFloat():
			f, written := v.Float(), float64(float32(v.Float()))
			rounded, overflows = written != f && !math.IsNaN(f), math.IsInf(written, 0) && !math.IsInf(f, 0)
		case v.CanUint():
			rounded = significantBits(v.Uint()) > digits
		case v.CanInt():
			rounded = significantBits(uint64(max(v.Int(), -v.Int()))) > digits
		default:
			f, _ := strconv.ParseFloat(v.String(), size)
			overflows = math.IsInf(f, 0)
			rounded = !overflows && !w.warned.Load() && roundsText(v.String(), f, size)
		}
		if overflows {
			return fmt.Errorf("column %s: %s is out of the range of the Avro type %s and would become infinite; use a wider type in the schema",
				printable.Excerpt(column), printable.Quoted(v), n.kind)
		}
		if rounded && !w.warned.Load() {
			w.warn(ctx, v)
		}
		return nil
	}
}

func significantBits(n uint64) int { return bits.Len64(n >> bits.TrailingZeros64(n)) }

// roundsText reports whether a number in text differs both from f and from the shortest text of f.
func roundsText(text string, f float64, size int) bool {
	const precision = 256
	want, _, err := big.ParseFloat(text, 10, precision, big.ToNearestEven)
	shortest, _, _ := big.ParseFloat(strconv.FormatFloat(f, 'g', -1, size), 10, precision, big.ToNearestEven)
	return err != nil || want.Cmp(shortest) != 0 && want.Cmp(big.NewFloat(f)) != 0
}

func timeCheck(n *node, t reflect.Type, column string) roundingCheck {
	u := units[n.logical]
	if u.step == time.Nanosecond || t != timeType && (t != durationType || u.instant) && naturalKind(t) != "string" {
		return nil
	}
	w := &warner{column: column, kind: n.logical, remedy: "use a smaller unit in the schema, or truncate the values if rounding is intended"}
	return func(ctx context.Context, v reflect.Value) error {
		var at time.Time
		switch {
		case w.warned.Load():
			return nil
		case t == durationType:
			if d := time.Duration(v.Int()); d%u.step != 0 {
				w.warn(ctx, d)
			}
			return nil
		case t == timeType:
			at, _ = reflect.TypeAssert[time.Time](v)
		default:
			at, _ = time.Parse(time.RFC3339Nano, v.String()) // A date without a time loses nothing.
		}
		hour, minute, second := at.Clock()
		if time.Duration(at.Nanosecond())%u.step != 0 || u.step == day && hour+minute+second > 0 {
			w.warn(ctx, at.Format(time.RFC3339Nano))
		}
		return nil
	}
}
