package stage

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"

	"github.com/weirstream/weir/internal/encoding/wire"
	"github.com/weirstream/weir/internal/engine/graph"
)

const (
	// maxWireRecords bounds the records of an encoded batch. No writer makes a larger one.
	maxWireRecords = 16 * batchMax
	// maxFreeDecoded bounds the decoded batches that a codec keeps for reuse.
	maxFreeDecoded = 256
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

// batchSource is an EdgeFactory that creates the batches of a BatchCodec.
type batchSource interface {
	// batches returns a function that returns an empty batch, which may be a recycled one.
	batches() func() Batch
}

func (HashEdge[K, T]) batches() func() Batch {
	free := newKeyedFreeList[K, T](maxFreeDecoded)
	return func() Batch {
		if b := free.take(); b != nil {
			return b
		}
		return &KeyedRows[K, T]{freeList: free}
	}
}

func (SpreadEdge[T]) batches() func() Batch {
	free := &freeList[Rows[T]]{pointers: hasPointers[T](), max: maxFreeDecoded}
	return func() Batch {
		if b := free.take(); b != nil {
			return b
		}
		return &Rows[T]{freeList: free}
	}
}

func (CustomEdge[T]) batches() func() Batch { return SpreadEdge[T]{}.batches() }

// RecordType returns the type of the records on an edge.
func RecordType(e graph.Edge) reflect.Type {
	vals, _ := reflect.TypeOf(e.Body.(batchSource).batches()()).Elem().FieldByName("Vals")
	return vals.Type.Elem()
}

// batchCodec reaches the columns of a batch by reflection, once per batch, so that jobs compile no
// generic code for it. A batch is its count, its times, and then its other columns.
type batchCodec struct {
	// edge names the edge in errors.
	edge  string
	typ   reflect.Type
	take  func() Batch
	times []int
	// columns are the hashes and keys of a keyed batch, and the records.
	columns []wireColumn
}

type wireColumn struct {
	// field is the index sequence of the column in the batch.
	field []int
	codec *wire.Codec
}

// NewBatchCodec returns a codec for the edge e of g. It fails if the keys or the records of the edge
// cannot travel between processes.
func NewBatchCodec(g *graph.Graph, e graph.CrossEdge) (BatchCodec, error) {
	name := fmt.Sprintf("%s: the edge from %q (%s) to %q", e.Consumer.Site, e.Producer.ID, e.Producer.Site, e.Consumer.ID)
	if e.Edge.Tag != "" {
		name += fmt.Sprintf(" for side output %q", e.Edge.Tag)
	}
	source, ok := e.Edge.Body.(batchSource)
	if !ok {
		return nil, fmt.Errorf("%s is a %T, which cannot cross processes", name, e.Edge.Body)
	}
	customs := make(map[reflect.Type]wire.Custom, len(g.WireCodecs))
	for t, custom := range g.WireCodecs {
		customs[t] = custom.(wire.Custom)
	}
	records, err := newBatchCodec(name, source, customs)
	aggregating, ok := source.(interface{ partials() batchSource })
	if err != nil || !ok {
		return records, err
	}
	// Keys and accumulators need no codec of the user.
	partials, err := newBatchCodec(name, aggregating.partials(), nil)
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

func newBatchCodec(name string, source batchSource, customs map[reflect.Type]wire.Custom) (BatchCodec, error) {
	c := &batchCodec{edge: name, take: source.batches()}
	c.typ = reflect.TypeOf(c.take())
	times, _ := c.typ.Elem().FieldByName("Times")
	c.times = times.Index
	for _, column := range []string{"Hashes", "Keys", "Vals"} {
		f, ok := c.typ.Elem().FieldByName(column)
		if !ok {
			continue
		}
		applied := customs
		if column == "Hashes" {
			applied = nil // A codec of the user for uint32 is not meant for hashes.
		}
		codec, err := wire.Compile(f.Type.Elem(), applied)
		if err != nil {
			return nil, fmt.Errorf("%s cannot send its records to another process: %w; %s", name, err, wireRemedy(err))
		}
		c.columns = append(c.columns, wireColumn{f.Index, codec})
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

func (c *batchCodec) Append(dst []byte, b Batch) ([]byte, error) {
	v, n := reflect.ValueOf(b), b.Len()
	if v.Type() != c.typ || n > maxWireRecords {
		return dst, fmt.Errorf("%s cannot send a %T of %d records", c.edge, b, n)
	}
	v = v.Elem()
	out := appendTimes(binary.AppendUvarint(dst, uint64(n)), (*c.timesOf(v))[:n])
	for _, column := range c.columns {
		var err error
		if out, err = column.codec.Append(out, v.FieldByIndex(column.field).UnsafePointer(), n); err != nil {
			return dst, fmt.Errorf("%s cannot send a record: %w", c.edge, err)
		}
	}
	return out, nil
}

func (c *batchCodec) timesOf(batch reflect.Value) *[]int64 {
	return (*[]int64)(batch.FieldByIndex(c.times).Addr().UnsafePointer())
}

func (c *batchCodec) Decode(src []byte) (Batch, error) {
	b := c.take()
	if err := c.fill(reflect.ValueOf(b).Elem(), src); err != nil {
		b.Recycle()
		return nil, fmt.Errorf("%s cannot receive a batch: %w", c.edge, err)
	}
	return b, nil
}

func (c *batchCodec) fill(batch reflect.Value, src []byte) (err error) {
	count, size := binary.Uvarint(src)
	if size <= 0 || count > maxWireRecords {
		return fmt.Errorf("%w: invalid number of records", wire.ErrMalformed)
	}
	n, times := int(count), c.timesOf(batch)
	*times = slices.Grow(*times, n)[:n]
	if src, err = decodeTimes(src[size:], *times); err != nil {
		return err
	}
	for _, column := range c.columns {
		if n*column.codec.MinSize() > len(src) {
			return fmt.Errorf("%w: it ends early", wire.ErrMalformed)
		}
		v := batch.FieldByIndex(column.field)
		v.Grow(n)
		v.SetLen(n)
		if src, err = column.codec.Decode(src, v.UnsafePointer(), n); err != nil {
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
	if len(src) < 9 || len(src)-9 < len(times)*int(src[8]) {
		return nil, fmt.Errorf("%w: it ends early", wire.ErrMalformed)
	}
	low, width, src := int64(binary.LittleEndian.Uint64(src)), int(src[8]), src[9:]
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
