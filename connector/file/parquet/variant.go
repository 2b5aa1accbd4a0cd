package parquet

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"

	goparquet "github.com/parquet-go/parquet-go"
)

// variantValueBytes is what an entry of a variant's column counts against the limit of a row.
const variantValueBytes = 64

// variantNode marks a group as a variant, which not all writers do.
type variantNode struct{ goparquet.Node }

func (variantNode) Type() goparquet.Type { return goparquet.Variant().Type() }

// variant plans a value of Parquet's self-describing type. parquet-go puts the
// value together from the entries of the group's columns.
func (p *plan) variant(n *node, t reflect.Type) (decoder, error) {
	group, err := p.libraryColumn(n)
	if err != nil {
		return nil, n.wrap(err)
	}
	first := len(p.columns)
	if err := p.openColumns(n); err != nil {
		return nil, err
	}
	columns := p.columns[first:]
	schema := goparquet.NewSchema("", goparquet.Group{"v": goparquet.Required(variantNode{group})})
	holder := anyMapType
	if isRawVariant(t) {
		holder = reflect.MapOf(holder.Key(), t)
	}
	key := reflect.ValueOf("v")
	return func(dst reflect.Value) error {
		var row goparquet.Row
		for i, c := range columns {
			if row, err = p.appendEntries(row, n, c, i); err != nil {
				return err
			}
		}
		into := reflect.New(holder)
		into.Elem().Set(reflect.MakeMap(holder))
		if err := schema.Reconstruct(into.Interface(), row); err != nil {
			return n.wrap(err)
		}
		return n.wrap(setVariant(dst, into.Elem().MapIndex(key).Interface()))
	}, nil
}

// isRawVariant reports whether t takes the two encoded parts of a variant.
func isRawVariant(t reflect.Type) bool {
	if t.Kind() != reflect.Struct {
		return false
	}
	metadata, _ := t.FieldByName("Metadata")
	value, _ := t.FieldByName("Value")
	return metadata.Type == reflect.TypeFor[[]byte]() && value.Type == metadata.Type
}

func (p *plan) libraryColumn(n *node) (_ *goparquet.Column, err error) {
	if n.parent != nil {
		parent, err := p.libraryColumn(n.parent)
		if err != nil {
			return nil, err
		}
		return parent.Columns()[slices.Index(n.parent.children, n)], nil
	}
	if p.library == nil {
		if p.library, err = goparquet.OpenFile(p.input.file, p.input.size, goparquet.SkipPageIndex(true), goparquet.SkipBloomFilters(true)); err != nil {
			return nil, err
		}
	}
	return p.library.Root(), nil
}

func (p *plan) openColumns(n *node) (err error) {
	if n.leaf {
		_, err = p.openColumn(n)
	}
	for i := 0; i < len(n.children) && err == nil; i++ {
		err = p.openColumns(n.children[i])
	}
	return err
}

// appendEntries appends a column's entries for one value of n, with levels relative to n.
func (p *plan) appendEntries(row goparquet.Row, n *node, c *column, index int) (goparquet.Row, error) {
	for first := true; ; first = false {
		if err := c.peek(); err != nil || !first && c.rep <= n.rep {
			return row, c.node.wrap(err)
		}
		if c.def < n.def {
			return nil, c.node.wrap(c.unexpected())
		}
		var value goparquet.Value
		if c.def < c.node.def {
			c.peeked = false
		} else {
			v, err := c.take()
			if err != nil {
				return nil, c.node.wrap(err)
			}
			if err := p.spend(n, len(v)); err != nil {
				return nil, err
			}
			value = goparquet.Kind(c.node.physical).Value(bytes.Clone(v))
		}
		if err := p.spend(n, variantValueBytes); err != nil {
			return nil, err
		}
		row = append(row, value.Level(max(0, c.rep-n.rep), c.def-n.def, index))
	}
}

// setVariant converts through JSON where the types differ, which checks ranges.
func setVariant(dst reflect.Value, v any) error {
	if v == nil {
		return nil
	}
	value := reflect.ValueOf(v)
	text := func(t reflect.Type) bool { return t.Kind() == reflect.String || isBytes(t) }
	if t := dst.Type(); value.Type().AssignableTo(t) || value.CanConvert(t) && (value.Kind() == t.Kind() || text(t) && text(value.Type())) {
		dst.Set(value.Convert(t))
		return nil
	}
	encoded, err := json.Marshal(v)
	if err != nil {
		return fmt.Errorf("a variant of type %T cannot be read into %s; make the field an any", v, dst.Type())
	}
	return fromJSON(dst, encoded)
}
