package wire

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"unsafe"

	"github.com/weirstream/weir/internal/gotype/typewalk"
)

// maxCauses bounds the wrapped errors that travel with an error.
const maxCauses = 1000

// isFailureCause reports whether f is the field Err of stream.Failure or stream.AsyncFailure and has no
// custom codec. It is the only interface that travels, because the user cannot change the type that holds it.
func (c *compiler) isFailureCause(n *typewalk.Node, f typewalk.Field) bool {
	_, custom := c.customs[f.Type]
	return !custom && f.Name == "Err" && n.Type.PkgPath() == "github.com/weirstream/weir/stream" &&
		strings.HasPrefix(strings.TrimPrefix(n.Type.Name(), "Async"), "Failure[")
}

// remoteError is an error of another process. It has the message of the original, and matches each
// error that has the type and the message of one that the original wrapped.
type remoteError struct {
	message string
	causes  []string
}

func (e *remoteError) Error() string { return e.message }

func (e *remoteError) Is(target error) bool { return slices.Contains(e.causes, identity(target)) }

func identity(err error) string { return fmt.Sprintf("%T %s", err, err.Error()) }

// causes appends the identities of err and of all that it wraps.
func causes(list []string, err error) []string {
	if err == nil {
		return list
	}
	if len(list) > maxCauses {
		fail("an error wraps more than %d errors; return an error that wraps fewer", maxCauses)
	}
	switch e := err.(type) { //nolint:errorlint // This is the walk through the wrapped errors.
	case *remoteError:
		return append(list, e.causes...)
	case interface{ Unwrap() error }:
		return causes(append(list, identity(err)), e.Unwrap())
	case interface{ Unwrap() []error }:
		list = append(list, identity(err))
		for _, inner := range e.Unwrap() {
			list = causes(list, inner)
		}
		return list
	default:
		return append(list, identity(err))
	}
}

func errorCodec() Custom { return Custom{Format: "error", Append: appendError, Decode: decodeError} }

func appendError(dst []byte, p unsafe.Pointer) ([]byte, error) {
	err := *(*error)(p)
	list := causes([]string{err.Error()}, err)
	// The standard library matches these through Is methods, without wrapping them.
	for _, known := range []error{
		context.Canceled, context.DeadlineExceeded, errors.ErrUnsupported, fs.ErrExist, fs.ErrNotExist, fs.ErrPermission,
	} {
		if errors.Is(err, known) && !slices.Contains(list[1:], identity(known)) {
			list = append(list, identity(known))
		}
	}
	for _, s := range list {
		dst = append(binary.AppendUvarint(dst, uint64(len(s))), s...)
	}
	return dst, nil
}

func decodeError(src []byte, p unsafe.Pointer) error {
	d := decoder{src: src}
	e := &remoteError{message: string(d.take(d.uvarint()))}
	for d.at < len(src) {
		e.causes = append(e.causes, string(d.take(d.uvarint())))
	}
	*(*error)(p) = e
	return nil
}
