package codec

import (
	"bytes"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/weirstream/weir/internal/encoding/protoshape"
)

// untypedMessage decodes the Protobuf message with a full name by its stored shape. The result is a Record of the
// fields that are set, in the order of their numbers. An unknown field is a list, and its number serves as its
// name. A malformed message stays bytes, so that the rest of the value can be shown.
func untypedMessage(s *protoshape.Shape, name string, src []byte, depth int) any {
	encoded, ok := protoshape.Split(src)
	if !ok || depth > maxValueDepth {
		return bytes.Clone(src)
	}
	known, unknown := map[int32][]any{}, map[int32][]any{}
	for _, e := range encoded {
		f, declared := s.Types[name][e.Number]
		values, ok := f.Values(e)
		if !declared || !ok {
			unknown[e.Number] = append(unknown[e.Number], untypedValue(s, protoshape.Field{}, e, depth))
			continue
		}
		for _, v := range values {
			known[e.Number] = append(known[e.Number], untypedValue(s, f, v, depth))
		}
	}
	r := Record{}
	for _, number := range slices.Sorted(maps.Keys(known)) {
		f := s.Types[name][number]
		r = append(r, Field{f.Name, untypedField(f, known[number])})
	}
	if name == "google.protobuf.Timestamp" && len(unknown) == 0 {
		return untypedTimestamp(r)
	}
	for _, number := range slices.Sorted(maps.Keys(unknown)) {
		r = append(r, Field{strconv.Itoa(int(number)), unknown[number]})
	}
	return r
}

// untypedField combines the occurrences of a field, of which there is at least one.
func untypedField(f protoshape.Field, values []any) any {
	switch {
	case f.Map:
		m := map[string]any{}
		for _, v := range values {
			entry, _ := v.(Record)
			key, _ := entry.Get("key")
			m[fmt.Sprint(key)], _ = entry.Get("value")
		}
		return m
	case f.Repeated:
		return values
	}
	return values[len(values)-1]
}

func untypedValue(s *protoshape.Shape, f protoshape.Field, e protoshape.Encoded, depth int) any {
	switch f.Kind {
	case "message", "group":
		return untypedMessage(s, f.Type, e.Content, depth+1)
	case "string":
		return string(e.Content)
	case "bool":
		return e.Bits != 0
	case "enum":
		if name, ok := s.Enums[f.Enum][int32(e.Bits)]; ok {
			return name
		}
		return int32(e.Bits)
	case "int32", "sfixed32":
		return int32(e.Bits)
	case "int64", "sfixed64":
		return int64(e.Bits)
	case "uint32", "fixed32":
		return uint32(e.Bits)
	case "sint32":
		return int32(e.Bits>>1) ^ -int32(e.Bits&1)
	case "sint64":
		return int64(e.Bits>>1) ^ -int64(e.Bits&1)
	case "float":
		return math.Float32frombits(uint32(e.Bits))
	case "double":
		return math.Float64frombits(e.Bits)
	}
	if e.Content != nil {
		return bytes.Clone(e.Content)
	}
	return e.Bits
}

func untypedTimestamp(r Record) time.Time {
	var seconds int64
	var nanos int32
	for _, f := range r {
		switch v := f.Value.(type) {
		case int64:
			seconds = v
		case int32:
			nanos = v
		}
	}
	return time.Unix(seconds, int64(nanos)).UTC()
}
