package file

import (
	"bytes"
	"fmt"
	"slices"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"
	"golang.org/x/text/transform"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/printable"
)

// Encoding sets the character encoding of the files that Lines, LinesOf, JSONLines and CSV
// read; they convert the text to UTF-8. The name is a label of the WHATWG Encoding Standard,
// such as "windows-1252", "latin1", "shift_jis" or "utf-16le"; an unknown one, or
// ISO-2022-JP, fails the job. A byte order mark takes precedence. A record that is not valid
// in the encoding is undecodable. Default UTF-8.
func Encoding(name string) Option {
	return func(c *sourceConfig) {
		e, err := htmlindex.Get(name)
		canonical, _ := htmlindex.Name(e)
		switch {
		case err != nil, canonical == "replacement", canonical == "iso-2022-jp":
			c.fail(fmt.Sprintf(`file.Encoding(%q): the encoding is not supported; use a name such as "windows-1252", "shift_jis" or "utf-16le"`, name))
		case canonical == "utf-8":
			c.charset = utf8Charset
		case canonical == "utf-16le":
			c.charset = utf16LE
		case canonical == "utf-16be":
			c.charset = utf16BE
		default:
			c.charset = &charset{name: canonical, encoding: e, lf: []byte("\n"), cr: []byte("\r")}
		}
	}
}

// charset is a character encoding in which line ends can be found without decoding. That
// keeps positions and ranges in the bytes of the file, whatever its encoding.
type charset struct {
	name     string
	encoding encoding.Encoding // nil for UTF-8
	mark     string            // the byte order mark
	lf, cr   []byte            // one code unit each
}

var (
	utf8Charset = &charset{"UTF-8", nil, "\xef\xbb\xbf", []byte("\n"), []byte("\r")}
	utf16LE     = &charset{"UTF-16LE", unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM), "\xff\xfe", []byte("\n\x00"), []byte("\r\x00")}
	utf16BE     = &charset{"UTF-16BE", unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM), "\xfe\xff", []byte("\x00\n"), []byte("\x00\r")}
	utf32LE     = &charset{"UTF-32LE", utf32.UTF32(utf32.LittleEndian, utf32.IgnoreBOM), "\xff\xfe\x00\x00", []byte("\n\x00\x00\x00"), []byte("\r\x00\x00\x00")}
	utf32BE     = &charset{"UTF-32BE", utf32.UTF32(utf32.BigEndian, utf32.IgnoreBOM), "\x00\x00\xfe\xff", []byte("\x00\x00\x00\n"), []byte("\x00\x00\x00\r")}
)

// charsetOf returns the charset of a file that begins with head, and the size of its byte
// order mark. configured may be nil.
func charsetOf(head []byte, configured *charset) (*charset, int, error) {
	for _, c := range []*charset{utf8Charset, utf32LE, utf32BE, utf16LE, utf16BE} {
		if bytes.HasPrefix(head, []byte(c.mark)) {
			return c, len(c.mark), nil
		}
	}
	if configured != nil {
		return configured, 0, nil
	}
	for zero, name := range []string{"utf-16be", "utf-16le"} {
		if everyOtherIsZero(head[:min(len(head), 32)], zero) {
			return nil, 0, connector.Fatal(fmt.Errorf(`the file looks like UTF-16 without a byte order mark; set file.Encoding(%q), or file.Encoding("utf-8") to read it unconverted`, name))
		}
	}
	return utf8Charset, 0, nil
}

func everyOtherIsZero(b []byte, first int) bool {
	for i, c := range b {
		if (c == 0) != (i%2 == first) {
			return false
		}
	}
	return len(b) >= 8
}

// unit is the size of a code unit in bytes.
func (c *charset) unit() int { return len(c.lf) }

// converter converts the lines of one reader.
type converter struct {
	*charset
	decoder *encoding.Decoder
	// spare is the unused end of the memory that the last lines share. An allocation costs half as much as the conversion
	// of a short line.
	spare []byte
}

const convertedBlockBytes = 32 << 10

// decode converts text to UTF-8. With an error, invalid bytes have become U+FFFD.
func (c *converter) decode(raw []byte) ([]byte, error) {
	if c.encoding == nil {
		return raw, nil
	}
	if c.decoder == nil {
		c.decoder = c.encoding.NewDecoder()
	}
	if cap(c.spare) < len(raw) {
		c.spare = make([]byte, 0, max(len(raw), convertedBlockBytes))
	}
	text, _, err := transform.Append(c.decoder, c.spare, raw)
	c.spare = text[len(text):]
	text = slices.Clip(text)
	if err == nil && !bytes.Contains(text, []byte("\ufffd")) {
		return text, nil
	}
	if again, err := c.encoding.NewEncoder().Bytes(text); err == nil && bytes.Equal(again, raw) {
		return text, nil // The file itself contains U+FFFD.
	}
	return text, fmt.Errorf("%s is not valid %s; file.Encoding sets the encoding", printable.Excerpt(text), c.name)
}

// notUTF8 describes text that is not valid UTF-8.
func notUTF8(text string) error {
	valid := 0
	for valid < len(text) {
		r, size := utf8.DecodeRuneInString(text[valid:])
		if r == utf8.RuneError && size == 1 {
			break
		}
		valid += size
	}
	return fmt.Errorf(`%s is not valid UTF-8 at byte %d; set the file's encoding, as in file.Encoding("windows-1252")`, printable.Excerpt(text), valid)
}
