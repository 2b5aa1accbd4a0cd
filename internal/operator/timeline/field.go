package timeline

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"unsafe"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// NoteKind is the way in which snapshots store the notes of a timeline. Its value is their size.
type NoteKind int

const (
	// NoNote is for notes that are always 0.
	NoNote NoteKind = 0
	// Flag is for notes that are 0 or 1.
	Flag NoteKind = 1
	// Number is for any notes.
	Number NoteKind = 8
)

// Config describes a timeline. All of it but Changed and Waits is stored in snapshots.
type Config struct {
	Name string
	// Detail describes the parameters of the operator. Changed, if it is not nil, checks a snapshot
	// with another Detail.
	Detail  string
	Changed entry.DetailRule
	// Note is the kind of the notes, and NoteName is their field in the keys of the stored map.
	Note     NoteKind
	NoteName string
	// Waits is true if a timer reads each record once, and false if later records read it. It affects only speed.
	Waits bool
}

// keyHead is the size of the time and the sequence number with which each stored key begins.
const keyHead = 16

func (c Config) keyFormat() codec.Format {
	note := ""
	switch c.Note {
	case Flag:
		note = "; " + c.NoteName + " bool"
	case Number:
		note = "; " + c.NoteName + " int64"
	}
	return codec.Format{ID: "struct", Version: 1, Schema: "struct{Time int64; Seq int64" + note + "}", Size: keyHead + int(c.Note)}
}

func newTimeline(cur *entry.Cursor, c Config) *Timeline {
	l := &Timeline{cur: cur, note: c.Note, waits: c.Waits}
	l.field = &entry.Field{
		Name: c.Name, Key: c.keyFormat(), Size: unsafe.Sizeof(tree{}),
		Append: l.appendTo, Load: l.load, Clear: l.clear, Span: l.span, Prefetch: l.prefetch,
		Collection: &entry.Collection{Shape: entry.Timeline, Write: l.write, Extend: l.extend, Bytes: l.bytes},
		Touch:      func(p entry.Ptr, v memory.View) byte { return l.field.TouchSpans([]entry.Ptr{p}, v) },
	}
	return l
}

func (l *Timeline) clear(p entry.Ptr, a *memory.Arena) {
	if l.field.Has(p) {
		l.remove(p, a, math.MaxInt64, math.MaxUint32)
	}
}

// appendTo encodes a timeline as a map: the count, then the key and the value of each record.
func (l *Timeline) appendTo(dst []byte, p entry.Ptr, v memory.View) ([]byte, error) {
	w := snapshot.PieceWriter{Buf: binary.AppendUvarint(dst, uint64(l.tree(p).count))}
	l.write(&w, p, v)
	return w.Buf, nil
}

// write implements entry.Collection.Write.
func (l *Timeline) write(w *snapshot.PieceWriter, p entry.Ptr, v memory.View) {
	t := l.tree(p)
	var time int64
	var seq uint64
	t.each(v, func(it Item) {
		if it.Time != time {
			time, seq = it.Time, 0
		}
		w.Buf = snapshot.AppendItem(l.appendKey(w.Buf, it, seq), l.field.ItemSize, it.frozen(v))
		w.Added(1)
		seq++
	})
}

// EachIfFew calls fn with the encoded records of an entry, in order. They are valid until the entry changes. It
// returns false instead if the entry has more than most records, or any on disk.
func (l *Timeline) EachIfFew(p entry.Ptr, most int, fn func(time int64, record []byte)) bool {
	if !l.field.Has(p) {
		return l.field.Spilled(p) == 0
	}
	t, v := l.tree(p), l.cur.Arena.View()
	if int(t.count) > most {
		return false
	}
	t.each(v, func(it Item) { fn(it.Time, it.frozen(v)) })
	return true
}

// Merger writes the elements of a timeline without notes whose records come from two places. Any goroutine may use
// it. The records must be added in time order.
type Merger struct {
	Line *Timeline
	To   *snapshot.PieceWriter
	last Item
	seq  uint64
}

// Add writes an encoded record.
func (m *Merger) Add(time int64, record []byte) {
	if time != m.last.Time {
		m.last.Time, m.seq = time, 0
	}
	m.To.Buf = snapshot.AppendItem(m.Line.appendKey(m.To.Buf, m.last, m.seq), m.Line.field.ItemSize, record)
	m.To.Added(1)
	m.seq++
}

// AddPiece writes the records of a piece of the timeline's field. It calls before with the time of each.
func (m *Merger) AddPiece(piece []byte, before func(time int64)) (err error) {
	for _, rest := snapshot.OpenPiece(piece); len(rest) > 0; {
		time := m.Line.parseKey(rest[:keyHead]).Time
		var record []byte
		if record, rest, err = snapshot.Item(rest[keyHead:], m.Line.field.ItemSize); err != nil {
			return err
		}
		before(time)
		m.Add(time, record)
	}
	return nil
}

// bytes implements entry.Collection.Bytes.
func (l *Timeline) bytes(p entry.Ptr, v memory.View, limit int) int {
	t := l.tree(p)
	n := int(t.count) * itemSize
	if n <= limit {
		t.each(v, func(it Item) {
			start, end := it.bounds()
			n += end - start
		})
	}
	return n
}

func (l *Timeline) appendKey(dst []byte, it Item, seq uint64) []byte {
	dst = binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(dst, uint64(it.Time)), seq)
	return binary.LittleEndian.AppendUint64(dst, uint64(it.Note))[:len(dst)+int(l.note)]
}

// parseKey is the inverse of appendKey.
func (l *Timeline) parseKey(key []byte) Item {
	var note [Number]byte
	copy(note[:], key[keyHead:])
	return Item{Time: int64(binary.LittleEndian.Uint64(key)), Note: int64(binary.LittleEndian.Uint64(note[:]))}
}

func (l *Timeline) load(src []byte, timed bool, p entry.Ptr, a *memory.Arena, now int64) error {
	l.clear(p, a)
	return l.extend(src, timed, p, a, now)
}

// extend implements entry.Collection.Extend.
func (l *Timeline) extend(src []byte, timed bool, p entry.Ptr, a *memory.Arena, _ int64) error {
	if timed {
		return errors.New("the records of a join are stored with a time to live")
	}
	n, k := binary.Uvarint(src)
	if k <= 0 {
		return errors.New("the number of records is truncated")
	}
	src = src[k:]
	var err error
	for ; n > 0 && err == nil; n-- {
		src, err = l.loadRecord(src, p, a)
	}
	if err == nil && len(src) > 0 {
		err = fmt.Errorf("%d bytes follow the last record", len(src))
	}
	if err != nil {
		l.clear(p, a)
	}
	return err
}

// loadRecord adds the first record of src and returns what follows it.
func (l *Timeline) loadRecord(src []byte, p entry.Ptr, a *memory.Arena) ([]byte, error) {
	key, src, err := snapshot.Item(src, l.field.Key.Size)
	if err != nil {
		return nil, err
	}
	record, rest, err := snapshot.Item(src, l.field.ItemSize)
	if err != nil {
		return nil, err
	}
	it := l.parseKey(key)
	if l.note == Flag && it.Note > 1 {
		return nil, fmt.Errorf("the flag of a record is %#x, which is not a valid bool", it.Note)
	}
	return rest, l.add(p, a, it.Time, it.Note, record)
}
