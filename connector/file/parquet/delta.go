package parquet

import (
	"encoding/binary"
	"math"
)

// deltas decodes DELTA_BINARY_PACKED: a first integer, and then blocks of
// differences, each divided into miniblocks of one bit width.
type deltas struct {
	data       []byte // what follows the current miniblock
	miniblocks int64  // in a block
	perMini    int64  // integers in a miniblock
	left       int64
	value      int64
	started    bool

	minDelta int64
	widths   []byte // of the block's remaining miniblocks
	packed   []byte
	width    int
	bit      int64
	miniLeft int64
}

func newDeltas(data []byte) (deltas, error) {
	var header [3]int64 // integers in a block, miniblocks in a block, integers in all
	for i := range header {
		v, n := binary.Uvarint(data)
		if n <= 0 || v > math.MaxInt32 {
			return deltas{}, errEncoding
		}
		header[i], data = int64(v), data[n:]
	}
	first, n := binary.Varint(data)
	if n <= 0 || header[0] == 0 || header[1] == 0 || header[0]%(8*header[1]) != 0 {
		return deltas{}, errEncoding
	}
	return deltas{data: data[n:], miniblocks: header[1], perMini: header[0] / header[1], left: header[2], value: first}, nil
}

func (d *deltas) next() (int64, bool) {
	if d.left == 0 || d.started && d.miniLeft == 0 && !d.startMiniblock() {
		return 0, false
	}
	if d.started {
		d.value += d.minDelta + int64(unpack(d.packed, d.bit, d.width))
		d.bit += int64(d.width)
		d.miniLeft--
	}
	d.started = true
	d.left--
	return d.value, true
}

func (d *deltas) startMiniblock() bool {
	if len(d.widths) == 0 {
		minDelta, n := binary.Varint(d.data)
		if n <= 0 || d.miniblocks > int64(len(d.data)-n) {
			return false
		}
		d.minDelta = minDelta
		d.widths = d.data[n:][:d.miniblocks]
		d.data = d.data[n:][d.miniblocks:]
	}
	width, size := int64(d.widths[0]), int64(len(d.data))
	d.miniLeft = min(d.perMini, d.left)
	if width > 64 || d.miniLeft*width > 8*size {
		return false
	}
	d.width = int(width)
	d.widths = d.widths[1:]
	d.bit = 0
	d.packed, d.data = d.data, d.data[min(d.perMini*width/8, size):]
	return true
}

// cutDeltas splits encoded integers from the beginning of data.
func cutDeltas(data []byte) (deltas, []byte, error) {
	d, err := newDeltas(data)
	end := d
	for end.left--; end.left > 0; end.left -= end.miniLeft {
		if !end.startMiniblock() {
			return d, nil, errEncoding
		}
	}
	return d, end.data, err
}

type deltaValues struct {
	deltas deltas
	width  int
	value  [8]byte
}

func (d *deltaValues) next() ([]byte, error) {
	v, ok := d.deltas.next()
	if !ok {
		return nil, errEncoding
	}
	binary.LittleEndian.PutUint64(d.value[:], uint64(v))
	return d.value[:d.width], nil
}

// deltaBytes decodes DELTA_LENGTH_BYTE_ARRAY and, with prefixes that each value
// shares with the one before, DELTA_BYTE_ARRAY.
type deltaBytes struct {
	prefixed          bool
	prefixes, lengths deltas
	data, value       []byte
	width             int
}

func newDeltaBytes(data []byte, prefixed bool, width int) (_ values, err error) {
	d := &deltaBytes{prefixed: prefixed, width: width}
	if prefixed {
		if d.prefixes, data, err = cutDeltas(data); err != nil {
			return nil, err
		}
	}
	d.lengths, d.data, err = cutDeltas(data)
	return d, err
}

func (d *deltaBytes) next() ([]byte, error) {
	length, ok := d.lengths.next()
	n := int(int32(length))
	if !ok || n < 0 || n > len(d.data) {
		return nil, errEncoding
	}
	value := d.data[:n]
	d.data = d.data[n:]
	if d.prefixed {
		prefix, ok := d.prefixes.next()
		if n = int(int32(prefix)); !ok || n < 0 || n > len(d.value) {
			return nil, errEncoding
		}
		d.value = append(d.value[:n], value...)
		value = d.value
	}
	if d.width > 0 && len(value) != d.width {
		return nil, errEncoding
	}
	return value, nil
}
