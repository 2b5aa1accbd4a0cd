package parquet

import (
	"errors"
	"fmt"
	"reflect"
)

// What an element counts at least against the limit of a row, and what a map
// takes for itself and for each entry, in bytes.
const (
	elementBytes  = 8
	mapBytes      = 256
	mapEntryBytes = 32
)

// listElement returns the node of a list's elements. In the layouts of older
// writers that is the repeated node itself; the rules are those of the Parquet
// specification.
func listElement(list *node) *node {
	r := list.repeatedChild()
	if len(r.children) != 1 || r.repeatedChild() != nil || r.name == "array" || r.name == list.name+"_tuple" {
		return r
	}
	return r.children[0]
}

// each calls element for every repetition of n.
func each(n *node, columns []*column, dst reflect.Value, element decoder) error {
	if absent, err := takeIfAbsent(n, columns); absent || err != nil {
		return err
	}
	for first := columns[0]; ; {
		if err := element(dst); err != nil {
			return err
		}
		for _, c := range columns {
			if err := c.peek(); err != nil {
				return c.node.wrap(err)
			}
			if c.rep != first.rep || c.rep > n.rep {
				return c.node.wrap(errLevels)
			}
		}
		if first.rep < n.rep {
			return nil
		}
	}
}

// slice plans the repetitions of a node. element is that node or its child.
func (p *plan) slice(repeated, element *node, t reflect.Type, tag tag) (decoder, error) {
	if isAny(t) {
		t = reflect.TypeFor[[]any]()
		decode, err := p.slice(repeated, element, t, tag)
		return boxed(t, decode), err
	}
	if t.Kind() != reflect.Slice {
		return nil, repeated.wrap(fmt.Errorf("it is repeated and cannot be read into %s; make the field a slice", t))
	}
	build := p.field
	if element == repeated {
		build = p.value
	}
	first := len(p.columns)
	decode, err := build(element, t.Elem(), tag.element())
	columns := p.columns[first:]
	size := max(int(t.Elem().Size()), elementBytes)
	empty := reflect.MakeSlice(t, 0, 0)
	add := func(dst reflect.Value) error {
		if err := p.spend(repeated, size); err != nil {
			return err
		}
		n := dst.Len()
		if n == dst.Cap() {
			p.grow(dst, size)
		}
		dst.SetLen(n + 1)
		return decode(dst.Index(n))
	}
	return func(dst reflect.Value) error {
		dst.Set(empty)
		return each(repeated, columns, dst, add)
	}, err
}

// grow makes room in a full slice whose elements count size bytes each. Near the
// limit of a row it allocates once what the limit allows, instead of doubling.
func (p *plan) grow(slice reflect.Value, size int) {
	n := slice.Len()
	if left := p.input.rowLimit - p.rowBytes; left < 2*int64(n)*int64(size) {
		grown := reflect.MakeSlice(slice.Type(), n, n+1+int(left/int64(size)))
		reflect.Copy(grown, slice)
		slice.Set(grown)
		return
	}
	slice.Grow(max(n, 2))
}

// mapping plans a map. entry is the repeated group of a key and a value.
func (p *plan) mapping(entry *node, t reflect.Type, tag tag) (decoder, error) {
	keyNode, valueNode := entry.children[0], entry.children[1]
	if keyNode.name == "value" && valueNode.name == "key" {
		keyNode, valueNode = valueNode, keyNode
	}
	first := len(p.columns)
	decodeKey, err := p.field(keyNode, t.Key(), tag.of("parquet-key"))
	if err != nil {
		return nil, err
	}
	decodeValue, err := p.mapValue(valueNode, t.Elem(), tag.of("parquet-value"))
	columns, size := p.columns[first:], int(t.Key().Size()+t.Elem().Size())+mapEntryBytes
	key, value := reflect.New(t.Key()).Elem(), reflect.New(t.Elem()).Elem()
	add := func(dst reflect.Value) error {
		key.SetZero()
		value.SetZero()
		if err := p.spend(entry, size); err != nil {
			return err
		}
		if err := decodeKey(key); err != nil {
			return err
		}
		if err := decodeValue(value); err != nil {
			return err
		}
		if t.Key().Kind() == reflect.Interface && !key.Comparable() {
			return mismatch(keyNode, t)
		}
		dst.SetMapIndex(key, value)
		return nil
	}
	return func(dst reflect.Value) error {
		if err := p.spend(entry, mapBytes); err != nil {
			return err
		}
		dst.Set(reflect.MakeMap(t))
		return each(entry, columns, dst, add)
	}, err
}

// structAsMap plans a map from the names of a group's columns to their values. A
// row that can hold any text also gets the partition folders.
func (p *plan) structAsMap(n *node, t reflect.Type, tag tag) (decoder, error) {
	if len(n.children) == 0 && n.parent != nil {
		return nil, mismatch(n, t)
	}
	names, decoders := make([]reflect.Value, len(n.children)), make([]decoder, len(n.children))
	seen := map[string]bool{}
	valueTag := tag.of("parquet-value")
	for i, child := range n.children {
		if seen[child.name] {
			return nil, child.wrap(errors.New("two columns have this name; rename one of them"))
		}
		seen[child.name] = true
		names[i] = reflect.ValueOf(child.name).Convert(t.Key())
		childTag := valueTag
		if n.parent == nil && child.kind == kindTimestamp && t.Elem().Kind() == reflect.String {
			childTag.options = "timestamp" // A row has no tag with which to ask for RFC 3339.
		}
		var err error
		if decoders[i], err = p.field(child, t.Elem(), childTag); err != nil {
			return nil, err
		}
	}
	if n.parent == nil && !p.untyped && (isAny(t.Elem()) || t.Elem().Kind() == reflect.String) {
		for i, name := range p.partitions.names {
			if !seen[name] {
				names, decoders = append(names, reflect.ValueOf(name).Convert(t.Key())), append(decoders, p.partitions.text(i, t.Elem()))
			}
		}
	}
	value, size := reflect.New(t.Elem()).Elem(), mapBytes+len(names)*(int(t.Elem().Size())+mapEntryBytes)
	return func(dst reflect.Value) error {
		if err := p.spend(n, size); err != nil {
			return err
		}
		dst.Set(reflect.MakeMapWithSize(t, len(names)))
		for i, decode := range decoders {
			value.SetZero()
			if err := decode(value); err != nil {
				return err
			}
			dst.SetMapIndex(names[i], value)
		}
		return nil
	}, nil
}
