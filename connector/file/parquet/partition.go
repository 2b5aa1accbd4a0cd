package parquet

import (
	"fmt"
	"net/url"
	"path"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	meta "github.com/parquet-go/parquet-go/format"

	"github.com/weirstream/weir/connector/internal/columns"
	"github.com/weirstream/weir/internal/base/printable"
)

const nullPartition = "__HIVE_DEFAULT_PARTITION__"

// partitions are the folders of the form name=value in a file's path.
type partitions struct{ names, values []string }

// partitionsOf parses a path. Of two folders with one name, the inner one counts.
func partitionsOf(file string) partitions {
	var p partitions
	for _, folder := range slices.Backward(strings.Split(path.Dir(filepath.ToSlash(file)), "/")) {
		name, value, ok := strings.Cut(folder, "=")
		if name = unescape(name); ok && name != "" && !slices.Contains(p.names, name) {
			p.names, p.values = append(p.names, name), append(p.values, unescape(value))
		}
	}
	return p
}

// unescape decodes percent escapes, unless the writer evidently made none.
func unescape(s string) string {
	if decoded, err := url.PathUnescape(s); err == nil {
		return decoded
	}
	return s
}

// fill returns steps for the fields that have a folder, and the other fields.
func (p partitions) fill(fields []structField) (steps []step, missing []structField, err error) {
	found, err := columns.Match(namesOf(fields), p.names, "parquet")
	if err != nil {
		return nil, nil, fmt.Errorf("partition folders: %w", err)
	}
	for i, f := range fields {
		if found[i] == columns.Missing {
			missing = append(missing, f)
			continue
		}
		text := p.values[found[i]]
		if text == nullPartition {
			continue
		}
		decode, err := constant(f.Type, f.tag, []byte(text))
		if err == nil {
			steps = append(steps, step{f.Index, decode})
		} else if text != "NULL" { // the null of older DuckDB versions, unless the field takes text
			return nil, nil, fmt.Errorf("partition folder %s: %w", printable.Excerpt(p.names[found[i]]), err)
		}
	}
	return steps, missing, nil
}

// text returns a decoder that gives every row the value of folder i as t, a string or any.
func (p partitions) text(i int, t reflect.Type) decoder {
	value := reflect.Zero(t)
	if p.values[i] != nullPartition {
		value = reflect.ValueOf(p.values[i]).Convert(t)
	}
	return func(dst reflect.Value) error {
		dst.Set(value)
		return nil
	}
}

// constant returns a decoder that gives every row the value of text.
func constant(t reflect.Type, tag tag, text []byte) (decoder, error) {
	if t.Kind() == reflect.Pointer {
		decode, err := constant(t.Elem(), tag, text)
		return func(dst reflect.Value) error {
			dst.Set(reflect.New(t.Elem()))
			return decode(dst.Elem())
		}, err
	}
	convert, err := newConverter(&node{leaf: true, kind: kindString, physical: meta.ByteArray}, t, tag)
	if err != nil {
		return nil, err
	}
	if convert == nil {
		return nil, fmt.Errorf("its value cannot be read into %s; change the field's type", t)
	}
	value := reflect.New(t).Elem()
	if err := convert(value, text); err != nil {
		return nil, err
	}
	if t.Kind() > reflect.Array && t.Kind() != reflect.String && t != timeType { // rows must not share memory
		return func(dst reflect.Value) error { return convert(dst, text) }, nil
	}
	return func(dst reflect.Value) error {
		dst.Set(value)
		return nil
	}, nil
}
