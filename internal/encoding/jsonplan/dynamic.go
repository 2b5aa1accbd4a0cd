package jsonplan

import (
	stdjson "encoding/json"
	"math"
	"reflect"
	"strconv"
	"strings"
	"sync/atomic"
	"unsafe"

	"github.com/weirstream/weir/internal/gotype/erased"
)

// dynamic is the plan of the type any. It covers the values that decoding gives, and integers. Its methods hide the addresses
// of their variables, which the recursion would move to the heap; none of these values has a hook.
type dynamic struct {
	number, list, object *field
	// foreign is set once a value of another type was written. The plan then leaves all writing to the library, so that
	// such records are not encoded twice.
	foreign atomic.Bool
}

func (c *compiler) dynamicPlan() *dynamic {
	if c.dynamic == nil {
		c.dynamic = new(dynamic)
		c.dynamic.number = c.value(reflect.TypeFor[float64]())
		c.dynamic.list = c.value(reflect.TypeFor[[]any]())
		c.dynamic.object = c.value(reflect.TypeFor[map[string]any]())
	}
	return c.dynamic
}

// read reads a value other than null.
func (d *dynamic) read(r *reader, src []byte, i int) (_ any, end int) {
	switch src[i] {
	case '"':
		return r.text(src, i+1)
	case 't':
		return true, literal(src, i, "true")
	case 'f':
		return false, literal(src, i, "false")
	case '[':
		var list []any
		end = d.list.readSlice(r, src, i, erased.BorrowRaw(unsafe.Pointer(&list)))
		return list, end
	case '{':
		var object map[string]any
		end = d.object.readMap(r, src, i, erased.BorrowRaw(unsafe.Pointer(&object)))
		return object, end
	}
	var v float64
	end = d.number.float(src, i, unsafe.Pointer(&v))
	if IsLarge(v) && end > 0 && IsLargeInteger(view(src[i:end])) {
		return stdjson.Number(r.keep(src[i:end], len(src)-i)), end
	}
	return v, end
}

// maxExactInteger is 2^53. A float64 holds all integers of at most this magnitude.
const (
	maxExactInteger = 1 << 53
	maxExactDigits  = "9007199254740992"
)

// IsLarge reports whether a float64 may be the result of rounding an integer.
func IsLarge(v float64) bool { return math.Abs(v) >= maxExactInteger }

// IsLargeInteger reports whether an interface gets a valid JSON number as a json.Number. That also holds for the large
// integers that a float64 happens to hold, so that the type of an id does not depend on its last digits.
func IsLargeInteger(number string) bool {
	digits := strings.TrimPrefix(number, "-")
	if len(digits) < len(maxExactDigits) || strings.ContainsAny(digits, ".eE") {
		return false
	}
	return len(digits) > len(maxExactDigits) || digits > maxExactDigits
}

func (d *dynamic) write(dst []byte, v any, depth int) ([]byte, bool) {
	switch v := v.(type) {
	case nil:
		return append(dst, "null"...), true
	case string:
		return AppendString(dst, v), true
	case bool:
		return strconv.AppendBool(dst, v), true
	case float64:
		return appendFloat(dst, v, 64)
	case stdjson.Number:
		return appendNumber(dst, string(v))
	case int:
		return appendInt(dst, int64(v)), true
	case int64:
		return appendInt(dst, v), true
	case []any:
		return d.list.writeIndirect(dst, erased.BorrowRaw(unsafe.Pointer(&v)), depth)
	case map[string]any:
		return d.object.writeIndirect(dst, erased.BorrowRaw(unsafe.Pointer(&v)), depth)
	}
	d.foreign.Store(true)
	return dst, false
}
