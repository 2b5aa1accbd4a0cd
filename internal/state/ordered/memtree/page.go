package memtree

import (
	"bytes"
	"encoding/binary"
	"sort"
)

// page is the encoding of consecutive entries:
//
//	bytes 0-7    the generation in which its block was allocated
//	bytes 8-11   its length
//	bytes 12-13  the length of the prefix
//	bytes 14-15  the number of entries
//	the prefix that all keys have in common
//	two bytes for each entry: its offset from the first entry
//	the entries: a varint with the length of the key's rest and the flag shared, that rest, and the value
//
// A page has at least one entry, and exceeds pageBytes only if it has exactly one.
type page []byte

const (
	sizeAt, prefixAt, countAt, headerBytes = 8, 12, 14, 16

	offsetBytes = 2
	// pageBytes is small, because the first change after a snapshot copies the page. With the arena's header, it is
	// the size of a class of blocks.
	pageBytes = 2040
)

// item is an entry. The value of a shared entry is a reference.
type item struct {
	key, value []byte
	shared     bool
}

func (it item) appendTo(dst []byte, prefixBytes int) []byte {
	head := uint64(len(it.key)-prefixBytes) << 1
	if it.shared {
		head |= 1
	}
	return append(append(binary.AppendUvarint(dst, head), it.key[prefixBytes:]...), it.value...)
}

func (p page) number(at int) int   { return int(binary.LittleEndian.Uint16(p[at:])) }
func (p page) setNumber(at, n int) { binary.LittleEndian.PutUint16(p[at:], uint16(n)) }
func (p page) born() uint64        { return binary.LittleEndian.Uint64(p) }
func (p page) size() int           { return int(binary.LittleEndian.Uint32(p[sizeAt:])) }
func (p page) count() int          { return p.number(countAt) }
func (p page) prefix() []byte      { return p[headerBytes:p.offsetAt(0)] }
func (p page) offsetAt(i int) int  { return headerBytes + p.number(prefixAt) + i*offsetBytes }

// stamp completes the header.
func (p page) stamp(born uint64) {
	binary.LittleEndian.PutUint64(p, born)
	binary.LittleEndian.PutUint32(p[sizeAt:], uint32(len(p)))
}

// start returns the position of entry i, or the end of the page for the index after the last.
func (p page) start(i int) int {
	n := p.count()
	if i == n {
		return len(p)
	}
	return p.offsetAt(n) + p.number(p.offsetAt(i))
}

// entry returns entry i, whose key lacks the prefix.
func (p page) entry(i int) item {
	b := p[p.start(i):p.start(i+1)]
	head, n := binary.Uvarint(b)
	end := n + int(head>>1)
	return item{b[n:end], b[end:len(b):len(b)], head&1 == 1}
}

// find returns the index of the first entry that is not before key.
func (p page) find(key []byte) (i int, found bool) {
	rest, ok := bytes.CutPrefix(key, p.prefix())
	switch {
	case !ok && bytes.Compare(key, p.prefix()) < 0:
		return 0, false
	case !ok:
		return p.count(), false
	}
	offsets, entries := p[p.offsetAt(0):], p[p.offsetAt(p.count()):]
	return sort.Find(p.count(), func(i int) int {
		b := entries[offsets.number(i*offsetBytes):]
		head, n := binary.Uvarint(b)
		return bytes.Compare(rest, b[n:][:head>>1])
	})
}

// splice writes a copy of p into a buffer. One encoded entry, or none if it is empty, replaces the entries from i up
// to j. The result is valid only if it does not exceed pageBytes.
func (p page) splice(buffer []byte, i, j int, entry []byte) page {
	first, from, to := p.start(0), p.start(i), p.start(j)
	out := append(page(buffer[:0]), p[:p.offsetAt(i)]...)
	if len(entry) > 0 {
		out = binary.LittleEndian.AppendUint16(out, uint16(from-first))
	}
	for at, shift := p.offsetAt(j), len(entry)-(to-from); at < first; at += offsetBytes {
		out = binary.LittleEndian.AppendUint16(out, uint16(p.number(at)+shift))
	}
	out.setNumber(countAt, (len(out)-p.offsetAt(0))/offsetBytes)
	return append(append(append(out, p[first:from]...), entry...), p[to:]...)
}

// items returns copies of the entries, with their whole keys.
func (p page) items() []item {
	items := make([]item, p.count(), p.count()+1)
	data := make([]byte, 0, len(p)+len(items)*len(p.prefix()))
	for i := range items {
		e, key := p.entry(i), len(data)
		data = append(append(data, p.prefix()...), e.key...)
		value := len(data)
		data = append(data, e.value...)
		items[i] = item{data[key:value], data[value:], e.shared}
	}
	return items
}

// encode writes sorted items into a buffer. The result is valid only if it does not exceed pageBytes, or has one entry.
func encode(buffer []byte, items []item) page {
	prefix := min(commonBytes(items[0].key, items[len(items)-1].key), pageBytes)
	p := append(page(buffer[:0]), make([]byte, headerBytes+prefix+len(items)*offsetBytes)...)
	p.setNumber(prefixAt, prefix)
	p.setNumber(countAt, len(items))
	copy(p.prefix(), items[0].key)
	first := len(p)
	for i, it := range items {
		p.setNumber(p.offsetAt(i), len(p)-first)
		p = it.appendTo(p, prefix)
	}
	return p
}

func commonBytes(a, b []byte) (n int) {
	for n < min(len(a), len(b)) && a[n] == b[n] {
		n++
	}
	return n
}
