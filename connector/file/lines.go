package file

import (
	"bytes"
	"fmt"
	"io"
	"reflect"
	"strings"
	"unicode/utf8"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/splitreader"
)

// LineOption configures [Lines], [LinesOf] and [JSONLines].
type LineOption func(*lineConfig)

type lineConfig struct {
	limit int
	block int
}

// MaxLine sets the maximum length of a line in bytes. A longer line fails the job, because it
// usually means that the file does not consist of lines. The default is 16 MiB.
func MaxLine(bytes int) LineOption {
	return func(c *lineConfig) { c.limit = max(1, bytes) }
}

func newLineConfig(opts []LineOption) lineConfig {
	c := lineConfig{limit: defaultMaxLine, block: blockBytes}
	for _, opt := range opts {
		opt(&c)
	}
	return c
}

// Lines returns a format that reads each line as a string, without its line end. A line ends with
// LF or CR LF, or with CR in a file that has no LF. The last line needs no line end. An empty line
// is a record, and an empty file has no records. A byte order mark is dropped, and UTF-16 or UTF-32
// with a byte order mark is converted to UTF-8. All other bytes are unchanged; see [Encoding].
//
// The lines share blocks of about 128 KiB, so retaining one line retains its whole block. Use
// [strings.Clone] to keep a line for long outside Weir's state.
func Lines(opts ...LineOption) Format[string] { return lines{newLineConfig(opts)} }

type lines struct{ config lineConfig }

func (lines) Splittable() bool { return true }

func (l lines) Open(p *Part) (RecordReader[string], error) {
	b, err := openBlocks(p, l.config.block, l.config.limit)
	if err != nil {
		return nil, err
	}
	if b.encoding != nil {
		return &decodedReader[string]{blocks: b, codec: codec.String(), keepBlank: true}, nil
	}
	return &lineReader{blocks: b}, nil
}

// linePosition names a line by its end. The number of a line is unknown in a range of a file.
func linePosition(end, _ int64) string { return fmt.Sprintf("the line before byte %d", end) }

// lineReader converts each block to one string and returns its lines as substrings.
type lineReader struct {
	blocks *blocks
	rest   string // unread part of the block
	at     int64  // where rest begins
}

func (r *lineReader) Read(into *splitreader.Batch[string], n int) error {
	into.Epoch, into.Position = r.blocks.epoch, linePosition
	if r.rest == "" {
		block, at, err := r.blocks.next()
		if err != nil {
			into.End = r.blocks.at
			return err
		}
		r.rest, r.at = string(block), at
	}
	rest := r.rest
	at := r.at
	to := r.blocks.to
	eol := r.blocks.eol[0]
	for len(into.Vals) < n && rest != "" && at < to {
		line, size := rest, len(rest)
		if i := strings.IndexByte(rest, eol); i >= 0 {
			line, size = rest[:i], i+1
			if i > 0 && line[i-1] == '\r' {
				line = line[:i-1]
			}
		}
		if size > r.blocks.limit && len(line) > r.blocks.limit {
			return r.blocks.tooLong(at)
		}
		rest, at = rest[size:], at+int64(size)
		into.Append(line, connector.NoTimestamp, at)
	}
	r.rest, r.at, into.End = rest, at, at
	if at >= to {
		return io.EOF
	}
	return nil
}

func (r *lineReader) Close() error { return r.blocks.close() }

// LinesOf returns a format that decodes each line with a codec. It skips lines that are empty or
// contain only spaces and tabs. Line ends and encodings are handled as in [Lines]. With a JSON
// codec, a line that is not valid UTF-8 is undecodable, and times are read as in [JSONLines].
func LinesOf[T any](c codec.Codec[T], opts ...LineOption) Format[T] {
	return decodedLines[T]{newLineConfig(opts), c}
}

// JSONLines returns a format that decodes each line as a JSON value, with [codec.JSON]. A line that
// fills no field, such as a total below the records, is therefore undecodable.
//
// Besides RFC 3339, a time.Time accepts the strings that [CSV] accepts without options, such as
// "2026-03-04 10:00:00Z". A time without an offset is in UTC, with a warning.
func JSONLines[T any](opts ...LineOption) Format[T] { return LinesOf(codec.JSON[T](), opts...) }

type decodedLines[T any] struct {
	config lineConfig
	codec  codec.Codec[T]
}

func (decodedLines[T]) Splittable() bool { return true }

func (l decodedLines[T]) Open(p *Part) (RecordReader[T], error) {
	b, err := openBlocks(p, l.config.block, l.config.limit)
	if err != nil {
		return nil, err
	}
	r := &decodedReader[T]{blocks: b, codec: l.codec, isJSON: l.codec.Format().ID == codec.JSON[struct{}]().Format().ID}
	if r.isJSON {
		r.times = newJSONTimes(reflect.TypeFor[T](), p.Warn)
	}
	r.many, _ = l.codec.(codec.BatchDecoder[T])
	return r, nil
}

// decodedReader decodes the lines of each block in place.
type decodedReader[T any] struct {
	blocks *blocks
	codec  codec.Codec[T]
	many   codec.BatchDecoder[T] // nil if the codec is not a BatchDecoder
	// keepBlank makes blank lines records. isJSON refuses invalid UTF-8, which JSON
	// decoders replace without an error.
	keepBlank, isJSON bool
	times             *jsonTimes // nil unless isJSON is set
	// rewrites is true if the last line that decodeLine has seen had a time that is not RFC 3339.
	rewrites bool

	// suspect is set if the lines of the block must be converted or checked one by one.
	suspect bool
	invalid map[int]error // the lines of a batch that are not valid text
	rest    []byte
	at      int64
	lines   [][]byte // lines of the current batch
	spans   []span   // offsets of those lines
}

// span holds the offset of a line and the offset of the following line.
type span struct{ begin, end int64 }

func (r *decodedReader[T]) Read(into *splitreader.Batch[T], n int) error {
	into.Epoch, into.Position = r.blocks.epoch, linePosition
	if len(r.rest) == 0 {
		block, at, err := r.blocks.next()
		if err != nil {
			into.End = r.blocks.at
			return err
		}
		r.rest, r.at = block, at
		r.suspect = r.blocks.encoding != nil || r.isJSON && !utf8.Valid(block)
	}
	if err := r.collect(n); err != nil {
		return err
	}
	done, err := r.decodeAll(into)
	if err == nil && !done {
		err = r.decodeEach(into)
	}
	if err != nil {
		return err
	}
	into.End = r.at
	if r.at >= r.blocks.to {
		return io.EOF
	}
	return nil
}

// collect takes up to n lines from the block. It skips blank lines unless keepBlank is set.
func (r *decodedReader[T]) collect(n int) error {
	r.lines = r.lines[:0]
	r.spans = r.spans[:0]
	r.invalid = nil
	for len(r.lines) < n && len(r.rest) > 0 && r.at < r.blocks.to {
		line, size := r.blocks.cutLine(r.rest)
		if len(line) > r.blocks.limit {
			return r.blocks.tooLong(r.at)
		}
		if r.suspect {
			line = r.convert(line)
		}
		if r.keepBlank || r.invalid != nil && r.invalid[len(r.lines)] != nil || !isBlank(line) {
			r.lines = append(r.lines, line)
			r.spans = append(r.spans, span{r.at, r.at + int64(size)})
		}
		r.rest, r.at = r.rest[size:], r.at+int64(size)
	}
	return nil
}

// isBlank reports whether a line is empty or has only spaces, tabs and CRs.
func isBlank(line []byte) bool {
	return (len(line) == 0 || line[0] <= ' ') && len(bytes.Trim(line, " \t\r")) == 0
}

// convert returns the batch's next line in UTF-8. An invalid line is recorded in r.invalid and
// returned unchanged.
func (r *decodedReader[T]) convert(raw []byte) []byte {
	line, err := r.blocks.decode(raw)
	if err == nil && r.isJSON && !utf8.Valid(line) {
		err = notUTF8(string(line))
	}
	if err == nil {
		return line
	}
	if r.invalid == nil {
		r.invalid = map[int]error{}
	}
	r.invalid[len(r.lines)] = err
	return raw
}

// decodeAll decodes all lines with one call of the codec, and reports whether that succeeded.
func (r *decodedReader[T]) decodeAll(into *splitreader.Batch[T]) (bool, error) {
	if r.many == nil || r.invalid != nil {
		return false, nil
	}
	ok, err := splitreader.DecodeTogether(r.many, into, r.lines, r.blocks.part.warning)
	if !ok {
		return false, err
	}
	for _, s := range r.spans {
		into.Times = append(into.Times, connector.NoTimestamp)
		into.Ends = append(into.Ends, s.end)
	}
	return true, nil
}

// decodeEach decodes the lines one by one.
func (r *decodedReader[T]) decodeEach(into *splitreader.Batch[T]) error {
	for i, line := range r.lines {
		var v T
		err := r.invalid[i]
		if err == nil {
			v, err = r.decodeLine(line)
		}
		if err != nil {
			if err := r.blocks.undecodable(r.spans[i].begin, line, r.explain(line, err)); err != nil {
				return err
			}
			continue
		}
		into.Append(v, connector.NoTimestamp, r.spans[i].end)
	}
	return nil
}

// decodeLine rewrites the times of a JSON line if the codec refuses them. A refusal costs much more
// than a rewrite, so the line after such a line is rewritten first.
func (r *decodedReader[T]) decodeLine(line []byte) (T, error) {
	if !r.rewrites {
		v, err := decodeGuarded(r.codec, line)
		if err == nil || !r.isJSON || !isTimeError(err) {
			return v, err
		}
	}
	line, r.rewrites = r.times.rewrite(line)
	v, err := decodeGuarded(r.codec, line)
	return v, r.times.explain(err)
}

// explain adds the likely cause to the error of a line that begins a JSON document.
func (r *decodedReader[T]) explain(line []byte, err error) error {
	if s := bytes.TrimSpace(line); r.isJSON && (string(s) == "{" || string(s) == "[" || bytes.HasPrefix(s, []byte("[{"))) {
		return fmt.Errorf("%w (each line must be one record; convert an array or indented JSON, for example with jq -c)", err)
	}
	return err
}

// decodeGuarded turns a panic of the codec into an error, so that the record can be skipped like
// any other undecodable record.
func decodeGuarded[T any](c codec.Codec[T], src []byte) (v T, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("the codec panicked: %v", p)
		}
	}()
	return c.Decode(src)
}

func (r *decodedReader[T]) Close() error { return r.blocks.close() }
