package devbroker

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The layout of a record batch in Kafka's protocol.
const (
	batchLengthEnd = 12 // The length counts the bytes after this position.
	batchCRCEnd    = 21 // The checksum covers the bytes after this position.

	transactionalBatch = 0x10
	controlBatch       = 0x20
)

// indexEntrySize is the size of the entry that kfake's index file has for each batch of a segment.
const indexEntrySize = 15

func checksum(data []byte) uint32 { return crc32.Checksum(data, crc32.MakeTable(crc32.Castagnoli)) }

// partitionLog is the state that follows from the batches of one partition. The maps are keyed by
// producer id.
type partitionLog struct {
	topic     string
	partition int32
	// start is the offset of the first batch, or -1. end is the offset after the last batch.
	start, end int64
	// aborted is ordered by the offsets of the markers.
	aborted []abortedRange
	// open holds the first offset of each open transaction.
	open    map[int64]int64
	markers map[int64]marker
	windows map[int64]*sequenceWindow
}

// marker is the record that ended a producer's transaction in a partition.
type marker struct {
	epoch  int16
	millis int64
	commit bool
}

type abortedRange struct {
	Producer int64 `json:"producer_id"`
	First    int64 `json:"first_offset"`
	Last     int64 `json:"last_offset"`
}

// sequenceWindow is kfake's ring of a producer's last five batches in a partition.
type sequenceWindow struct {
	Producer  int64            `json:"pid"`
	Topic     string           `json:"topic"`
	Partition int32            `json:"partition"`
	Entries   [5]sequenceEntry `json:"entries"`
	Count     int              `json:"count"`
	At        int              `json:"at"`
	Epoch     int16            `json:"epoch"`
	Seen      bool             `json:"seen"`
	Next      int32            `json:"next_seq"`
}

type sequenceEntry struct {
	First  int32 `json:"first_seq"`
	Next   int32 `json:"next_seq"`
	Offset int64 `json:"offset"`
}

// partitionSnapshot is the file that kfake writes for a partition when it is closed. kfake uses it
// only if it lists the exact sizes of all segments.
type partitionSnapshot struct {
	Version int   `json:"version"`
	End     int64 `json:"high_watermark"`
	// Stable may ignore open transactions: kfake lowers it when it loads them.
	Stable   int64          `json:"last_stable_offset"`
	Start    int64          `json:"log_start_offset"`
	Epoch    int32          `json:"epoch"`
	Created  time.Time      `json:"created_at"`
	Aborted  []abortedRange `json:"aborted_txns"`
	Segments []segmentSize  `json:"segments"`
}

type segmentSize struct {
	Base int64 `json:"base_offset"`
	Size int   `json:"size"`
}

func newPartitionLog(topic string, partition int32) *partitionLog {
	return &partitionLog{
		topic: topic, partition: partition, start: -1,
		open: map[int64]int64{}, markers: map[int64]marker{}, windows: map[int64]*sequenceWindow{},
	}
}

// recover reads the segments in a partition's directory and writes its snapshot.
func (l *partitionLog) recover(dir string, logf func(string, ...any)) error {
	bases, err := segmentBases(dir)
	if err != nil || len(bases) == 0 {
		return err
	}
	path := filepath.Join(dir, "snapshot.json")
	s := partitionSnapshot{Version: formatVersion, Created: time.Now()}
	if err := readJSON(path, &s); err != nil {
		return err
	}
	s.Segments = nil
	for _, base := range bases {
		size, err := l.recoverSegment(filepath.Join(dir, strconv.FormatInt(base, 10)), logf)
		if err != nil {
			return err
		}
		s.Segments = append(s.Segments, segmentSize{base, size})
	}
	s.Start = max(s.Start, l.start)
	s.End = l.end
	s.Stable = l.end
	s.Aborted = l.aborted
	return writeJSON(path, s)
}

// segmentBases returns the first offsets of the segments in dir, in ascending order. A segment counts
// even if only its index exists, so that its loss is noticed.
func segmentBases(dir string) ([]int64, error) {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	var bases []int64
	for _, e := range entries {
		name, suffix, _ := strings.Cut(e.Name(), ".")
		if base, err := strconv.ParseInt(name, 10, 64); err == nil && (suffix == "dat" || suffix == "idx") {
			bases = append(bases, base)
		}
	}
	slices.Sort(bases)
	return slices.Compact(bases), nil
}

// recoverSegment reads the segment stem.dat and returns its size. A crash can interrupt the write
// of the last batch, which is then removed, or the write of its entry in stem.idx, which is then
// added. The broker has not acknowledged that batch.
func (l *partitionLog) recoverSegment(stem string, logf func(string, ...any)) (int, error) {
	data, err := os.ReadFile(stem + ".dat")
	if err != nil {
		return 0, err
	}
	index, err := readFile(stem + ".idx")
	if err != nil {
		return 0, err
	}
	indexed, batches := len(index)/indexEntrySize, 0
	index = index[:indexed*indexEntrySize]
	size, err := eachBatch(data, func(b *kmsg.RecordBatch) error {
		batches++
		if batches > indexed {
			index = append(index, indexEntry(b)...)
		}
		return l.add(b)
	})
	if err == nil && batches < indexed {
		err = errors.New("the file ends before the end of the batch") // kfake writes the index entry after the whole batch.
	}
	if err != nil {
		return 0, fmt.Errorf("%s.dat has a corrupt batch at byte %d: %w", stem, size, err)
	}
	if size < len(data) {
		logf("warning: removed an incomplete write of %d bytes from partition %d of %s", len(data)-size, l.partition, l.topic)
		if err := os.Truncate(stem+".dat", int64(size)); err != nil {
			return 0, err
		}
	}
	if batches > indexed {
		return size, replaceFile(stem+".idx", index)
	}
	return size, nil
}

// eachBatch calls visit for each complete batch in data. It returns the number of bytes before the
// first batch that is incomplete or causes an error.
func eachBatch(data []byte, visit func(*kmsg.RecordBatch) error) (size int, err error) {
	for rest := data; len(rest) >= batchLengthEnd; rest = data[size:] {
		n := batchLengthEnd + int64(binary.BigEndian.Uint32(rest[batchLengthEnd-4:]))
		if n > int64(len(rest)) {
			break
		}
		var b kmsg.RecordBatch
		if n < batchCRCEnd || b.ReadFrom(rest[:n]) != nil || uint32(b.CRC) != checksum(rest[batchCRCEnd:n]) {
			return size, errors.New("its checksum does not match")
		}
		if err := visit(&b); err != nil {
			return size, err
		}
		size += int(n)
	}
	return size, nil
}

// indexEntry encodes a version, a checksum, the leader epoch, a timestamp that kfake computes again,
// and whether the batch holds records of a transaction.
func indexEntry(b *kmsg.RecordBatch) []byte {
	e := make([]byte, indexEntrySize)
	e[0] = formatVersion
	binary.LittleEndian.PutUint32(e[2:], uint32(b.PartitionLeaderEpoch))
	if b.Attributes&(transactionalBatch|controlBatch) == transactionalBatch {
		e[indexEntrySize-1] = 1
	}
	e[1] = byte(checksum(e[2:]))
	return e
}

// add applies the next batch of the partition.
func (l *partitionLog) add(b *kmsg.RecordBatch) error {
	if l.start < 0 {
		l.start = b.FirstOffset
	} else if b.FirstOffset < l.end { // The checksum does not cover the offset.
		return fmt.Errorf("it has the offset %d, but the batch before it ends at %d", b.FirstOffset, l.end)
	}
	l.end = b.FirstOffset + int64(b.LastOffsetDelta) + 1
	if b.Attributes&controlBatch != 0 {
		return l.addMarker(b)
	}
	if b.ProducerID < 0 {
		return nil
	}
	if _, open := l.open[b.ProducerID]; !open && b.Attributes&transactionalBatch != 0 {
		l.open[b.ProducerID] = b.FirstOffset
	}
	w := l.windows[b.ProducerID]
	if w == nil || w.Epoch != b.ProducerEpoch {
		w = &sequenceWindow{Producer: b.ProducerID, Topic: l.topic, Partition: l.partition, Epoch: b.ProducerEpoch, Seen: true}
		l.windows[b.ProducerID] = w
	}
	w.Next = int32((int64(b.FirstSequence) + int64(b.LastOffsetDelta) + 1) % math.MaxInt32)
	w.Entries[w.At] = sequenceEntry{b.FirstSequence, w.Next, b.FirstOffset}
	w.At, w.Count = (w.At+1)%len(w.Entries), min(w.Count+1, len(w.Entries))
	return nil
}

func (l *partitionLog) addMarker(b *kmsg.RecordBatch) error {
	var record kmsg.Record
	var key kmsg.ControlRecordKey
	if record.ReadFrom(b.Records) != nil || key.ReadFrom(record.Key) != nil {
		return errors.New("its transaction marker is invalid")
	}
	commit := key.Type == kmsg.ControlRecordKeyTypeCommit
	if first, open := l.open[b.ProducerID]; open && !commit {
		l.aborted = append(l.aborted, abortedRange{b.ProducerID, first, b.FirstOffset})
	}
	delete(l.open, b.ProducerID)
	l.markers[b.ProducerID] = marker{b.ProducerEpoch, b.FirstTimestamp, commit}
	return nil
}
