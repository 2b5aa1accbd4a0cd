package parquet

import (
	"errors"
	"fmt"
	"reflect"

	goparquet "github.com/parquet-go/parquet-go"
	meta "github.com/parquet-go/parquet-go/format"
)

// decoder reads one value of a node from its columns. dst is zero and settable.
type decoder func(dst reflect.Value) error

// plan is how the rows of one file become values of a Go type.
type plan struct {
	input      *input
	partitions partitions
	untyped    bool            // the rows are of type any
	generic    *goparquet.File // opened only for variants

	row      decoder
	columns  []*column
	repeated []*column // those of columns that are in a list
	rowBytes int64     // the size of the current row so far
	// unconverted is the error for the first value of the current row that does not fit its field. The
	// rest of the row is still read, so that all columns reach the next row.
	unconverted error
}

func (p *plan) readRow(dst reflect.Value) error {
	for _, c := range p.repeated {
		if err := c.peek(); err != nil {
			return c.node.wrap(err)
		}
		if c.rep != 0 {
			return c.node.wrap(errLevels)
		}
	}
	p.rowBytes, p.unconverted = 0, nil
	return p.row(dst)
}

// spend accounts for memory that the row is about to take.
func (p *plan) spend(n *node, bytes int) error {
	p.rowBytes += int64(bytes)
	if p.rowBytes > p.input.rowLimit {
		return p.rowTooLarge(n)
	}
	return nil
}

func (p *plan) rowTooLarge(n *node) error {
	return n.wrap(overLimit("the row", p.input.rowLimit, "RowBytes"))
}

func mismatch(n *node, t reflect.Type) error {
	if n.parent == nil {
		return fmt.Errorf("rows cannot be read into %s; use a struct, a map with string keys, or any", t)
	}
	return n.wrap(fmt.Errorf("its type, %s, cannot be read into %s; change the field's type, or leave it out with the tag parquet:\"-\"", n.kind, t))
}

// field plans a node as its parent sees it: it may be null or repeated.
func (p *plan) field(n *node, t reflect.Type, tag tag) (decoder, error) {
	if n.repetition == meta.Repeated {
		return p.indirect(n, t, func(t reflect.Type) (decoder, error) { return p.slice(n, n, t, tag) })
	}
	first := len(p.columns)
	present, err := p.value(n, t, tag)
	if err != nil || n.repetition == meta.Required {
		return present, err
	}
	columns := p.columns[first:]
	// These have always been empty rather than nil, and programs may write to the map.
	empty := !tag.has("optional") && (t.Kind() == reflect.Map && n.kind == kindMap || t.Kind() == reflect.Slice && tag.has("list"))
	return func(dst reflect.Value) error {
		switch absent, err := takeIfAbsent(n, columns); {
		case err != nil:
			return err
		case !absent:
			return present(dst)
		case empty && t.Kind() == reflect.Map:
			dst.Set(reflect.MakeMap(t))
		case empty:
			dst.Set(reflect.MakeSlice(t, 0, 0))
		}
		return nil
	}, nil
}

// takeIfAbsent reports whether n is null or has no elements, and then passes that entry.
func takeIfAbsent(n *node, columns []*column) (bool, error) {
	if err := columns[0].peek(); err != nil || columns[0].def >= n.def {
		return false, columns[0].node.wrap(err)
	}
	for _, c := range columns {
		if err := c.takeAbsent(n.def); err != nil {
			return false, c.node.wrap(err)
		}
	}
	return true, nil
}

// indirect plans for the type that t points to, or for t if it is no pointer.
func (p *plan) indirect(n *node, t reflect.Type, build func(reflect.Type) (decoder, error)) (decoder, error) {
	if t.Kind() != reflect.Pointer {
		return build(t)
	}
	elem := t.Elem()
	size := int(elem.Size())
	decode, err := p.indirect(n, elem, build)
	return func(dst reflect.Value) error {
		if err := p.spend(n, size); err != nil {
			return err
		}
		dst.Set(reflect.New(elem))
		return decode(dst.Elem())
	}, err
}

// value plans one value of a node that is known to be present.
func (p *plan) value(n *node, t reflect.Type, tag tag) (decoder, error) {
	return p.indirect(n, t, func(t reflect.Type) (decoder, error) {
		if n.leaf {
			return p.leaf(n, t, tag)
		}
		first := len(p.columns)
		decode, err := p.group(n, t, tag)
		if err != nil || len(p.columns) > first || n.parent == nil {
			return decode, err
		}
		return p.presence(n)
	})
}

func (p *plan) group(n *node, t reflect.Type, tag tag) (decoder, error) {
	repeated := n.repeatedChild()
	isMap := repeated != nil && len(repeated.children) == 2 && (n.kind == kindMap || repeated.kind == kindMap)
	isList := repeated != nil && !isMap && (n.kind == kindList || n.kind == kindMap)
	switch {
	case tag.has("variant") || n.kind == kindVariant && (t.Kind() != reflect.Struct || len(n.children) > 2):
		return p.variant(n, t)
	case isAny(t) && isList:
		return p.slice(repeated, listElement(n), t, tag)
	case isAny(t):
		decode, err := p.group(n, anyMapType, tag)
		return boxed(anyMapType, decode), err
	case t.Kind() == reflect.Struct && t != timeType:
		return p.structure(n, t)
	case t.Kind() == reflect.Slice && repeated != nil:
		return p.slice(repeated, listElement(n), t, tag)
	case t.Kind() == reflect.Map && (isMap || repeated != nil && len(repeated.children) == 2 && repeated.name == "key_value"):
		return p.mapping(repeated, t, tag)
	case t.Kind() == reflect.Map && t.Key().Kind() == reflect.String && !isList:
		return p.structAsMap(n, t, tag)
	}
	return nil, mismatch(n, t)
}

var anyMapType = reflect.TypeFor[map[string]any]()

func isAny(t reflect.Type) bool { return t.Kind() == reflect.Interface && t.NumMethod() == 0 }

// boxed stores a value of type t in an interface.
func boxed(t reflect.Type, decode decoder) decoder {
	v := reflect.New(t).Elem()
	return func(dst reflect.Value) error {
		v.SetZero()
		err := decode(v)
		dst.Set(v)
		return err
	}
}

func (p *plan) openColumn(n *node) (*column, error) {
	if !n.valid() {
		return nil, n.wrap(corrupt("its type, %s, cannot be stored as %s", n.kind, n.physical))
	}
	c := &column{node: n, pages: pages{input: p.input}}
	p.columns = append(p.columns, c)
	if n.rep > 0 {
		p.repeated = append(p.repeated, c)
	}
	return c, nil
}

// presence plans a group of which no column has a field. One column is still
// needed to learn whether the group is null, or how often it is repeated.
func (p *plan) presence(n *node) (decoder, error) {
	leaf := n
	for len(leaf.children) > 0 {
		leaf = leaf.children[0]
	}
	if !leaf.leaf {
		return nil, leaf.wrap(errors.New("it is a group without columns"))
	}
	c, err := p.openColumn(leaf)
	if err != nil {
		return nil, err
	}
	c.skipped = true
	return func(reflect.Value) error { return leaf.wrap(c.skip(n.rep)) }, nil
}

func (p *plan) leaf(n *node, t reflect.Type, tag tag) (decoder, error) {
	c, err := p.openColumn(n)
	if err != nil {
		return nil, err
	}
	convert, err := newConverter(n, t, tag)
	if err != nil {
		return nil, n.wrap(err)
	}
	if convert == nil && t.Kind() == reflect.Slice && !isBytes(t) && n.rep == 0 {
		convert = toSingleton(n, t, tag)
	}
	if convert == nil {
		return nil, mismatch(n, t)
	}
	return func(dst reflect.Value) error {
		v, err := c.take()
		if err != nil {
			return n.wrap(err)
		}
		if err := p.spend(n, len(v)); err != nil {
			return err
		}
		if err := convert(dst, v); err != nil && p.unconverted == nil {
			p.unconverted = n.wrap(err)
		}
		return nil
	}, nil
}
