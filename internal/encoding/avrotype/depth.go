package avrotype

import (
	"fmt"
	"strings"
)

// MaxDepth is the number of levels that the Avro library encodes and decodes. A record, an array and a map
// are one level each. docs/reference/limits.md states it.
const MaxDepth = 1000

// ExplainDepth gives the library's error about a value that is too deep a text with the limit and a remedy. It returns
// any other error unchanged.
//
// The library exports neither the limit nor that error. If it changes them, only the explanation is affected, and a
// test of package codec fails.
func ExplainDepth(err error) error {
	if err == nil || !strings.Contains(err.Error(), "recursion limit exceeded") {
		return err
	}
	return depthError{err}
}

// depthError omits the text of its cause, which is a path of hundreds of fields.
type depthError struct{ cause error }

func (e depthError) Unwrap() error { return e.cause }

func (depthError) Error() string {
	return fmt.Sprintf("the value is nested more than %d levels deep, or refers to itself; "+
		"each struct, slice and map is a level, so keep the links of a long chain in one slice", MaxDepth)
}
