package snapshot

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"math"

	"github.com/weirstream/weir/codec"
)

// Version is the newest format version of data files and payloads. The version of a file describes its
// content; see baseVersion.
const Version = 3

// MetadataVersion is the format version in which _metadata is written. Earlier versions have a subset of its members.
const MetadataVersion = 5

// Compression selects how a writer compresses chunks. A chunk that does not shrink is always stored
// uncompressed. The values are part of the stored format.
type Compression uint8

const (
	// None stores chunks uncompressed.
	None Compression = 0
	// S2 uses little CPU and suits checkpoints.
	S2 Compression = 1
	// Zstd produces the smallest files and suits savepoints.
	Zstd Compression = 2
)

const (
	fileMagic    = "WEIRDATA"
	trailerMagic = "WEIRFOOT"
	groupMagic   = "WGRP"

	fileHeaderSize  = 16
	trailerSize     = 20
	groupHeaderSize = 16
	chunkHeaderSize = 13
	endMarkerSize   = 21

	// maxChunk is the maximum size of a chunk before compression, in bytes.
	maxChunk = 1 << 20
	// fastChunk is the chunk size for S2 and None. It is small enough to stay in the CPU cache.
	// Zstd uses maxChunk.
	fastChunk = 64 << 10
	// endMarker ends a payload. It takes the place of a chunk's compression byte.
	endMarker = 0xFF

	// flagEventTime occurs only with flagTTL.
	flagTTL       = 1
	flagEventTime = 2

	// baseVersion is the format version of files that hold the full state of their key groups,
	// changesVersion is the version of deltas, and patchesVersion that of deltas that may hold patches.
	baseVersion    = 1
	changesVersion = 2
	patchesVersion = 3
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func checksum(parts ...[]byte) uint32 {
	var sum uint32
	for _, p := range parts {
		sum = crc32.Update(sum, castagnoli, p)
	}
	return sum
}

// SectionHeader describes a section, which holds one state of one operator for one key group.
type SectionHeader struct {
	Operator  string
	KeyFormat codec.Format
	State     State
	// Count is the number of entries.
	Count int
}

func appendString(dst []byte, s string) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(s))), s...)
}

func appendFormat(dst []byte, f *codec.Format) []byte {
	dst = appendString(dst, f.ID)
	dst = binary.AppendUvarint(dst, uint64(f.Version))
	dst = appendString(dst, f.Schema)
	return binary.AppendUvarint(dst, uint64(f.Size))
}

func appendSectionHeader(dst []byte, operator string, key *codec.Format, st *State, count, size int) []byte {
	dst = appendString(dst, operator)
	dst = appendFormat(dst, key)
	dst = appendString(dst, st.Name)
	dst = appendString(dst, st.Kind)
	dst = appendFormat(dst, &st.Format)
	dst = appendFormat(dst, &st.Key)
	dst = appendString(dst, st.Detail)
	flags := byte(0)
	if st.TTL {
		flags |= flagTTL
	}
	if st.EventTime {
		flags |= flagEventTime
	}
	dst = append(dst, flags)
	dst = binary.AppendUvarint(dst, uint64(count))
	return binary.AppendUvarint(dst, uint64(size))
}

// parser reads fields from a byte slice. It keeps the first error, after which every field reads as
// zero.
type parser struct {
	src []byte
	err error
}

func (p *parser) fail(what string) {
	if p.err == nil {
		p.err = malformed("%s", what)
	}
	p.src = nil
}

func (p *parser) uvarint() uint64 {
	v, n := binary.Uvarint(p.src)
	if n <= 0 {
		p.fail("a number is truncated or too long")
		return 0
	}
	p.src = p.src[n:]
	return v
}

// number reads a uvarint that must fit into an int.
func (p *parser) number() int {
	v := p.uvarint()
	if v > math.MaxInt {
		p.fail(fmt.Sprintf("the number %d is too large", v))
		return 0
	}
	return int(v)
}

func (p *parser) byte() byte {
	b := p.bytes(1)
	if len(b) == 0 {
		return 0
	}
	return b[0]
}

func (p *parser) bytes(n int) []byte {
	if n > len(p.src) {
		p.fail(fmt.Sprintf("invalid length %d: %d bytes remain", n, len(p.src)))
		return nil
	}
	b := p.src[:n:n]
	p.src = p.src[n:]
	return b
}

func (p *parser) string() string { return string(p.bytes(p.number())) }

func (p *parser) format() codec.Format {
	return codec.Format{ID: p.string(), Version: p.number(), Schema: p.string(), Size: p.number()}
}

// section reads the header and the data of a section.
func (p *parser) section() (h SectionHeader, data []byte) {
	h, size := p.header()
	return h, p.bytes(size)
}

// header reads the header of a section, and returns it with the size of the section's data.
func (p *parser) header() (h SectionHeader, size int) {
	h.Operator = p.string()
	h.KeyFormat = p.format()
	h.State.Name = p.string()
	h.State.Kind = p.string()
	h.State.Format = p.format()
	h.State.Key = p.format()
	h.State.Detail = p.string()
	flags := p.byte()
	if flags&^(flagTTL|flagEventTime) != 0 || flags == flagEventTime {
		p.fail(fmt.Sprintf("unknown flags %#x", flags))
	}
	h.State.TTL = flags&flagTTL != 0
	h.State.EventTime = flags&flagEventTime != 0
	h.Count = p.number()
	return h, p.number()
}

// output buffers small writes and tracks the total size and checksum.
type output struct {
	w    io.Writer
	buf  []byte
	size int64 // written and buffered
	sum  uint32
	err  error
}

// flushIfLarge writes when an eighth of the file so far is buffered, within these bounds in bytes. So a
// small file needs only a small buffer.
const (
	minFlush = 16 << 10
	maxFlush = 256 << 10
)

// add appends p to the buffer and adds its length to size.
func (o *output) add(p ...byte) {
	o.buf = append(o.buf, p...)
	o.size += int64(len(p))
}

// flush writes the buffer. After a write error it discards all data.
func (o *output) flush() {
	if o.err == nil && len(o.buf) > 0 {
		o.sum = crc32.Update(o.sum, castagnoli, o.buf)
		_, o.err = o.w.Write(o.buf)
	}
	o.buf = o.buf[:0]
}

func (o *output) flushIfLarge() {
	if int64(len(o.buf)) >= min(max(o.size/8, minFlush), maxFlush) {
		o.flush()
	}
}
