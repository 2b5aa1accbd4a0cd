package hashmap

import (
	"encoding/binary"
	"slices"
	"unsafe"

	"github.com/weirstream/weir/internal/state/memory"
)

// A map that is stored in pages logs its changes if the backend asks for them, so that a snapshot
// can store a patch instead of the whole map. An interval is the time between two
// snapshots and has the number of the first of them.
//
// The log is an arena block of records in the order of their intervals. It is read from its end:
//
//	written position:  interval (4 bytes), position (4 bytes)
//	removed key:       the key as an item, interval (4 bytes), removalBit | the item's size (4 bytes)
//
// An entry that moves counts as written at its new position. So each entry that differs from its
// value at a snapshot is at a position that was logged since, and each key that has disappeared was
// logged as removed. Records are only appended, which is always safe in place.

// changeLog is the state of a map's log. It is part of the directory, so a snapshot sees it as of
// its barrier.
type changeLog struct {
	// from is the first interval whose changes are all logged. It is the next interval while the
	// changes of the current interval are not logged.
	from uint32
	// records counts all records. fresh counts those of interval, the newest interval with records.
	records, fresh, interval uint32
	// block holds the records in its first used bytes.
	block memory.Handle
	used  uint32
	// marks has a set bit for each position that is logged in interval. No snapshot reads it, so it
	// is always modified in place.
	marks memory.Handle
}

const (
	recordSize = 8
	removalBit = 1 << 31
	// An interval is not logged if it changes more than 1/logShare of the entries, or if its records
	// take more than maxLogBytes. The log holds at most about twice as much.
	logShare    = 4
	maxLogBytes = 1 << 29
)

// logRecord is a decoded record: a removal if key is not nil, and otherwise a position.
type logRecord struct {
	interval, position uint32
	key                []byte
}

// cutRecord splits the last record off a log that is not empty.
func cutRecord(log []byte) (rest []byte, r logRecord) {
	n := len(log) - recordSize
	r.interval, r.position = binary.LittleEndian.Uint32(log[n:]), binary.LittleEndian.Uint32(log[n+4:])
	if r.position&removalBit == 0 {
		return log[:n], r
	}
	first := n - int(r.position&^removalBit)
	r.key = log[first:n]
	return log[:first], r
}

func logOf(s *Slot, a *memory.Arena) *changeLog { return &headOf(a.At(s.entries)).log }

// bytes returns the records.
func (l *changeLog) bytes(v memory.View) []byte {
	if l.used == 0 {
		return nil
	}
	return v.Bytes(l.block, int(l.used))
}

// reset frees the log's memory. The log is complete from the interval from on.
func (l *changeLog) reset(a *memory.Arena, from uint32) {
	a.Free(l.block)
	a.Free(l.marks)
	*l = changeLog{from: from}
}

// interval returns the current interval, or 0 if the backend needs no changes.
func (t *Maps) interval() uint32 {
	if n := t.cur.Snapshots; n != nil {
		return *n
	}
	return 0
}

// Logs reports whether the changes of a map in pages are being logged. Without Cursor.Snapshots
// they never are, because from is then 1.
func (t *Maps) Logs(s *Slot, a *memory.Arena) bool { return logOf(s, a).from <= t.interval() }

// logWrite logs that position i is written. The caller must check t.Logs first. The directory may
// move.
func (t *Maps) logWrite(s *Slot, a *memory.Arena, i int) {
	at, bit := i/8, byte(1)<<(i%8)
	if l := logOf(s, a); l.interval == t.interval() && l.marks != 0 && at < a.Cap(l.marks) && a.Bytes(l.marks, at+1)[at]&bit != 0 {
		return
	}
	l := t.appendRecord(s, a, nil, uint32(i))
	if l == nil {
		return
	}
	if l.marks == 0 || at >= a.Cap(l.marks) {
		h := a.Alloc(int(s.Count)/4 + 1)
		marks := a.Bytes(h, a.Cap(h))
		clear(marks)
		if l.marks != 0 {
			copy(marks, a.Bytes(l.marks, a.Cap(l.marks)))
			a.Free(l.marks)
		}
		l.marks = h
	}
	a.Bytes(l.marks, at+1)[at] |= bit
}

// LogRemoval logs the removal of a key, which is encoded as an item. The caller must check t.Logs
// first. The directory may move.
func (t *Maps) LogRemoval(s *Slot, a *memory.Arena, key []byte) {
	t.appendRecord(s, a, key, removalBit|uint32(len(key)))
}

// appendRecord appends a record and returns the log. If the interval has too many changes, it ends
// logging until the next interval and returns nil.
func (t *Maps) appendRecord(s *Slot, a *memory.Arena, key []byte, word uint32) *changeLog {
	t.ownDirectory(s, a, 0)
	l := logOf(s, a)
	now := t.interval()
	most := s.Count / logShare
	if l.interval != now {
		l.endInterval(a)
		l.interval = now
	}
	if l.records > 2*most || l.used > 2*maxLogBytes {
		l.trim(a, most)
	}
	if l.fresh >= most || l.from > now || len(key) > maxLogBytes {
		l.reset(a, now+1)
		return nil
	}
	used := int(l.used)
	size := used + len(key) + recordSize
	if l.block == 0 || size > a.Cap(l.block) {
		l.move(a, l.bytes(a.View()), size+size/2)
	}
	record := append(a.Bytes(l.block, used), key...)
	binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint32(record, now), word)
	l.used = uint32(size)
	l.records++
	l.fresh++
	return l
}

// endInterval clears the marks of the newest interval.
func (l *changeLog) endInterval(a *memory.Arena) {
	for log := l.bytes(a.View()); l.fresh > 0; l.fresh-- {
		var r logRecord
		if log, r = cutRecord(log); r.key == nil {
			*(*byte)(unsafe.Add(a.At(l.marks), r.position/8)) = 0
		}
	}
}

// trim drops the oldest intervals until at most n records of at most maxLogBytes remain. If it
// drops the newest interval, the caller must reset the log.
func (l *changeLog) trim(a *memory.Arena, n uint32) {
	all := l.bytes(a.View())
	// all[keep:] holds the whole intervals that fit.
	keep := len(all)
	kept := uint32(0)
	interval := l.interval
	for log, seen := all, uint32(0); len(log) > 0; seen++ {
		rest, r := cutRecord(log)
		if r.interval != interval {
			keep, kept, interval = len(log), seen, r.interval
		}
		if log = rest; seen == n || len(all)-len(log) > maxLogBytes {
			break
		}
	}
	l.from, l.records = interval+1, kept
	l.move(a, all[keep:], 2*(len(all)-keep))
}

// move replaces the block with a block of the given size that holds records.
func (l *changeLog) move(a *memory.Arena, records []byte, size int) {
	h := a.Alloc(size)
	copy(a.Bytes(h, len(records)), records)
	a.Free(l.block)
	l.block, l.used = h, uint32(len(records))
}

// frozenHead returns the directory of a map in pages, for a snapshot.
func frozenHead(s *Slot, v memory.View) *directoryHead { return headOf(start(v.Bytes(s.entries, 1))) }

// Changes returns the number of changes of a map since a snapshot, and its number of entries. Both are equal
// if the log does not reach back that far, and are 0 if the map is not stored in pages.
func (s *Slot) Changes(v memory.View, since uint32) (changed, total int) {
	if !s.Paged() {
		return 0, 0
	}
	l := &frozenHead(s, v).log
	total = int(s.Count)
	if l.from > since {
		return total, total
	}
	for log := l.bytes(v); len(log) > 0 && changed < total; changed++ {
		var r logRecord
		if log, r = cutRecord(log); r.interval < since {
			break
		}
	}
	return changed, total
}

// Changed returns the keys that were removed since a snapshot, as items, and the ascending positions that
// were written. The log must reach back that far.
func (s *Slot) Changed(v memory.View, since uint32) (removed [][]byte, written []uint32) {
	for log := frozenHead(s, v).log.bytes(v); len(log) > 0; {
		var r logRecord
		if log, r = cutRecord(log); r.interval < since {
			break
		}
		if r.key != nil {
			removed = append(removed, r.key)
		} else if r.position < s.Count {
			written = append(written, r.position)
		}
	}
	slices.Sort(written)
	return removed, slices.Compact(written)
}

// FrozenAt returns the i-th entry of a map in pages, for a snapshot.
func (t *Maps) FrozenAt(s *Slot, v memory.View, i int) unsafe.Pointer {
	k, at := t.locate(i)
	first := start(v.Bytes(*page(unsafe.Pointer(frozenHead(s, v)), k), 1))
	return unsafe.Add(first, at*t.Stride(s))
}

// StartLog starts the log of a map in pages that equals its stored version. It reports false if the backend
// needs no changes.
func (t *Maps) StartLog(s *Slot, a *memory.Arena) bool {
	if t.cur.Snapshots == nil {
		return false
	}
	logOf(s, a).from = t.interval()
	return true
}

// ResetLog discards the log of a map in pages, and stops logging until the next interval.
func (t *Maps) ResetLog(s *Slot, a *memory.Arena) { logOf(s, a).reset(a, t.interval()+1) }
