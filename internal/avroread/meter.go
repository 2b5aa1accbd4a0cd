package avroread

import (
	"encoding/binary"
	"fmt"
	"reflect"
)

// maxMemory limits the estimated bytes of one decoded value. A byte of input can become
// hundreds, and a null or an empty record takes no input at all.
const maxMemory = 256 << 20

// Estimates in bytes.
const (
	// stepCost is charged for every part of a value, also a skipped one, which bounds the time.
	stepCost = 8
	// boxCost is that of a scalar in an interface, mapCost of a map, keyCost of a key in it.
	boxCost, mapCost, keyCost = 24, 320, 32
)

var errTooLarge = fmt.Errorf("a value would take more than the limit of %d MiB of memory", maxMemory>>20)

// meter estimates the memory of a value from its bytes, before it is decoded.
type meter struct {
	root *node
	// own is the cost of a value without its parts, and entry that of an item of an array
	// or map. Both are indexed by the id of the node.
	own, entry []int64
	// perByte bounds the cost of a byte of input.
	perByte int64
	// unbounded is true if the schema has no such bound: it is recursive, or repeats values
	// of no bytes.
	unbounded bool
}

func newMeter(nodes int) *meter {
	return &meter{own: make([]int64, nodes), entry: make([]int64, nodes)}
}

// charge notes that values of n are read into t, or skipped if t is nil.
func (m *meter) charge(n *node, t reflect.Type) {
	if t == nil || n.kind == "null" {
		return
	}
	var own, entry int64
	if t.Kind() == reflect.Pointer {
		t = indirect(t)
		own = int64(t.Size())
	}
	if t.Kind() == reflect.Interface {
		own += boxCost
	}
	element := int64(elementOf(t).Size())
	switch {
	case n.kind == "array":
		entry = element
	case n.kind == "map":
		own, entry = own+mapCost, keyCost+2*element
	case isVariableDecimal(n) && takesDecimal(t):
		own += maxScale
	case n.kind == "record" && t.Kind() != reflect.Struct:
		own += mapCost + int64(len(n.columns))*(keyCost+element)
	case n.logical == "decimal":
		own += 4*boxCost + int64(min(max(n.scale, -n.scale), maxScale))
	}
	m.own[n.id], m.entry[n.id] = max(m.own[n.id], own), max(m.entry[n.id], entry)
}

// chain is the highest cost of a value up to its first byte.
type chain struct {
	cost        int64
	empty, done bool
}

// prepare computes perByte and unbounded, after all calls of charge.
func (m *meter) prepare(root *node) {
	m.root = root
	m.chainOf(root, map[int]*chain{})
}

func (m *meter) chainOf(n *node, seen map[int]*chain) chain {
	if c := seen[n.id]; c != nil {
		m.unbounded = m.unbounded || !c.done
		return *c
	}
	c := &chain{empty: n.kind == "null" || n.kind == "record" || n.kind == "fixed" && n.size == 0}
	seen[n.id] = c
	var longest, empties int64
	for _, child := range n.children {
		part := m.chainOf(child, seen)
		c.empty = c.empty && part.empty
		m.unbounded = m.unbounded || part.empty && n.kind == "array"
		if part.empty {
			empties += part.cost
		} else {
			longest = max(longest, part.cost)
		}
	}
	c.cost, c.done = min(stepCost+m.own[n.id]+m.entry[n.id]+longest+empties, maxMemory), true
	m.unbounded = m.unbounded || c.cost == maxMemory
	m.perByte = max(m.perByte, c.cost)
	return *c
}

// check returns the cost of the first value of src, or 0 if src is too short to exceed the
// limit. Malformed input is left to the decoder, which stops at the same place.
func (m *meter) check(src []byte) (int64, error) {
	if !m.unbounded && int64(len(src))*m.perByte <= maxMemory {
		return 0, nil
	}
	w := walk{meter: m, src: src}
	if w.value(m.root, 0); w.cost > maxMemory {
		return 0, errTooLarge
	}
	return w.cost, nil
}

// walk adds up the cost of a value. Its methods return false to stop.
type walk struct {
	*meter
	src  []byte
	cost int64
}

func (w *walk) long() (int64, bool) {
	v, n := binary.Varint(w.src)
	w.src = w.src[max(n, 0):]
	return v, n > 0
}

func (w *walk) skip(n int64) bool {
	if n < 0 || n > int64(len(w.src)) {
		return false
	}
	w.src = w.src[n:]
	w.cost += n
	return true
}

func (w *walk) text() bool {
	n, ok := w.long()
	return ok && w.skip(n)
}

func (w *walk) value(n *node, depth int) bool {
	if w.cost += stepCost + w.own[n.id]; w.cost > maxMemory || depth > maxNesting {
		return false
	}
	switch n.kind {
	case "boolean":
		return w.skip(1)
	case "float":
		return w.skip(4)
	case "double":
		return w.skip(8)
	case "fixed":
		return w.skip(int64(n.size))
	case "int", "long", "enum":
		_, ok := w.long()
		return ok
	case "bytes", "string":
		return w.text()
	case "array", "map":
		return w.blocks(n, depth+1)
	case "union":
		i, ok := w.long()
		return ok && 0 <= i && i < int64(len(n.children)) && w.value(n.children[i], depth+1)
	}
	for _, child := range n.children {
		if !w.value(child, depth+1) {
			return false
		}
	}
	return true
}

func (w *walk) blocks(n *node, depth int) bool {
	for {
		count, ok := w.long()
		if count < 0 { // The size in bytes follows.
			count = -count
			_, ok = w.long()
		}
		if !ok || count <= 0 {
			return ok && count == 0
		}
		// The decoder allocates all items of a block before it reads the first.
		w.cost += min(count, maxMemory) * w.entry[n.id]
		for range count {
			if n.kind == "map" && !w.text() || !w.value(n.children[0], depth) {
				return false
			}
		}
	}
}
