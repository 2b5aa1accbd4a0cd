package file

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/encoding/varint"
)

// Begin is the value of Split.Next before anything has been read.
const Begin int64 = -1

// Whole is the value of Split.To for a split that extends to the end of a compressed file, whose
// decompressed length is unknown.
const Whole int64 = math.MaxInt64

// Split is a file, or a range of one.
type Split struct {
	// Info describes the file at its discovery. The file must be unchanged when it is read.
	Info
	// From and To are the range of bytes, To exclusive.
	From, To int64
	// Next is the position of the next record, or Begin. The format decides whether it is a byte
	// offset or a record number. Block is a second component of the position, for formats that need
	// it.
	Next, Block int64
}

// SplitID returns path and offset as "logs/a.log@0". If the path is not UTF-8, the id is
// a quoted Go string, so that it survives being stored as JSON.
func (s Split) SplitID() string {
	id := s.Path + "@" + strconv.FormatInt(s.From, 10)
	if !utf8.ValidString(id) {
		return strconv.Quote(id)
	}
	return id
}

// Position returns the read position in human-readable form.
func (s Split) Position() string {
	switch {
	case s.Next == Begin:
		return "the beginning"
	case s.Block > 0:
		return fmt.Sprintf("position %d of block %d", s.Next, s.Block)
	}
	return "position " + strconv.FormatInt(s.Next, 10)
}

// At returns a copy of the split with the given position.
func (s Split) At(next, block int64) Split {
	s.Next, s.Block = next, block
	return s
}

// cut divides a file into splits of at most size bytes. A size of 0 means no limit.
func cut(f Info, size int64) []Split {
	if size <= 0 || f.Size <= size {
		return []Split{{Info: f, To: f.Size, Next: Begin}}
	}
	// Use ranges of equal size, so that the last range is not tiny.
	n := (f.Size-1)/size + 1
	splits := make([]Split, 0, n)
	for i := range n {
		splits = append(splits, Split{Info: f, From: rangeStart(f.Size, i, n), To: rangeStart(f.Size, i+1, n), Next: Begin})
	}
	return splits
}

// rangeStart returns the offset of the i-th of n equal ranges of size bytes.
func rangeStart(size, i, n int64) int64 { return size/n*i + min(i, size%n) }

// Enumeration is the state of the enumerator.
type Enumeration struct {
	// Started is true if the first discovery is done.
	Started bool
	// Digests describes the files that a source with [Watch] remembers. A wrapper of the source must pass it on unchanged.
	Digests []byte
	// Seen holds further files that count as read. So does each file of the next listing that was modified before Horizon
	// and is not remembered. The source moves both to Digests. They come from an earlier release, or from a wrapper.
	Seen    []Info
	Horizon time.Time
	// Unassigned holds the splits that are not assigned to a reader.
	Unassigned []Split

	// notes holds the rest of the state. If a wrapper drops it, the source notices fewer changes of its input.
	notes []Info
}

// Remembered returns the number of files that the source remembers.
func (e Enumeration) Remembered() int { return len(e.Digests)/recordBytes + len(e.Seen) }

type splitCodec struct{}

func (splitCodec) Format() codec.Format { return codec.Format{ID: "weir.file.split", Version: 1} }

func (splitCodec) Append(dst []byte, s Split) ([]byte, error) { return appendSplit(dst, s), nil }

func (splitCodec) Decode(src []byte) (Split, error) {
	r := &varint.Reader{Rest: src}
	s := decodeSplit(r)
	if err := r.End(); err != nil {
		return Split{}, fmt.Errorf("cannot decode the split of a file source: %w", err)
	}
	return s, nil
}

type enumerationCodec struct{}

func (enumerationCodec) Format() codec.Format {
	return codec.Format{ID: "weir.file.enumeration", Version: 1}
}

func (enumerationCodec) Append(dst []byte, e Enumeration) ([]byte, error) {
	started := int64(0)
	if e.Started {
		started = 1
	}
	dst = binary.AppendVarint(dst, started)
	dst = appendTime(dst, e.Horizon)
	seen := slices.Concat(e.Seen, e.notes)
	dst = binary.AppendVarint(dst, int64(len(seen)))
	for _, f := range seen {
		dst = appendInfo(dst, f)
	}
	dst = binary.AppendVarint(dst, int64(len(e.Unassigned)))
	for _, s := range e.Unassigned {
		dst = appendSplit(dst, s)
	}
	if len(e.Digests) > 0 {
		dst = binary.AppendVarint(dst, int64(len(e.Digests)))
		dst = append(dst, e.Digests...)
	}
	return dst, nil
}

func (enumerationCodec) Decode(src []byte) (Enumeration, error) {
	r := &varint.Reader{Rest: src}
	e := Enumeration{Started: r.Int64() == 1, Horizon: decodeTime(r)}
	for range r.Count() {
		if f := decodeInfo(r); isNote(f) {
			e.notes = append(e.notes, f)
		} else {
			e.Seen = append(e.Seen, f)
		}
	}
	e.notes = withHorizon(e.notes, e.Horizon)
	for range r.Count() {
		e.Unassigned = append(e.Unassigned, decodeSplit(r))
	}
	if len(r.Rest) > 0 {
		e.Digests = decodeDigests(r)
	}
	if err := r.End(); err != nil {
		return Enumeration{}, fmt.Errorf("cannot decode the enumerator state of a file source: %w", err)
	}
	return e, nil
}

func appendSplit(dst []byte, s Split) []byte {
	dst = appendInfo(dst, s.Info)
	for _, v := range [...]int64{s.From, s.To, s.Next, s.Block} {
		dst = binary.AppendVarint(dst, v)
	}
	return dst
}

func appendInfo(dst []byte, f Info) []byte {
	dst = varint.AppendString(dst, f.Path)
	dst = binary.AppendVarint(dst, f.Size)
	return appendTime(dst, f.ModTime)
}

// appendTime encodes seconds and nanoseconds separately, because file systems can hold times
// outside the range of int64 nanoseconds.
func appendTime(dst []byte, t time.Time) []byte {
	dst = binary.AppendVarint(dst, t.Unix())
	return binary.AppendVarint(dst, int64(t.Nanosecond()))
}

func decodeTime(r *varint.Reader) time.Time {
	sec, nano := r.Int64(), r.Int64()
	if nano < 0 || nano >= int64(time.Second) {
		r.Fail(fmt.Errorf("invalid time: %d nanoseconds is not within a second", nano))
	}
	return time.Unix(sec, nano)
}

func decodeInfo(r *varint.Reader) Info {
	f := Info{Path: r.Text(), Size: r.Int64(), ModTime: decodeTime(r)}
	if f.Size < 0 {
		r.Fail(fmt.Errorf("invalid file size %d", f.Size))
	}
	return f
}

func decodeSplit(r *varint.Reader) Split {
	s := Split{Info: decodeInfo(r), From: r.Int64(), To: r.Int64(), Next: r.Int64(), Block: r.Int64()}
	if s.From < 0 || s.To < s.From || s.Next < Begin || s.Block < 0 {
		r.Fail(fmt.Errorf("invalid range %d to %d with position %d, block %d", s.From, s.To, s.Next, s.Block))
	}
	return s
}
