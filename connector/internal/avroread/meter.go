package avroread

import (
	"encoding/binary"
	"errors"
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
	// total bounds the cost of a value apart from its bytes. It is maxMemory if the schema
	// has an array or a map.
	total int64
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

// chain holds the highest cost of a value up to its first byte, and in total.
type chain struct {
	cost, total int64
	empty, done bool
}

// prepare computes perByte, unbounded and total, after all calls of charge.
func (m *meter) prepare(root *node) {
	m.root = root
	m.total = m.chainOf(root, map[int]*chain{}).total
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
		c.empty, c.total = c.empty && part.empty, c.total+part.total
		m.unbounded = m.unbounded || part.empty && n.kind == "array"
		if part.empty {
			empties += part.cost
		} else {
			longest = max(longest, part.cost)
		}
	}
	c.cost, c.done = min(stepCost+m.own[n.id]+m.entry[n.id]+longest+empties, maxMemory), true
	c.total = min(c.total+stepCost+m.own[n.id], maxMemory)
	if n.kind == "array" || n.kind == "map" {
		c.total = maxMemory
	}
	m.unbounded = m.unbounded || c.cost == maxMemory
	m.perByte = max(m.perByte, c.cost)
	return *c
}

// check returns the cost of the first value of src, or 0 if it cannot exceed the
// limit. Malformed input is left to the decoder, which stops at the same place.
func (m *meter) check(src []byte) (int64, error) {
	if !m.unbounded && (m.total < maxMemory || int64(len(src))*m.perByte <= maxMemory) {
		return 0, nil
	}
	w := walk{meter: m, src: src}
	w.value(m.root, 0)
	if w.cost > maxMemory {
		return 0, errTooLarge
	}
	if w.corrupt {
		return 0, errors.New("a block of an array or map does not have its stated size")
	}
	return w.cost, nil
}

// estimate bounds the cost of a value of n bytes that check did not have to measure.
func (m *meter) estimate(n int64) int64 { return min(n*m.perByte, m.total+n) }

// walk adds up the cost of a value. Its methods return false to stop.
type walk struct {
	*meter
	src  []byte
	cost int64
	// corrupt is true if the size of a block is wrong. The decoder would skip by that size,
	// and so read other values than the walk.
	corrupt bool
	// checksRanges also stops at a boolean, an int or an enum that is out of range.
	checksRanges bool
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
	w.cost += stepCost + w.own[n.id]
	if w.cost > maxMemory || depth > maxNesting {
		return false
	}
	switch n.kind {
	case "boolean":
		src := w.src
		return w.skip(1) && (!w.checksRanges || src[0] <= 1)
	case "float":
		return w.skip(4)
	case "double":
		return w.skip(8)
	case "fixed":
		return w.skip(int64(n.size))
	case "int", "long", "enum":
		v, ok := w.long()
		return ok && (!w.checksRanges || inRange(n, v))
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
		if !ok || count == 0 {
			return ok
		}
		if count > 0 {
			ok = w.items(n, count, depth)
		} else {
			size, sized := w.long()
			before := len(w.src)
			ok = sized && w.items(n, -count, depth) && int64(before-len(w.src)) == size
			w.corrupt = !ok
		}
		if !ok {
			return false
		}
	}
}

func (w *walk) items(n *node, count int64, depth int) bool {
	// The decoder allocates all items of a block before it reads the first.
	w.cost += min(max(count, 0), maxMemory) * w.entry[n.id]
	for range count {
		if n.kind == "map" && !w.text() || !w.value(n.children[0], depth) {
			return false
		}
	}
	return count > 0
}

// Skip returns the bytes after the first n values of src. ok is false if a value is malformed or too large.
func (d *Decoder) Skip(src []byte, n int64) (rest []byte, ok bool) {
	for range n {
		w := walk{meter: d.meter, src: src}
		if !w.value(d.meter.root, 0) || w.corrupt {
			return nil, false
		}
		src = w.src
	}
	return src, true
}
