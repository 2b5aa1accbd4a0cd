package jsonplan

import (
	"reflect"
	"time"
	"unsafe"

	"github.com/weirstream/weir/internal/encoding/timetext"
	"github.com/weirstream/weir/internal/gotype/erased"
)

// Parser parses a JSON number, or the characters of a JSON string, into the value at an address. It must
// not keep its arguments: the text is part of the input, and the value may be on the stack.
type Parser func(text []byte, at unsafe.Pointer) error

// Parsers lists the types that a plan reads with a Parser instead of their unmarshalers, which saves
// allocations. Such a type is either a number and is written as one, or has the layout of time.Time and is
// written as a time. JSON null leaves its value unchanged.
type Parsers map[reflect.Type]Parser

var timeType = reflect.TypeFor[time.Time]()

func parseTime(text []byte, at unsafe.Pointer) (err error) {
	*(*time.Time)(at), err = timetext.ParseRFC3339(text)
	return err
}

// read reads a number or a string at position i, as field.value does.
func (parse Parser) read(src []byte, i int, at unsafe.Pointer) int {
	if src[i] != '"' {
		end := number(src, i)
		if end == 0 || parse(src[i:end], erased.BorrowRaw(at)) != nil {
			return 0
		}
		return end
	}
	end := skipPlain(src, i+1)
	if !has(src, end, '"') || parse(src[i+1:end], erased.BorrowRaw(at)) != nil {
		return 0
	}
	return end + 1
}

// appendTimestamp appends a time in quotes. It returns false if the time cannot be encoded as JSON.
func appendTimestamp(dst []byte, t time.Time) ([]byte, bool) {
	out, err := timetext.AppendRFC3339(append(dst, '"'), t)
	if err != nil {
		return dst, false
	}
	return append(out, '"'), true
}
