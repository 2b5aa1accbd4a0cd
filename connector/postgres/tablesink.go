package postgres

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/postgres/internal/catalog"
	"github.com/weirstream/weir/connector/postgres/internal/column"
	"github.com/weirstream/weir/connector/writeahead"
	"github.com/weirstream/weir/internal/gotype/erased"
)

// TableSink returns a sink for table.To that upserts and deletes rows exactly once. It works like [Sink]:
// one transaction holds all changes of a checkpoint.
//
// K fills the primary key, or the columns of [Key]. It is a single value for a key of one column, or a
// struct whose fields fill exactly the key's columns; otherwise the job ends at its start. V is a struct
// whose fields fill the other columns. A field of V for a column of the key is not read.
//
// Unique indexes, exclusion constraints and foreign keys within the table need to hold only for the result
// of a checkpoint. If rows swap a unique value, triggers see a temporary value in between.
func TableSink[K comparable, V any](table string, opts ...Option) connector.Sink[connector.Upsert[K, V], writeahead.Committable] {
	c := newConfig(tableMode, reflect.TypeFor[V](), table, opts)
	c.upsertType = reflect.TypeFor[connector.Upsert[K, V]]()
	c.deletes = func(record erased.Ref) bool { return erased.As[connector.Upsert[K, V]](record).Value == nil }
	var sink writeAheadSink[connector.Upsert[K, V]]
	sink.rowLog = newRowLog(c, sink)
	return sink
}

// matchFields returns the fields of the records, and the name of each field's column.
func (c *config) matchFields(d *destination) (*column.RecordType, []string, error) {
	valueNames, err := c.fields.Match(d.table)
	if err != nil || c.upsertType == nil || len(d.key) == 0 { // newRowEncoder reports a missing key.
		return c.fields, valueNames, err
	}
	const keyIndex, valueIndex = 0, 1
	key := c.upsertType.Field(keyIndex)
	fields, names, err := column.KeyFields(key, d.table, d.key)
	if err != nil {
		return nil, nil, err
	}
	if !slices.Equal(slices.Sorted(slices.Values(names)), slices.Sorted(slices.Values(d.key))) {
		return nil, nil, fmt.Errorf("the table's key is (%s), but the key type %v fills (%s); change one of them, or name the columns of a unique index with postgres.Key",
			catalog.QuoteAll(d.key), key.Type, catalog.QuoteAll(names))
	}
	for i, f := range fields {
		fields[i] = f.Within(c.upsertType, keyIndex)
	}
	for i, f := range c.fields.Fields {
		if !slices.Contains(d.key, valueNames[i]) {
			fields = append(fields, f.Within(c.upsertType, valueIndex))
			names = append(names, valueNames[i])
		}
	}
	return &column.RecordType{Type: c.upsertType, Fields: fields}, names, nil
}
