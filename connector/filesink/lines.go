package filesink

import (
	"bytes"
	"errors"
	"unicode/utf8"

	"github.com/weirstream/weir/codec"
)

var (
	errLineBreak     = errors.New("it contains a line break, so it would be read as several records; escape the line break, or use JSON lines or CSV")
	errInvalidUTF8   = errors.New("it contains text that is not valid UTF-8; repair the text, for example with strings.ToValidUTF8, or store it as bytes")
	errByteOrderMark = errors.New("it begins with a byte order mark (U+FEFF), which readers drop at the beginning of a file; remove the mark")
	errBlankLine     = errors.New("its encoding is blank, and readers skip blank lines; change the codec")
)

const byteOrderMark = "\uFEFF"

// Lines returns a format that writes each string as a line that ends with LF, in files that end in
// ".txt". A string is a bad record if it contains CR or LF, is not valid UTF-8, or begins with a
// byte order mark.
func Lines() Format[string] {
	return &rowFormat[string]{extension: ".txt", appendRows: rowByRow(func(dst []byte, line *string) ([]byte, error) {
		return endLine(append(dst, *line...), len(dst))
	})}
}

// LinesOf returns a format that writes each record as a line, encoded with a codec, in files that
// end in the extension, such as ".log". The encoding must satisfy the rules of [Lines] and must not
// be blank.
func LinesOf[T any](c codec.Codec[T], extension string) Format[T] {
	if c == nil {
		return &rowFormat[T]{extension: extension, err: errors.New("the codec of LinesOf is nil")}
	}
	return &rowFormat[T]{extension: extension, appendRows: rowByRow(func(dst []byte, record *T) ([]byte, error) {
		extended, err := c.Append(dst, *record)
		if err != nil {
			return nil, err
		}
		if len(bytes.TrimLeft(extended[len(dst):], " \t")) == 0 {
			return nil, errBlankLine
		}
		return endLine(extended, len(dst))
	})}
}

// endLine checks the line dst[start:] and appends its line end.
func endLine(dst []byte, start int) ([]byte, error) {
	switch line := dst[start:]; {
	case bytes.IndexByte(line, '\n') >= 0 || bytes.IndexByte(line, '\r') >= 0:
		return nil, errLineBreak
	case !utf8.Valid(line):
		return nil, errInvalidUTF8
	case bytes.HasPrefix(line, []byte(byteOrderMark)):
		return nil, errByteOrderMark
	}
	return append(dst, '\n'), nil
}
