package stage

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"
	"unsafe"

	"github.com/weirstream/weir/internal/encoding/wire"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/gotype/erased"
)

const (
	// maxWireRecords bounds the records of an encoded batch. No writer makes a larger one.
	maxWireRecords = 16 * batchMax
)

// BatchCodec turns the batches of one edge into bytes for another process of the same program, and
// back. Only one goroutine at a time may use it. Each encoded batch is complete in itself, so any
// codec of the edge decodes it. A panic of a marshaler or of a codec of the user becomes an error.
type BatchCodec interface {
	// Append appends the encoding of b to dst. It does not recycle b. On an error it returns dst.
	Append(dst []byte, b Batch) ([]byte, error)
	// Decode decodes exactly src. The batch does not alias src, and any goroutine may deliver and
	// recycle it.
	Decode(src []byte) (Batch, error)
	// Signature describes the structure of the edge's types. It is equal in all processes of one
	// program on amd64 and arm64.
	Signature() string
}

// batchCodec encodes a batch as its count, its times, its hashes and keys if it is keyed, and its records.
type batchCodec struct {
	// edge names the edge in errors.
	edge string
	// free supplies batches without a capacity, which grow as they are filled.
	free *freeList
	// columns are in the order of Rows.columns.
	columns []wireColumn
}

type wireColumn struct {
	typ   *erased.Type
	codec *wire.Codec
}

// columns returns the columns of a batch after its times. Unless it is keyed, only the last is used.
func (b *Rows) columns() [3]*erased.Slice {
	return [3]*erased.Slice{(*erased.Slice)(unsafe.Pointer(&b.Hashes)), &b.Keys, &b.Vals}
}

// NewBatchCodec returns a codec for the edge e of g. It fails if the keys or the records of the edge
// cannot travel between processes.
func NewBatchCodec(g *graph.Graph, e graph.CrossEdge) (BatchCodec, error) {
	name := fmt.Sprintf("%s: the edge from %q (%s) to %q", e.Consumer.Site, e.Producer.ID, e.Producer.Site, e.Consumer.ID)
	if e.Edge.Tag != "" {
		name += fmt.Sprintf(" for side output %q", e.Edge.Tag)
	}
	source, ok := e.Edge.Body.(EdgeFactory)
	if !ok {
		return nil, fmt.Errorf("%s is a %T, which cannot cross processes", name, e.Edge.Body)
	}
	customs := make(map[reflect.Type]wire.Custom, len(g.WireCodecs))
	for t, custom := range g.WireCodecs {
		customs[t] = custom.(wire.Custom)
	}
	records, err := newBatchCodec(name, source.Layout(), customs)
	aggregating, ok := source.(*AggregatingEdge)
	if err != nil || !ok {
		return records, err
	}
	// Keys and accumulators need no codec of the user.
	partials, err := newBatchCodec(name, aggregating.partials.layout, nil)
	return aggregatingCodec{records, partials}, err
}

// aggregatingCodec holds the codecs of the records and of the partial aggregates of an AggregatingEdge.
// A batch begins with the index of its codec.
type aggregatingCodec [2]BatchCodec

func (c aggregatingCodec) Signature() string { return c[0].Signature() + " or " + c[1].Signature() }

func (c aggregatingCodec) Append(dst []byte, b Batch) ([]byte, error) {
	var index byte
	if HoldsPartials(b) {
		index = 1
	}
	out, err := c[index].Append(append(dst, index), b)
	if err != nil {
		return dst, err
	}
	return out, nil
}

func (c aggregatingCodec) Decode(src []byte) (Batch, error) {
	if len(src) == 0 || int(src[0]) >= len(c) {
		return nil, fmt.Errorf("%w: invalid kind of batch", wire.ErrMalformed)
	}
	return c[src[0]].Decode(src[1:])
}

func newBatchCodec(name string, layout *Layout, customs map[reflect.Type]wire.Custom) (BatchCodec, error) {
	c := &batchCodec{edge: name, free: freeListUpTo(layout, 0)}
	types := []*erased.Type{layout.Records}
	if layout.Keys != nil {
		types = []*erased.Type{erased.Of[uint32](), layout.Keys, layout.Records}
	}
	for i, t := range types {
		applied := customs
		if i == 0 && layout.Keys != nil {
			applied = nil // A codec of the user for uint32 is not meant for hashes.
		}
		codec, err := wire.Compile(t.Reflect, applied)
		if err != nil {
			return nil, fmt.Errorf("%s cannot send its records to another process: %w; %s", name, err, wireRemedy(err))
		}
		c.columns = append(c.columns, wireColumn{t, codec})
	}
	return c, nil
}

func wireRemedy(err error) string {
	refused, ok := errors.AsType[*wire.RefusedError](err)
	switch {
	case !ok || refused.Path == "":
		return "use another type, or give it a codec with stream.WireCodec(job, codec)"
	case refused.Holder == nil:
		return fmt.Sprintf("use another type, or give %v a codec with stream.WireCodec(job, codec)", refused.Part)
	default:
		return fmt.Sprintf("remove that field, or give %v or %v a codec with stream.WireCodec(job, codec)", refused.Part, refused.Holder)
	}
}

func (c *batchCodec) Signature() string {
	s := "batch"
	for _, column := range c.columns {
		s += " " + column.codec.Signature()
	}
	return s
}

func (c *batchCodec) Append(dst []byte, batch Batch) ([]byte, error) {
	b, ok := batch.(*Rows)
	if !ok || !b.Layout.equals(c.free.layout) || b.Len() > maxWireRecords {
		return dst, fmt.Errorf("%s cannot send a batch of another type or of %d records", c.edge, batch.Len())
	}
	out := binary.AppendUvarint(dst, uint64(b.Len()))
	out = appendTimes(out, b.Times)
	all := b.columns()
	for i, values := range all[len(all)-len(c.columns):] {
		var err error
		if out, err = c.columns[i].codec.Append(out, values.RawFirst(), b.Len()); err != nil {
			return dst, fmt.Errorf("%s cannot send a record: %w", c.edge, err)
		}
	}
	return out, nil
}

// equals reports whether two layouts have the same types of records and of keys.
func (l *Layout) equals(o *Layout) bool {
	if l.Records.Reflect != o.Records.Reflect {
		return false
	}
	if l.Keys == nil || o.Keys == nil {
		return l.Keys == o.Keys
	}
	return l.Keys.Reflect == o.Keys.Reflect
}

func (c *batchCodec) Decode(src []byte) (Batch, error) {
	b := c.free.take(0)
	if err := c.fill(b, src); err != nil {
		b.Recycle()
		return nil, fmt.Errorf("%s cannot receive a batch: %w", c.edge, err)
	}
	return b, nil
}

func (c *batchCodec) fill(b *Rows, src []byte) (err error) {
	count, size := binary.Uvarint(src)
	// Equal times take no bytes, so the length of src does not bound the memory for a corrupt count.
	if size <= 0 || count > maxWireRecords {
		return fmt.Errorf("%w: invalid number of records", wire.ErrMalformed)
	}
	n := int(count)
	all := b.columns()
	b.Times = slices.Grow(b.Times, n)[:n]
	if src, err = decodeTimes(src[size:], b.Times); err != nil {
		return err
	}
	for i, values := range all[len(all)-len(c.columns):] {
		column := c.columns[i]
		// This precedes the allocation, which a corrupt count could otherwise make large.
		if n*column.codec.MinSize() > len(src) {
			return fmt.Errorf("%w: it ends early", wire.ErrMalformed)
		}
		if values.Cap < n {
			*values = column.typ.Make(max(n, 2*values.Cap))
		}
		values.Len = n
		if src, err = column.codec.Decode(src, values.RawFirst(), n); err != nil {
			return err
		}
	}
	if len(src) > 0 {
		return fmt.Errorf("%w: %d bytes follow the batch", wire.ErrMalformed, len(src))
	}
	return nil
}

// appendTimes writes the lowest time, a width of 0, 2 or 8 bytes, and the distance of each time from
// the lowest in that width. The times of a batch are mostly equal or close.
func appendTimes(dst []byte, times []int64) []byte {
	if len(times) == 0 {
		return dst
	}
	low, high := times[0], times[0]
	for _, t := range times {
		low, high = min(low, t), max(high, t)
	}
	dst = binary.LittleEndian.AppendUint64(dst, uint64(low))
	switch span := uint64(high - low); {
	case span == 0:
		return append(dst, 0)
	case span <= math.MaxUint16:
		dst = append(dst, 2)
		for _, t := range times {
			dst = binary.LittleEndian.AppendUint16(dst, uint16(t-low))
		}
	default:
		dst = append(dst, 8)
		for _, t := range times {
			dst = binary.LittleEndian.AppendUint64(dst, uint64(t-low))
		}
	}
	return dst
}

func decodeTimes(src []byte, times []int64) (rest []byte, err error) {
	if len(times) == 0 {
		return src, nil
	}
	const header = 8 + 1 // The lowest time and the width.
	if len(src) < header || len(src)-header < len(times)*int(src[8]) {
		return nil, fmt.Errorf("%w: it ends early", wire.ErrMalformed)
	}
	low := int64(binary.LittleEndian.Uint64(src))
	width := int(src[8])
	src = src[header:]
	switch width {
	case 0:
		for i := range times {
			times[i] = low
		}
	case 2:
		for i := range times {
			times[i] = low + int64(binary.LittleEndian.Uint16(src[2*i:]))
		}
	case 8:
		for i := range times {
			times[i] = low + int64(binary.LittleEndian.Uint64(src[8*i:]))
		}
	default:
		return nil, fmt.Errorf("%w: invalid width of times", wire.ErrMalformed)
	}
	return src[len(times)*width:], nil
}
