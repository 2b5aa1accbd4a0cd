package file

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/splitreader"
)

// LineOption changes formats whose records are lines.
type LineOption func(*lineConfig)

type lineConfig struct {
	limit int
	block int
}

// MaxLine is how many bytes a line may have; a longer one fails the job, for it
// is likely that the file does not consist of lines. Default 16 MiB.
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

// Lines reads lines as strings, without their ends: LF or CR LF, or CR in a file
// that has no LF. The last line needs no end, an empty line is a record, and so a
// file of no byte has none. A byte order mark is dropped, and UTF-16 or UTF-32 that
// has one is converted to UTF-8. Other bytes are kept as they are; see Encoding.
//
// The strings of about 128 KiB lie in one block of memory: who keeps a line
// for long outside of Weir's state keeps its block, unless by strings.Clone.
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

// lineReader makes one string of each block, and the lines of that.
type lineReader struct {
	blocks *blocks
	rest   string // of the block
	at     int64  // where rest begins
}

func (r *lineReader) Read(into *splitreader.Batch[string], n int) error {
	into.Epoch = r.blocks.epoch
	if r.rest == "" {
		block, at, err := r.blocks.next()
		if err != nil {
			into.End = r.blocks.at
			return err
		}
		r.rest, r.at = string(block), at
	}
	rest, at, to, eol := r.rest, r.at, r.blocks.to, r.blocks.eol[0]
	for len(into.Vals) < n && rest != "" && at < to {
		line, size := rest, len(rest)
		if i := strings.IndexByte(rest, eol); i >= 0 {
			line, size = rest[:i], i+1
			if i > 0 && line[i-1] == '\r' {
				line = line[:i-1]
			}
		}
		if size > r.blocks.limit && len(line) > r.blocks.limit {
			r.blocks.at = at
			return r.blocks.tooLong()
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

// LinesOf reads a value of each line, by a codec. Empty lines, and those of
// blanks and tabs alone, are left out. Line ends and encodings are those of Lines.
// For a JSON codec, a line that is not valid UTF-8 is undecodable.
func LinesOf[T any](c codec.Codec[T], opts ...LineOption) Format[T] {
	return decodedLines[T]{newLineConfig(opts), c}
}

// JSONLines reads a JSON value of each line, as codec.JSON does.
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
	r.many, _ = l.codec.(codec.BatchDecoder[T])
	return r, nil
}

// decodedReader decodes the lines of each block where they lie.
type decodedReader[T any] struct {
	blocks *blocks
	codec  codec.Codec[T]
	many   codec.BatchDecoder[T] // nil if the codec is none
	// keepBlank makes blank lines records. isJSON refuses invalid UTF-8, which JSON
	// decoders replace without an error.
	keepBlank, isJSON bool

	// suspect is set if the lines of the block must be converted or checked one by one.
	suspect bool
	invalid map[int]error // the lines of a batch that are not valid text
	rest    []byte
	at      int64
	lines   [][]byte // of a batch
	spans   []span   // ... and where they lie
}

// span is where a line begins and where the next one does.
type span struct{ begin, end int64 }

func (r *decodedReader[T]) Read(into *splitreader.Batch[T], n int) error {
	into.Epoch = r.blocks.epoch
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

// collect takes up to n lines that hold something from the block.
func (r *decodedReader[T]) collect(n int) error {
	r.lines, r.spans, r.invalid = r.lines[:0], r.spans[:0], nil
	for len(r.lines) < n && len(r.rest) > 0 && r.at < r.blocks.to {
		line, size := r.blocks.cutLine(r.rest)
		if len(line) > r.blocks.limit {
			r.blocks.at = r.at
			return r.blocks.tooLong()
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

// convert returns the batch's next line in UTF-8. An invalid line is noted and stays as it is.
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

// decodeAll decodes the lines at once, and says whether that was possible.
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
			v, err = decodeGuarded(r.codec, line)
		}
		if err != nil {
			if err := r.blocks.part.Undecodable(r.spans[i].begin, line, r.explain(line, err)); err != nil {
				return err
			}
			continue
		}
		into.Append(v, connector.NoTimestamp, r.spans[i].end)
	}
	return nil
}

// explain adds the likely cause to the error of a line that begins a JSON document.
func (r *decodedReader[T]) explain(line []byte, err error) error {
	if s := bytes.TrimSpace(line); r.isJSON && (string(s) == "{" || string(s) == "[" || bytes.HasPrefix(s, []byte("[{"))) {
		return fmt.Errorf("%w (each line must be one record; convert an array or indented JSON, for example with jq -c)", err)
	}
	return err
}

// decodeGuarded turns a panic of the codec into an error: a record must not
// end the job where it is to be skipped.
func decodeGuarded[T any](c codec.Codec[T], src []byte) (v T, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("the codec panicked: %v", p)
		}
	}()
	return c.Decode(src)
}

func (r *decodedReader[T]) Close() error { return r.blocks.close() }
