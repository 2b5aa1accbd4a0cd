// Package errorcopy turns an error into plain data, for records that carry an error to another
// process.
package errorcopy

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"reflect"
	"slices"
	"strings"
)

// maxCauses bounds the wrapped errors that a copy lists. The bound also ends a cycle.
const maxCauses = 1000

// Error is the copy of an error. For errors.Is, the copy matches each error that has the type and
// the message of an error that the original wrapped.
type Error struct {
	Message string
	// Causes holds the type and the message of the original and of each error that it wraps.
	Causes []string
}

func (e *Error) Error() string { return e.Message }

// Is reports whether the original has matched an error like target.
func (e *Error) Is(target error) bool { return slices.Contains(e.Causes, identity(target)) }

// Of returns the copy of an error, or nil for nil. It fails if the error wraps too many errors.
func Of(original error) (*Error, error) {
	if original == nil {
		return nil, nil
	}
	e := &Error{Message: original.Error()}
	if !e.add(original) {
		return nil, fmt.Errorf("an error wraps more than %d errors; return an error that wraps fewer", maxCauses)
	}
	// The standard library matches these through Is methods, without wrapping them.
	for _, known := range []error{
		context.Canceled, context.DeadlineExceeded, errors.ErrUnsupported, fs.ErrExist, fs.ErrNotExist, fs.ErrPermission,
	} {
		if errors.Is(original, known) && !e.Is(known) {
			e.Causes = append(e.Causes, identity(known))
		}
	}
	return e, nil
}

func identity(err error) string { return fmt.Sprintf("%T %s", err, err.Error()) }

// add appends the identities of err and of all that it wraps. It returns false at maxCauses.
func (e *Error) add(err error) bool {
	var wrapped []error
	switch err := err.(type) { //nolint:errorlint // This is the walk through the wrapped errors.
	case nil:
		return true
	case *Error:
		e.Causes = append(e.Causes, err.Causes...)
		return true
	case interface{ Unwrap() error }:
		wrapped = []error{err.Unwrap()}
	case interface{ Unwrap() []error }:
		wrapped = err.Unwrap()
	}
	if len(e.Causes) >= maxCauses {
		return false
	}
	e.Causes = append(e.Causes, identity(err))
	return !slices.ContainsFunc(wrapped, func(inner error) bool { return !e.add(inner) })
}

// IsFailureCause reports whether a field of the struct t is Err of stream.Failure or stream.AsyncFailure.
func IsFailureCause(t reflect.Type, field string) bool {
	return field == "Err" && t.PkgPath() == "github.com/weirstream/weir/stream" && strings.HasPrefix(strings.TrimPrefix(t.Name(), "Async"), "Failure[")
}
