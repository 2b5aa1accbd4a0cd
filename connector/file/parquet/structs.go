package parquet

import (
	"cmp"
	"fmt"
	"reflect"
	"strings"

	"github.com/weirstream/weir/connector/internal/columns"
)

// structField is a field of a struct, or of a struct that it embeds.
type structField struct {
	reflect.StructField
	names columns.Field
	tag   tag
}

// fieldsOf lists the fields that can take a column.
func fieldsOf(t reflect.Type) (fields []structField) {
	walk := columns.Walk{Tag: "parquet", Excludes: isExcluded, IsValue: isTime, Naming: columns.NoTag, Pointers: columns.ExportedPointers}
	for _, m := range walk.Members(t) {
		if m.IsExported() {
			fields = append(fields, structField{m.StructField, columns.FieldOf(m.StructField, columnName(m)), tag{m.Options, m.Tag}})
		}
	}
	return fields
}

// isExcluded reports whether the library ignores a field. The tag "-," names the column "-".
func isExcluded(m columns.Member) bool { return columnName(m) == "-" && m.Tag.Get("parquet") != "-," }

func isTime(t reflect.Type) bool { return t == timeType }

// columnName returns the name that the library gives to the column of a field.
func columnName(m columns.Member) string { return cmp.Or(m.TagName, protobufName(m.Tag), m.Name) }

func protobufName(t reflect.StructTag) string {
	for part := range strings.SplitSeq(t.Get("protobuf"), ",") {
		if name, ok := strings.CutPrefix(part, "name="); ok {
			return name
		}
	}
	return ""
}

func namesOf(fields []structField) []columns.Field {
	names := make([]columns.Field, len(fields))
	for i, f := range fields {
		names[i] = f.names
	}
	return names
}

// step fills one field of a struct.
type step struct {
	index  []int
	decode decoder
}

func (p *plan) structure(n *node, t reflect.Type) (decoder, error) {
	fields := fieldsOf(t)
	if len(fields) == 0 && t.NumField() > 0 && !t.Field(0).IsExported() {
		return nil, n.wrap(fmt.Errorf("%s has no exported field that could take a column", t))
	}
	names := make([]string, len(n.children))
	for i, child := range n.children {
		names[i] = child.name
	}
	found, err := columns.Match(namesOf(fields), names, "parquet")
	if err != nil {
		return nil, n.wrap(err)
	}
	var steps, constants []step
	var missing []structField
	for i, f := range fields {
		if found[i] == columns.Missing {
			missing = append(missing, f)
			continue
		}
		decode, err := p.field(n.children[found[i]], f.Type, f.tag)
		if err != nil {
			return nil, err
		}
		steps = append(steps, step{f.Index, decode})
	}
	if n.parent == nil {
		if constants, missing, err = p.partitions.fill(missing); err != nil {
			return nil, err
		}
	}
	if len(missing) > 0 {
		if err := columns.RequireAny(found, namesOf(fields), names, "parquet"); err != nil {
			return nil, n.wrap(err)
		}
	}
	if err := requireOptional(t, missing, names); err != nil {
		return nil, n.wrap(err)
	}
	return runSteps(append(steps, constants...)), nil
}

// requireOptional returns an error unless each of the fields of t that lack a column may do so.
func requireOptional(t reflect.Type, missing []structField, names []string) error {
	for _, f := range missing {
		if f.Type.Kind() != reflect.Pointer && !f.tag.has("optional") {
			return fmt.Errorf("there is no column for field %s of %s; the columns are %s; "+
				`name its column with the tag parquet:"name", or make it optional with a pointer or the tag parquet:%q`,
				f.Name, t, columns.List(names), f.names.Name+",optional")
		}
	}
	return nil
}

func runSteps(steps []step) decoder {
	return func(dst reflect.Value) error {
		for _, s := range steps {
			field := dst.Field(s.index[0])
			for _, i := range s.index[1:] {
				if field.Kind() == reflect.Pointer {
					if field.IsNil() {
						field.Set(reflect.New(field.Type().Elem()))
					}
					field = field.Elem()
				}
				field = field.Field(i)
			}
			if err := s.decode(field); err != nil {
				return err
			}
		}
		return nil
	}
}
