package file

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/encoding/jsonplan"
	"github.com/weirstream/weir/internal/gotype/jsonfields"
)

// maxTimeDepth bounds the recursion for a recursive type. Deeper times must be RFC 3339.
const maxTimeDepth = 100

// jsonTimes rewrites the times of a JSON line as RFC 3339. It follows the type of the record, so it
// changes only the strings that a time.Time would refuse.
type jsonTimes struct {
	record reflect.Type
	parser timeParser
	types  map[reflect.Type]jsonType

	// out is the rewritten form of line[:copied].
	line, out []byte
	copied    int
	// refusal is the error of the line's first time that the parser has refused.
	refusal error
}

// jsonType is what jsonTimes works out once for a type.
type jsonType struct {
	unmarshals bool
	members    []jsonfields.Member
}

func newJSONTimes(record reflect.Type, warn func(string)) *jsonTimes {
	// The parser's own warning names an option of CSV.
	warnOfUTC := func(string) {
		warn("file source reads JSON timestamps without an offset as UTC; write them with an offset, or confirm UTC with the field type codec.Timestamp")
	}
	return &jsonTimes{record: record, parser: timeParser{warn: warnOfUTC}, types: map[reflect.Type]jsonType{}}
}

func isTimeError(err error) bool {
	_, ok := errors.AsType[*time.ParseError](err)
	return ok
}

// rewrite returns line itself if it is invalid or has no time to rewrite. Any other result is valid
// until the next call.
func (j *jsonTimes) rewrite(line []byte) (_ []byte, changed bool) {
	j.line = line
	j.out = j.out[:0]
	j.copied = 0
	j.refusal = nil
	start := slices.IndexFunc(line, func(b byte) bool { return b > ' ' })
	if start < 0 || j.value(j.record, start, 0) == 0 || j.copied == 0 {
		return line, false
	}
	j.out = append(j.out, line[j.copied:]...)
	return j.out, true
}

// explain adds the cause to the codec's error for the last result of rewrite. err may be nil.
func (j *jsonTimes) explain(err error) error {
	if errors.Is(j.refusal, errOrder) && isTimeError(err) {
		return fmt.Errorf("%w (this date does not show the order of day and month; write the year first, or use a type with an UnmarshalText method)", err)
	}
	return err
}

// value rewrites the times within the value at a position, and returns its end, or 0 if it is
// invalid. t is nil if no field takes the value.
func (j *jsonTimes) value(t reflect.Type, at, depth int) (end int) {
	switch first := j.line[at]; {
	case t == nil || depth > maxTimeDepth:
	case t.Kind() == reflect.Pointer:
		return j.value(t.Elem(), at, depth+1)
	case first == '"' && t == reflect.TypeFor[time.Time]():
		return j.timestamp(at)
	case first != '{' && first != '[' || j.describe(t).unmarshals:
	case first == '[' && (t.Kind() == reflect.Slice || t.Kind() == reflect.Array):
		return jsonplan.Elements(j.line, at, func(at int) int { return j.value(t.Elem(), at, depth+1) })
	case first == '{' && t.Kind() == reflect.Map:
		return jsonplan.Members(j.line, at, func(_ []byte, at int) int { return j.value(t.Elem(), at, depth+1) })
	case first == '{' && t.Kind() == reflect.Struct:
		members := j.describe(t).members
		return jsonplan.Members(j.line, at, func(name []byte, at int) int {
			return j.value(jsonfields.TypeOf(members, string(name)), at, depth+1)
		})
	}
	return jsonplan.Skip(j.line, at)
}

func (j *jsonTimes) describe(t reflect.Type) jsonType {
	d, ok := j.types[t]
	if ok {
		return d
	}
	d.unmarshals = reflect.PointerTo(t).Implements(reflect.TypeFor[json.Unmarshaler]())
	if t.Kind() == reflect.Struct {
		all := jsonfields.Of(t)
		// Of two fields with the same name and depth, JSON fills the field that has the name in its tag.
		d.members = slices.DeleteFunc(slices.Clone(all), func(m jsonfields.Member) bool {
			return jsonfields.TagOf(m.Field).Name == "" && slices.ContainsFunc(all, func(other jsonfields.Member) bool {
				return jsonfields.TagOf(other.Field).Name == m.Name && len(other.Field.Index) == len(m.Field.Index)
			})
		})
	}
	j.types[t] = d
	return d
}

// timestamp is value for a string that a time.Time takes. The codec reports a string that is no time.
func (j *jsonTimes) timestamp(at int) (end int) {
	end = jsonplan.Skip(j.line, at)
	if end == 0 || new(time.Time).UnmarshalJSON(j.line[at:end]) == nil {
		return end
	}
	t, err := j.parser.parse(string(jsonplan.Unquote(j.line[at:end])))
	if err != nil {
		if j.refusal == nil {
			j.refusal = err
		}
		return end
	}
	if _, offset := t.Zone(); offset%60 != 0 { // An offset in RFC 3339 has no seconds.
		t = t.UTC()
	}
	j.out = t.AppendFormat(append(j.out, j.line[j.copied:at+1]...), time.RFC3339Nano)
	j.copied = end - 1
	return end
}
