package snapshot

import "encoding/binary"

// A patch holds changes to one map. It consists of:
//
//	uvarint  the size of a map value in bytes, or 0 if it varies
//	uvarint  the number of removed map keys, followed by these keys as items
//	a map    the entries to put, encoded like any map of the state
//
// Removals come first, so a key that is both removed and put is present afterwards.

// accessTimeSize is the size of the time that precedes each entry of a map with a TTL.
const accessTimeSize = 8

// MapPatches applies patches to a map without decoding its keys or values.
type MapPatches struct {
	keySize, valueSize int
	timed              bool
	patches            int
	// changes holds the last change of each map key, in the order of the keys' first changes. index
	// maps an encoded key to its position in changes.
	changes []mapChange
	index   map[string]int
}

// mapChange is the last change of a map key.
type mapChange struct {
	// entry is the encoded entry, or nil if the key was removed.
	entry []byte
	// placed is true once Apply has found the key in the map.
	placed bool
}

// NewMapPatches returns an empty sequence of patches for a map whose keys take keySize bytes, or 0
// if their size varies. timed is true if the entries carry times.
func NewMapPatches(keySize int, timed bool) *MapPatches {
	return &MapPatches{keySize: keySize, timed: timed, index: map[string]int{}}
}

// Add adds a patch that is newer than all patches added so far. It retains patch. The error wraps
// ErrMalformed.
func (m *MapPatches) Add(patch []byte) error {
	p := parser{src: patch}
	size := p.number()
	if m.patches > 0 && size != m.valueSize {
		return malformed("the patches of a map have values of %d and %d bytes", m.valueSize, size)
	}
	m.valueSize = size
	m.patches++
	for n := p.number(); n > 0 && p.err == nil; n-- {
		m.set(p.item(m.keySize), nil)
	}
	for n := p.number(); n > 0 && p.err == nil; n-- {
		m.set(m.cutEntry(&p))
	}
	return p.end()
}

func (m *MapPatches) set(key, entry []byte) {
	if i, ok := m.index[string(key)]; ok {
		m.changes[i].entry = entry
		return
	}
	m.index[string(key)] = len(m.changes)
	m.changes = append(m.changes, mapChange{entry: entry})
}

// cutEntry reads a map entry and returns its key and all of its bytes.
func (m *MapPatches) cutEntry(p *parser) (key, entry []byte) {
	from := p.src
	if m.timed {
		p.bytes(accessTimeSize)
	}
	key = p.item(m.keySize)
	p.item(m.valueSize)
	return key, from[:len(from)-len(p.src)]
}

// replace returns what the patches make of an entry of the base, or nil if they remove it.
func (m *MapPatches) replace(key, entry []byte) []byte {
	if i, ok := m.index[string(key)]; ok {
		entry, m.changes[i].placed = m.changes[i].entry, true
	}
	return entry
}

// Apply returns the encoded map that results from applying the patches to the encoded map base. A
// replaced entry keeps its position, and new entries follow the others. Call Apply once, after at
// least one Add. The error wraps ErrMalformed.
func (m *MapPatches) Apply(base []byte) ([]byte, error) {
	room := len(base)
	for _, c := range m.changes {
		room += len(c.entry)
	}
	const head = binary.MaxVarintLen64 // room for the count
	out, count := make([]byte, head, head+room), 0
	p := parser{src: base}
	for n := p.number(); n > 0 && p.err == nil; n-- {
		if entry := m.replace(m.cutEntry(&p)); entry != nil {
			out = append(out, entry...)
			count++
		}
	}
	if err := p.end(); err != nil {
		return nil, err
	}
	for _, c := range m.changes {
		if !c.placed && c.entry != nil {
			out = append(out, c.entry...)
			count++
		}
	}
	prefix := binary.AppendUvarint(nil, uint64(count))
	out = out[head-len(prefix):]
	copy(out, prefix)
	return out, nil
}

// item reads an item; see AppendItem.
func (p *parser) item(size int) []byte {
	if size <= 0 {
		size = p.number()
	}
	return p.bytes(size)
}

// end returns the first error, or an error if bytes remain.
func (p *parser) end() error {
	if len(p.src) > 0 {
		return malformed("%d trailing bytes after the last entry of a map", len(p.src))
	}
	return p.err
}
