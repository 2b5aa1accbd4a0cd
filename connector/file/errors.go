package file

import (
	"errors"
	"fmt"
	"runtime/debug"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/printable"
)

// invalid returns a fatal error for an invalid configuration.
func invalid(message string) error { return connector.Fatal(errors.New(message)) }

// recoverAs turns a panic of a storage or a format into an error. The caller must defer it.
func recoverAs(err *error) {
	if p := recover(); p != nil {
		*err = fmt.Errorf("panic while reading the file: %v\n%s", p, debug.Stack())
	}
}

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
	// Line is the number of the record's first line in a text file, counted from 1. It is 0 in other formats, and if the
	// reader has not started at the beginning of the file, as in a later range or after a restore.
	Line int64
	// Err is the decoder's error.
	Err error
}

// Error returns the path, the position, the cause and the options that skip such records.
func (e *UndecodableError) Error() string {
	return fmt.Sprintf("file source: cannot decode the record of %s at %s: %v; use file.SkipUndecodable or file.OnUndecodable to skip such records", printable.Line(e.Path), recordStart{e.Position, e.Line}, printable.Cause(e.Err))
}

// Unwrap returns the decoder's error.
func (e *UndecodableError) Unwrap() error { return e.Err }

// ChangedError reports that a file changed after it was discovered. The error is fatal, because
// positions in the old content may be meaningless in the new content. If the job is started again, it
// reads the new content if its checkpoint holds no record of the file. Otherwise it needs
// [ResumeChanged] or [RereadChanged]. A source with [Watch] also returns it if the content of a finished file has changed.
type ChangedError struct {
	// Found describes the file at its discovery, and Now its current state.
	Found, Now Info
}

// Is reports whether target is [connector.ErrFatal].
func (e *ChangedError) Is(target error) bool { return target == connector.ErrFatal }

// Error returns the old and the new size and modification time, and the remedies.
func (e *ChangedError) Error() string {
	return e.describe() + "; start the job again: it reads the new content if its checkpoint holds no record of the file, " +
		"and otherwise needs file.ResumeChanged or file.RereadChanged; " + completeFiles
}

const completeFiles = "files must be complete when they are discovered: write them under another name and rename them, or wait for them with file.QuietFor"

func (e *ChangedError) describe() string {
	return fmt.Sprintf("file source: %s changed before it was completely read: %s", printable.Line(e.Found.Path), e.versions())
}

func (e *ChangedError) versions() string {
	const layout = "2006-01-02T15:04:05.999999999Z07:00"
	return fmt.Sprintf("it had %d bytes (modified %s) when it was discovered, and now has %d bytes (modified %s)",
		e.Found.Size, e.Found.ModTime.Format(layout), e.Now.Size, e.Now.ModTime.Format(layout))
}

// removed explains the error for a missing file.
func removed(err error) error {
	return fmt.Errorf("the file was removed before it was completely read, or renamed; restore it, or skip such files with file.SkipVanished: %w", err)
}

// restartError is a ChangedError that is not fatal, because the enumerator of the next attempt may be able to continue.
type restartError struct{ changed *ChangedError }

func (e restartError) Error() string {
	return e.changed.describe() + "; the job must restart to read the new content; " + completeFiles
}

// As finds the ChangedError, which Unwrap would also expose to errors.Is.
func (e restartError) As(target any) bool { return errors.As(e.changed, target) }

// sameVersion reports whether two infos have the same size and modification time.
func sameVersion(a, b Info) bool { return a.Size == b.Size && a.ModTime.Equal(b.ModTime) }
