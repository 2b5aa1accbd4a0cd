package parquet

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"

	goparquet "github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/variant"
)

// variantValueBytes is what an entry of a variant's column counts against the limit of a row.
const variantValueBytes = 64

// variantNode marks a group as a variant, which not all writers do.
type variantNode struct{ goparquet.Node }

func (variantNode) Type() goparquet.Type { return goparquet.Variant().Type() }

// variant plans a value of Parquet's self-describing type. parquet-go puts the
// value together from the entries of the group's columns.
func (p *plan) variant(n *node, t reflect.Type) (decoder, error) {
	group, err := p.genericColumn(n)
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
	raw := isRawVariant(t)
	if raw {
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
		if !raw && hasDecimal(row, n, columns) {
			return n.wrap(errVariantDecimal)
		}
		into := reflect.New(holder)
		into.Elem().Set(reflect.MakeMap(holder))
		if err := schema.Reconstruct(into.Interface(), row); err != nil {
			return n.wrap(err)
		}
		return n.wrap(setVariant(dst, into.Elem().MapIndex(key).Interface()))
	}, nil
}

var errVariantDecimal = errors.New("the variant holds a decimal, which cannot be converted; " +
	"read it into a struct{ Metadata, Value []byte } and decode that with parquet-go's package variant")

// hasDecimal reports whether the entries of the variant n contain a decimal. parquet-go would
// drop its scale. Bytes that cannot be decoded are left to parquet-go's error.
func hasDecimal(row goparquet.Row, n *node, columns []*column) bool {
	var metadata variant.Metadata
	for _, v := range row {
		if leaf := columns[v.Column()].node; leaf.parent == n && leaf.name == "metadata" {
			metadata, _ = variant.DecodeMetadata(v.ByteArray())
		}
	}
	return slices.ContainsFunc(row, func(v goparquet.Value) bool {
		leaf := columns[v.Column()].node
		if v.IsNull() || leaf.name != "value" {
			return !v.IsNull() && leaf.kind == kindDecimal
		}
		value, err := variant.Decode(metadata, v.ByteArray())
		return err == nil && containsDecimal(value)
	})
}

func containsDecimal(v variant.Value) bool {
	if v.Basic() == variant.BasicObject {
		return slices.ContainsFunc(v.ObjectValue().Fields, func(f variant.Field) bool { return containsDecimal(f.Value) })
	}
	if v.Basic() == variant.BasicArray {
		return slices.ContainsFunc(v.ArrayValue().Elements, containsDecimal)
	}
	scaled := v.Type() == variant.PrimitiveDecimal4 || v.Type() == variant.PrimitiveDecimal8
	return v.Basic() == variant.BasicPrimitive && (scaled && v.Scale() > 0 || v.Type() == variant.PrimitiveDecimal16)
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

func (p *plan) genericColumn(n *node) (_ *goparquet.Column, err error) {
	if n.parent != nil {
		parent, err := p.genericColumn(n.parent)
		if err != nil {
			return nil, err
		}
		return parent.Columns()[slices.Index(n.parent.children, n)], nil
	}
	if p.generic == nil {
		if p.generic, err = goparquet.OpenFile(p.input.file, p.input.size, goparquet.SkipPageIndex(true), goparquet.SkipBloomFilters(true)); err != nil {
			return nil, err
		}
	}
	return p.generic.Root(), nil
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
