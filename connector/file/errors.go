package file

import (
	"errors"
	"fmt"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/printable"
)

// invalid returns a fatal error for an invalid configuration.
func invalid(message string) error { return connector.Fatal(errors.New(message)) }

// reworded wraps an error and replaces its message.
type reworded struct {
	message string
	cause   error
}

func (e *reworded) Error() string { return e.message }
func (e *reworded) Unwrap() error { return e.cause }

// ReadError reports that a source failed to read a file.
type ReadError struct {
	// Path is the path of the file.
	Path string
	// Err is the cause.
	Err error
}

// Error returns the path and the cause.
func (e *ReadError) Error() string {
	return fmt.Sprintf("file source: %s: %v", printable.Line(e.Path), printable.Cause(e.Err))
}

// Unwrap returns the cause.
func (e *ReadError) Unwrap() error { return e.Err }

// UndecodableError reports a record that the source cannot decode.
type UndecodableError struct {
	// Path is the path of the file.
	Path string
	// Position is where the record begins: a byte offset in the file's decompressed content, or a
	// position that the format defines.
	Position int64
	// Err is the decoder's error.
	Err error
}

// Error returns the path, the position, the cause and the options that skip such records.
func (e *UndecodableError) Error() string {
	return fmt.Sprintf("file source: cannot decode the record of %s at position %d: %v; use file.SkipUndecodable or file.OnUndecodable to skip such records", printable.Line(e.Path), e.Position, printable.Cause(e.Err))
}

// Unwrap returns the decoder's error.
func (e *UndecodableError) Unwrap() error { return e.Err }

// ChangedError reports that a file changed after it was discovered. The error is fatal, because
// positions in the old content are meaningless in the new content.
type ChangedError struct {
	// Found describes the file at its discovery, and Now its current state.
	Found, Now Info
}

// Is reports whether target is [connector.ErrFatal].
func (e *ChangedError) Is(target error) bool { return target == connector.ErrFatal }

// Error returns the old and the new size and modification time, and the remedy.
func (e *ChangedError) Error() string {
	const layout = "2006-01-02T15:04:05.999999999Z07:00"
	return fmt.Sprintf("file source: %s changed before it was completely read: it had %d bytes (modified %s) when it was discovered, and now has %d bytes (modified %s); "+
		"files are read once and must be complete when they are discovered: write them under another name and rename them, or wait for them with file.QuietFor",
		printable.Line(e.Found.Path), e.Found.Size, e.Found.ModTime.Format(layout), e.Now.Size, e.Now.ModTime.Format(layout))
}

// sameVersion reports whether two infos have the same size and modification time.
func sameVersion(a, b Info) bool { return a.Size == b.Size && a.ModTime.Equal(b.ModTime) }
