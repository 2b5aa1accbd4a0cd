package parquet

import (
	"fmt"
	"reflect"
	"time"

	pq "github.com/parquet-go/parquet-go"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/internal/unixtime"
)

var timestampType = reflect.TypeFor[codec.Timestamp]()

// conversion copies values that the library cannot write into a type that it can write. The library
// knows neither the time types of package codec nor embedded fields that are one column.
type conversion struct {
	to reflect.Type
	// apply overwrites all of dst.
	apply func(dst, src reflect.Value) error
}

// conversionOf returns the conversion of a type that rowCheckOf accepts. Its target is t if the
// library writes t correctly.
func conversionOf(t reflect.Type, tag tag, portable bool) conversion {
	unit, _ := tag.unit("timestamp", time.Millisecond) // The library refuses an invalid unit.
	switch own := unixtime.Unit(t); {
	case portable && isUUID(t, tag):
		return uuidAsText(tag.has("optional"))
	case t == timestampType:
		return conversion{timeType, func(dst, src reflect.Value) error { dst.Set(src.Field(0)); return nil }}
	case own != 0 && unit != 0 && own != unit:
		return conversion{reflect.TypeFor[int64](), func(dst, src reflect.Value) error {
			n, err := unixtime.Convert(src.Interface(), unit)
			dst.SetInt(n)
			return err
		}}
	case t.Kind() == reflect.Struct && t != timeType:
		return structConversion(t, portable)
	case t.Kind() == reflect.Pointer:
		if elem := conversionOf(t.Elem(), tag.without("optional"), portable); elem.to != t.Elem() {
			return conversion{reflect.PointerTo(elem.to), elem.applyToPointer}
		}
	case t.Kind() == reflect.Slice:
		if elem := conversionOf(t.Elem(), tag.without("optional"), portable); elem.to != t.Elem() {
			return conversion{reflect.SliceOf(elem.to), elem.applyToSlice}
		}
	}
	return unchanged(t)
}

// tagsInsteadOf reports whether the library writes the record type t like its conversion if it is
// given other tags for t's own fields, and returns these tags. That is much faster than a copy.
func tagsInsteadOf(c conversion, t reflect.Type) (tags []*pq.StructTagOption, ok bool) {
	if c.to == t {
		return nil, true
	}
	to := c.to
	if t.Kind() == reflect.Pointer {
		t, to = t.Elem(), to.Elem()
	}
	members, _ := writtenFields(t) // rowCheckOf has reported the error.
	for f := range t.Fields() {
		if f.Anonymous { // The library finds a field by its name, which an embedded struct can repeat.
			return nil, false
		}
	}
	for i, m := range members {
		field := to.Field(i)
		if field.Type != m.Type || field.Tag.Get("parquet-element") != "" {
			return nil, false
		}
		tags = append(tags, &pq.StructTagOption{StructTag: field.Tag, ColumnPath: []string{m.Name}})
	}
	return tags, true
}

func unchanged(t reflect.Type) conversion {
	return conversion{t, func(dst, src reflect.Value) error { dst.Set(src); return nil }}
}

func (c conversion) applyToPointer(dst, src reflect.Value) error {
	dst.SetZero()
	if src.IsNil() {
		return nil
	}
	dst.Set(reflect.New(c.to))
	return c.apply(dst.Elem(), src.Elem())
}

func (c conversion) applyToSlice(dst, src reflect.Value) error {
	dst.SetZero()
	if src.IsNil() {
		return nil
	}
	dst.Set(reflect.MakeSlice(dst.Type(), src.Len(), src.Len()))
	for i := range src.Len() {
		if err := c.apply(dst.Index(i), src.Index(i)); err != nil {
			return err
		}
	}
	return nil
}

func structConversion(t reflect.Type, portable bool) conversion {
	members, _ := writtenFields(t) // rowCheckOf has reported the error.
	fields := make([]reflect.StructField, len(members))
	conversions := make([]conversion, len(members))
	needed := false
	for i, m := range members {
		c := conversionOf(m.Type, tag{m.Options, m.Tag}, portable)
		options, element := m.Options, ""
		if portable {
			options, element = portableOptions(c.to, tag{options: options})
		}
		text := columnName(m)
		if options != "" || text == "-" {
			text += "," + options
		}
		text = fmt.Sprintf("parquet:%q", text)
		if element != "" {
			text += fmt.Sprintf(" parquet-element:%q", ","+element)
		}
		fields[i] = reflect.StructField{Name: fmt.Sprint("Column", i), Type: c.to, Tag: reflect.StructTag(text)}
		conversions[i], needed = c, needed || m.Anonymous || c.to != m.Type || options != m.Options || element != ""
	}
	if !needed {
		return unchanged(t)
	}
	return conversion{reflect.StructOf(fields), func(dst, src reflect.Value) error {
		for i, c := range conversions {
			if err := c.apply(dst.Field(i), src.FieldByIndex(members[i].Index)); err != nil {
				return fmt.Errorf("column %s: %w", columnName(members[i]), err)
			}
		}
		return nil
	}}
}
