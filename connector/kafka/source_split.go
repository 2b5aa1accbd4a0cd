package kafka

import (
	"encoding/binary"
	"fmt"
	"strconv"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/encoding/varint"
)

// Split is a partition of a topic, with the range of offsets that remains to be read.
type Split struct {
	Topic string
	// TopicID distinguishes the topic from a recreated topic of the same name. It is zero if the
	// brokers have no topic ids.
	TopicID   [16]byte
	Partition int32
	// Next is the offset of the next record to read.
	Next int64
	// Stop is the first offset that is not read, or NoStop.
	Stop int64
	// LeaderEpoch is the leader epoch of the last record read, or -1 if it is unknown. It is used
	// to detect log truncation.
	LeaderEpoch int32

	// table is zero unless the source reads a table.
	table tableSplit
}

// NoStop is the Stop of an unbounded split.
const NoStop int64 = -1

// SplitID returns topic and partition as "topic-0".
func (s Split) SplitID() string { return splitID(s.partition()) }

// Position describes the next offset, for messages.
func (s Split) Position() string { return "offset " + strconv.FormatInt(s.Next, 10) }

func splitID(p partition) string { return p.topic + "-" + strconv.Itoa(int(p.number)) }

// At returns a copy of the split with the given next offset and leader epoch.
func (s Split) At(next, epoch int64) Split {
	s.Next, s.LeaderEpoch = next, int32(epoch)
	return s
}

func (s Split) partition() partition { return partition{s.Topic, s.Partition} }

func partitionsOf(splits []Split) []partition {
	parts := make([]partition, len(splits))
	for i, s := range splits {
		parts[i] = s.partition()
	}
	return parts
}

// advanceTo moves the split to an offset, if that is later. It does not pass the stop offset.
func (s *Split) advanceTo(offset int64) {
	if s.Stop != NoStop {
		offset = min(offset, s.Stop)
	}
	s.Next = max(s.Next, offset)
}

// ended reports whether the split has been read up to its stop offset.
func (s Split) ended() bool { return s.Stop != NoStop && s.Next >= s.Stop }

// stopsBefore reports whether the split ends before the record at an offset.
func (s *Split) stopsBefore(offset int64) bool { return s.Stop != NoStop && offset >= s.Stop }

// startsAfterStop reports whether the next offset is after the stop offset. Only a start position
// can cause that.
func (s Split) startsAfterStop() bool { return s.Stop != NoStop && s.Next > s.Stop }

// Enumeration is the state of the enumerator: all discovered partitions, and the unassigned splits
// with their resolved offsets.
type Enumeration struct {
	// Started is true once the first discovery is done. Partitions found later are read from their
	// earliest record.
	Started    bool
	Known      []Identity
	Unassigned []Split
}

// Identity identifies a discovered partition.
type Identity struct {
	Topic     string
	TopicID   [16]byte
	Partition int32
}

type splitCodec struct {
	decimalFields []string
	table         bool
}

// ReplaysRows reports to table.From whether the readers fill a jobcontext.RowBatch.
func (c splitCodec) ReplaysRows() bool { return c.table }

// formatVersion returns the version of the splits and the enumeration. Only those of a table have a tableSplit.
func formatVersion(table bool) int {
	if table {
		return 2
	}
	return 1
}

// DecimalFields gives the engine graph.Decimals.Fields. A method of the source would be public.
func (c splitCodec) DecimalFields() []string { return c.decimalFields }

func (c splitCodec) Format() codec.Format {
	return codec.Format{ID: "weir.kafka.split", Version: formatVersion(c.table)}
}

func (splitCodec) Append(dst []byte, s Split) ([]byte, error) {
	return appendTableParts(appendSplit(dst, s), s), nil
}

func (splitCodec) Decode(src []byte) (Split, error) {
	in := &varint.Reader{Rest: src}
	s := readSplit(in)
	if len(in.Rest) > 0 {
		s.table = readTablePart(in)
	}
	if err := in.End(); err != nil {
		return Split{}, fmt.Errorf("kafka split: %w", err)
	}
	return s, nil
}

type enumerationCodec struct{ table bool }

func (c enumerationCodec) Format() codec.Format {
	return codec.Format{ID: "weir.kafka.enumeration", Version: formatVersion(c.table)}
}

func (enumerationCodec) Append(dst []byte, e Enumeration) ([]byte, error) {
	started := int64(0)
	if e.Started {
		started = 1
	}
	dst = binary.AppendVarint(dst, started)
	dst = binary.AppendVarint(dst, int64(len(e.Known)))
	for _, k := range e.Known {
		dst = appendIdentity(dst, k)
	}
	dst = binary.AppendVarint(dst, int64(len(e.Unassigned)))
	for _, s := range e.Unassigned {
		dst = appendSplit(dst, s)
	}
	return appendTableParts(dst, e.Unassigned...), nil
}

func (enumerationCodec) Decode(src []byte) (Enumeration, error) {
	in := &varint.Reader{Rest: src}
	e := Enumeration{Started: in.Int64() == 1}
	for range in.Count() {
		e.Known = append(e.Known, readIdentity(in))
	}
	for range in.Count() {
		e.Unassigned = append(e.Unassigned, readSplit(in))
	}
	if len(in.Rest) > 0 {
		for i := range e.Unassigned {
			e.Unassigned[i].table = readTablePart(in)
		}
	}
	if err := in.End(); err != nil {
		return Enumeration{}, fmt.Errorf("kafka enumerator: %w", err)
	}
	return e, nil
}

func appendIdentity(dst []byte, k Identity) []byte {
	dst = varint.AppendString(dst, k.Topic)
	dst = append(dst, k.TopicID[:]...)
	return binary.AppendVarint(dst, int64(k.Partition))
}

func appendSplit(dst []byte, s Split) []byte {
	dst = appendIdentity(dst, Identity{s.Topic, s.TopicID, s.Partition})
	dst = binary.AppendVarint(dst, s.Next)
	dst = binary.AppendVarint(dst, s.Stop)
	return binary.AppendVarint(dst, int64(s.LeaderEpoch))
}

func readIdentity(in *varint.Reader) (k Identity) {
	k.Topic = in.Text()
	copy(k.TopicID[:], in.Bytes(16))
	k.Partition = in.Int32()
	return k
}

func readSplit(in *varint.Reader) Split {
	k := readIdentity(in)
	return Split{
		Topic: k.Topic, TopicID: k.TopicID, Partition: k.Partition,
		Next: in.Int64(), Stop: in.Int64(), LeaderEpoch: in.Int32(),
	}
}
