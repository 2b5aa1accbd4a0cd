package logical

import (
	"hash/crc32"
	"slices"
)

// This file remembers the rows that the job lacks because it has set them aside. An update of such a row
// cannot take an unchanged value from the stored row.

const keySetBytes = 512

// keySet is a set of the texts of keys that can contain further keys by mistake. It has one bit for each
// hash. Its bytes never change.
type keySet []byte

func keyBit(key string) (index int, mask byte) {
	hash := crc32.ChecksumIEEE([]byte(key))
	return int(hash / 8 % keySetBytes), 1 << (hash % 8)
}

func (s keySet) has(key string) bool {
	i, mask := keyBit(key)
	return i < len(s) && s[i]&mask != 0
}

func (s keySet) with(key string) keySet {
	more := s.union(nil)
	i, mask := keyBit(key)
	more[i] |= mask
	return more
}

func (s keySet) union(other keySet) keySet {
	both := make(keySet, keySetBytes)
	copy(both, s)
	for i := range min(len(other), keySetBytes) {
		both[i] |= other[i]
	}
	return both
}

// noteSetAside tells the enumerator of a row of a range. The reader also stores the note, because the event
// may arrive after the enumerator's part of a checkpoint.
func (r *Reader) noteSetAside(table, key string) {
	i := slices.IndexFunc(r.setAside, func(s Split) bool { return s.Range.Table == table })
	if i < 0 {
		i = len(r.setAside)
		r.setAside = append(r.setAside, Split{Range: &keyRange{Table: table, Number: -1 - r.ctx.Subtask()}})
	}
	if note := *r.setAside[i].Range; !note.SetAside.has(key) {
		note.SetAside = note.SetAside.with(key)
		r.setAside[i].Range = &note
		r.ctx.SendEvent(sourceEvent{SetAside: &note})
	}
}

// noteSetAside records bad rows of a table from the log or from a reload.
func (o *origin) noteSetAside(table string, bad []undecodable) {
	for _, row := range bad {
		if !o.Progress[table].SetAside.has(row.record.Key) {
			o.update(table, func(p *tableProgress) { p.SetAside = p.SetAside.with(row.record.Key) })
		}
	}
}
