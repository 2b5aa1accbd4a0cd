package parquet

import (
	"encoding/binary"
	"fmt"

	meta "github.com/parquet-go/parquet-go/format"
)

// plainDictionary is the dictionary encoding of format version 1, which many writers still use.
const plainDictionary = meta.PlainDictionary //nolint:staticcheck // Only writing it is deprecated.

var errEncoding = corrupt("the content of a page is invalid")

// values decodes the values of a page one at a time. The decoders of parquet-go
// expand a whole page at once, which lets a few bytes claim gigabytes.
type values interface {
	// next returns a value as the PLAIN encoding stores it, but without a length
	// and with one byte for a boolean. It is valid until the next call.
	next() ([]byte, error)
}

func newValues(n *node, encoding meta.Encoding, data []byte, d *dictionary) (values, error) {
	boolean := n.physical == meta.Boolean
	binaryType := n.physical == meta.ByteArray || n.physical == meta.FixedLenByteArray
	switch {
	case len(data) == 0: // only nulls
		return &plainValues{}, nil
	case encoding == meta.Plain && boolean:
		return &boolValues{runs{width: 1, packed: data, left: 8 * int64(len(data))}}, nil
	case encoding == meta.Plain:
		return &plainValues{data, n.width}, nil
	case encoding == meta.RLE && boolean:
		bits, _, err := cutLevels(data, meta.RLE, 1, 0)
		return &boolValues{bits}, err
	case encoding == plainDictionary || encoding == meta.RLEDictionary:
		if data[0] > 32 {
			return nil, errEncoding
		}
		return &dictionaryValues{d, runs{width: int(data[0]), data: data[1:]}}, nil
	case encoding == meta.ByteStreamSplit && n.width > 0 && !boolean:
		if len(data)%n.width != 0 {
			return nil, errEncoding
		}
		return &splitValues{data: data, count: len(data) / n.width, value: make([]byte, n.width)}, nil
	case encoding == meta.DeltaBinaryPacked && n.storedAsInteger():
		d, err := newDeltas(data)
		return &deltaValues{deltas: d, width: n.width}, err
	case (encoding == meta.DeltaLengthByteArray || encoding == meta.DeltaByteArray) && binaryType:
		return newDeltaBytes(data, encoding == meta.DeltaByteArray, n.width)
	}
	return nil, fmt.Errorf("the encoding %s is not supported for the type %s", encoding, n.physical)
}

type plainValues struct {
	data  []byte
	width int
}

func (p *plainValues) next() ([]byte, error) {
	data, n := p.data, uint64(p.width)
	if n == 0 {
		if len(data) < 4 {
			return nil, errEncoding
		}
		data, n = data[4:], uint64(binary.LittleEndian.Uint32(data))
	}
	if n > uint64(len(data)) {
		return nil, errEncoding
	}
	p.data = data[n:]
	return data[:n], nil
}

var boolBytes = []byte{0, 1}

type boolValues struct{ bits runs }

func (b *boolValues) next() ([]byte, error) {
	bit := b.bits.next()
	if bit < 0 {
		return nil, errEncoding
	}
	return boolBytes[bit&1:][:1], nil
}

// splitValues decodes BYTE_STREAM_SPLIT: all first bytes, all second bytes, and so on.
type splitValues struct {
	data, value []byte
	count, at   int
}

func (s *splitValues) next() ([]byte, error) {
	if s.at == s.count {
		return nil, errEncoding
	}
	for i := range s.value {
		s.value[i] = s.data[i*s.count+s.at]
	}
	s.at++
	return s.value, nil
}

// dictionary holds the distinct values of a column chunk.
type dictionary struct {
	data    []byte
	count   int
	width   int
	boolean bool
	offsets []byte // if width is 0, a uint32 for each value: where its length is in data
}

func (d *dictionary) index(in *input, n *node, data []byte, count int) (err error) {
	d.width, d.boolean = n.width, n.physical == meta.Boolean
	most := len(data) / 4
	if d.boolean {
		most = 8 * len(data)
	} else if d.width > 0 {
		most = len(data) / d.width
	}
	if count < 0 || count > most {
		return errEncoding
	}
	d.count = count
	if d.width > 0 {
		return nil
	}
	if d.offsets, err = in.resize(d.offsets, 4*count); err != nil {
		return err
	}
	plain := plainValues{data: data}
	for i := range count {
		binary.LittleEndian.PutUint32(d.offsets[4*i:], uint32(len(data)-len(plain.data)))
		if _, err := plain.next(); err != nil {
			return err
		}
	}
	return nil
}

type dictionaryValues struct {
	*dictionary
	indexes runs
}

func (d *dictionaryValues) next() ([]byte, error) {
	i := int(d.indexes.next())
	switch {
	case i < 0 || i >= d.count:
		return nil, errEncoding
	case d.boolean:
		return boolBytes[d.data[i/8]>>(i%8)&1:][:1], nil
	case d.width > 0:
		return d.data[i*d.width:][:d.width], nil
	}
	value := d.data[binary.LittleEndian.Uint32(d.offsets[4*i:]):]
	return value[4:][:binary.LittleEndian.Uint32(value)], nil
}
