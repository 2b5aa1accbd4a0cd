package keylog

import (
	"encoding/binary"
	"math"

	"github.com/weirstream/weir/internal/state/memory"
)

// Record is a key with its value. The bytes of a record from a log are valid until it is dropped.
type Record struct {
	Hash uint32
	// Snapshots is the number of snapshots that were taken before the record was appended.
	Snapshots uint32
	// At is the time at which the value was written, in milliseconds.
	At         int64
	Key, Value []byte
}

const (
	// A stored record begins with its hash (4 bytes), its time (4), its snapshot number (2) and two lengths.
	headerBytes = 12
	// maxLength bounds a key and a value.
	maxLength = math.MaxUint8
)

func (r *Record) size() int { return headerBytes + len(r.Key) + len(r.Value) }

// block is a block of the arena with consecutive records. They hold their times and snapshot numbers as differences to
// those of the first.
type block struct {
	at        int64
	snapshots uint32
	handle    memory.Handle
	// previousEnd is the number of bytes in the block before this one, which is known only when that is full.
	previousEnd uint32
}

// canEncode reports whether the differences of a record fit into its header.
func (b *block) canEncode(r *Record) bool {
	at := r.At - b.at
	return at == int64(int32(at)) && r.Snapshots-b.snapshots <= math.MaxUint16
}

func (b *block) encode(dst []byte, r *Record) []byte {
	dst = binary.LittleEndian.AppendUint32(dst, r.Hash)
	dst = binary.LittleEndian.AppendUint32(dst, uint32(r.At-b.at))
	dst = binary.LittleEndian.AppendUint16(dst, uint16(r.Snapshots-b.snapshots))
	dst = append(dst, byte(len(r.Key)), byte(len(r.Value)))
	dst = append(dst, r.Key...)
	return append(dst, r.Value...)
}

// decode sets *r to the record at the start of src, and returns its size.
func (b *block) decode(r *Record, src []byte) (size int) {
	header := src[:headerBytes]
	r.Hash = binary.LittleEndian.Uint32(header)
	r.At = b.at + int64(int32(binary.LittleEndian.Uint32(header[4:])))
	r.Snapshots = b.snapshots + uint32(binary.LittleEndian.Uint16(header[8:]))
	keyEnd := headerBytes + int(header[10])
	size = keyEnd + int(header[11])
	r.Key, r.Value = src[headerBytes:keyEnd], src[keyEnd:size]
	return size
}

// A location is the number of a record's block, modulo 2^18, and then the record's offset in that block.
type location uint32

const (
	offsetBits = 14
	// maxBlocks is the number of blocks that locations tell apart.
	maxBlocks = 1 << (32 - offsetBits)
)

// records is the sequence of a log's records.
type records struct {
	blocks []block
	// dropped counts the blocks before the first.
	dropped uint32
	// start is the offset of the oldest record in the first block, and end is the number of bytes in the last.
	start, end uint32
	count      uint32
	// newest is Record.Snapshots of the newest record.
	newest uint32
}

// Len returns the number of records.
func (s *records) Len() int { return int(s.count) }

func (s *records) locate(block int, offset uint32) location {
	return location((s.dropped+uint32(block))<<offsetBits | offset)
}

// resolve is the inverse of locate.
func (s *records) resolve(at location) (block int, offset uint32) {
	number := uint32(at) >> offsetBits
	return int((number - s.dropped) % maxBlocks), uint32(at) % (1 << offsetBits)
}

// endOf returns the number of bytes in a block.
func (s *records) endOf(block int) uint32 {
	if block == len(s.blocks)-1 {
		return s.end
	}
	return s.blocks[block+1].previousEnd
}

// prefetch starts to load a record of a usual size.
func (s *records) prefetch(v memory.View, at location) {
	const usualSize = 64
	block, offset := s.resolve(at)
	v.PrefetchRange(s.blocks[block].handle, int(offset), usualSize)
}

// read sets *r to the record at an offset of a block, and returns the offset after it.
func (s *records) read(r *Record, v memory.View, block int, offset uint32) (next uint32) {
	b := &s.blocks[block]
	return offset + uint32(b.decode(r, v.Range(b.handle, int(offset), int(s.endOf(block)))))
}
