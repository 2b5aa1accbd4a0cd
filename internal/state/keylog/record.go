package keylog

import (
	"encoding/binary"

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
	// maxContent bounds the key and the value of a record, so that little of a block stays unused.
	maxContent = 1 << 10
	// maxHeader is the size of a hash, two lengths, a snapshot number and a time.
	maxHeader = 4 + 2*binary.MaxVarintLen16 + binary.MaxVarintLen32 + binary.MaxVarintLen64
)

// block is a block of the arena with consecutive records. They hold their times and snapshot numbers as differences to
// those of the first.
type block struct {
	at        int64
	snapshots uint32
	handle    memory.Handle
	// previousEnd is the number of bytes in the block before this one, which is known only when that is full.
	previousEnd uint32
}

func (b *block) encode(dst []byte, r *Record) []byte {
	dst = binary.LittleEndian.AppendUint32(dst, r.Hash)
	dst = binary.AppendUvarint(dst, uint64(r.Snapshots-b.snapshots))
	dst = binary.AppendVarint(dst, r.At-b.at)
	dst = binary.AppendUvarint(dst, uint64(len(r.Key)))
	dst = binary.AppendUvarint(dst, uint64(len(r.Value)))
	dst = append(dst, r.Key...)
	return append(dst, r.Value...)
}

// decode sets *r to the record at the start of src, and returns its size.
func (b *block) decode(r *Record, src []byte) (size int) {
	size = 4
	snapshots, n := binary.Uvarint(src[size:])
	size += n
	at, n := binary.Varint(src[size:])
	size += n
	keyBytes, n := binary.Uvarint(src[size:])
	size += n
	valueBytes, n := binary.Uvarint(src[size:])
	size += n
	r.Hash = binary.LittleEndian.Uint32(src)
	r.Snapshots = b.snapshots + uint32(snapshots)
	r.At = b.at + at
	r.Key = src[size:][:keyBytes]
	r.Value = src[size+len(r.Key):][:valueBytes]
	return size + len(r.Key) + len(r.Value)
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

// read sets *r to the record at an offset of a block, and returns the offset after it.
func (s *records) read(r *Record, v memory.View, block int, offset uint32) (next uint32) {
	b := &s.blocks[block]
	return offset + uint32(b.decode(r, v.Range(b.handle, int(offset), int(s.endOf(block)))))
}
