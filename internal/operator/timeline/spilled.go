package timeline

import (
	"bytes"
	"math"
	"unsafe"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// A timeline that has spilled has a row on disk for each record, and no tree. It returns to memory only by
// becoming empty.

// diskItem is a copy of a record on disk. Its Item has no location. Callers get the address of the Item,
// from which Get finds the record.
type diskItem struct {
	Item
	record []byte
}

func (it *Item) onDisk() bool { return it.block == 0 }

// diskRecord returns the encoded record of an item on disk.
func (it *Item) diskRecord() []byte { return (*diskItem)(unsafe.Pointer(it)).record }

func (l *Timeline) fromOnDisk(p entry.Ptr, time int64) *Item {
	l.path[0], l.rows = step{}, l.field.Spill.Rows(p, entry.AppendLabel(nil, time), nil)
	return l.nextOnDisk()
}

func (l *Timeline) nextOnDisk() *Item {
	if !l.rows.Next() {
		return nil
	}
	_, elements := snapshot.OpenPiece(l.rows.Row().Piece)
	e, _ := l.field.Spill.Cut(elements)
	l.read = &diskItem{l.parseKey(e.Key), bytes.Clone(e.Value)}
	return &l.read.Item
}

func (l *Timeline) pieceOf(it *diskItem) []byte {
	l.key = l.appendKey(l.key[:0], it.Item, 0)
	return l.field.Spill.Single(snapshot.Element{Key: l.key, Value: it.record})
}

func (l *Timeline) addOnDisk(p entry.Ptr, time, note int64, record []byte) {
	l.added = diskItem{Item{Time: time, Note: note}, append(l.added.record[:0], record...)}
	l.field.Spill.Add(p, l.pieceOf(&l.added))
}

func (l *Timeline) setNoteOnDisk(note int64) *Item {
	l.read.Note = note
	l.field.Spill.Replace(l.cur.P, l.rows.Row(), l.pieceOf(l.read))
	return &l.read.Item
}

func (l *Timeline) removeOnDisk(p entry.Ptr, through int64, limit uint32) {
	var end []byte
	if through < math.MaxInt64 {
		end = entry.AppendLabel(nil, through+1)
	} else if limit == math.MaxUint32 {
		l.field.Spill.Clear(p)
	}
	for rows := l.field.Spill.Rows(p, nil, end); limit > 0 && rows.Next(); limit-- {
		l.field.Spill.Replace(p, rows.Row(), nil)
	}
}
