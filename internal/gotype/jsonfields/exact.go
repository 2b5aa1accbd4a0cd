package jsonfields

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/big"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/gotype/marshaler"
)

// Exact returns an error if decoding src into t, the type of c, changes a value: if it rounds a number, cuts
// or pads a list, or reads null as zero. Members that t lacks are not checked.
func (c *Checker) Exact(t reflect.Type, src []byte) error {
	var stored any
	d := json.NewDecoder(bytes.NewReader(src))
	d.UseNumber()
	if err := d.Decode(&stored); err != nil {
		return err
	}
	return c.keeps(t, stored)
}

// keeps returns an error if t, the type of c, changes a part of the stored value.
func (c *Checker) keeps(t reflect.Type, stored any) error {
	for stored != nil && t.Kind() == reflect.Pointer && t.Name() == "" {
		t = t.Elem()
	}
	if marshaler.AnyJSON(t) {
		return nil
	}
	kind := t.Kind()
	switch v := stored.(type) {
	case nil:
		if !slices.Contains([]reflect.Kind{reflect.Pointer, reflect.Slice, reflect.Map, reflect.Interface}, kind) {
			return changedError(t, "null")
		}
	case json.Number:
		if (kind == reflect.Float32 || kind == reflect.Float64) && rounds(string(v), t.Bits()) {
			return changedError(t, "number "+printable.Quoted(v))
		}
	case []any:
		if kind == reflect.Array && t.Len() != len(v) {
			return changedError(t, fmt.Sprintf("list of length %d", len(v)))
		}
		for _, elem := range v {
			if err := c.keepsPart("", elem); err != nil {
				return err
			}
		}
	case map[string]any:
		for name, member := range v {
			if err := c.keepsPart(name, member); err != nil {
				return fmt.Errorf("member %q: %w", name, err)
			}
		}
	}
	return nil
}

// keepsPart is keeps for an element or a member.
func (c *Checker) keepsPart(name string, stored any) error {
	if c == nil {
		return nil
	}
	if c.typ.Kind() != reflect.Struct {
		return c.elem.keeps(c.typ.Elem(), stored)
	}
	i, ok := c.exact[name]
	if !ok {
		i = slices.IndexFunc(c.fields, func(f field) bool { return strings.EqualFold(name, f.name) })
	}
	if i < 0 {
		return nil
	}
	return c.fields[i].value.keeps(c.fields[i].typ, stored)
}

// rounds reports whether a number is neither a float of this size nor the shortest text of such a float.
func rounds(number string, bits int) bool {
	f, err := strconv.ParseFloat(number, bits)
	want, ok := new(big.Rat).SetString(number)
	if err != nil || !ok {
		return true
	}
	shortest, _ := new(big.Rat).SetString(strconv.FormatFloat(f, 'g', -1, bits))
	return want.Cmp(shortest) != 0 && want.Cmp(new(big.Rat).SetFloat64(f)) != 0
}

func changedError(t reflect.Type, value string) error {
	return fmt.Errorf("the type %v would change the stored %s; keep the old type, and add a field of the new type", t, value)
}
