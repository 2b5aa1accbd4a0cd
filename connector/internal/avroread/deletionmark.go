package avroread

import (
	"reflect"
	"slices"
)

// DeletionMark reads the column __deleted, with which Debezium's ExtractNewRecordState marks a deleted row.
type DeletionMark struct{ decoder *Decoder }

type markedRow struct {
	Mark any `avro:"__deleted"`
}

// NewDeletionMark returns nil unless the schema has the column and t is a struct without a field for it.
func NewDeletionMark(s *Schema, t reflect.Type) *DeletionMark {
	record := s.root
	if i := slices.IndexFunc(record.children, func(n *node) bool { return n.kind == "record" }); record.kind == "union" && i >= 0 {
		record = record.children[i]
	}
	column := slices.Index(record.columns, "__deleted")
	if t = indirect(t); column < 0 || t.Kind() != reflect.Struct {
		return nil
	}
	if _, found, err := match(record, t); err != nil || slices.Contains(found, column) {
		return nil
	}
	d, err := NewDecoder(s, reflect.TypeFor[markedRow]())
	if err != nil {
		return nil
	}
	return &DeletionMark{d}
}

// IsSet reports whether src is a valid value with the mark. m may be nil.
func (m *DeletionMark) IsSet(src []byte) bool {
	if m == nil {
		return false
	}
	var row markedRow
	_, _, err := m.decoder.Decode(src, &row)
	return err == nil && (row.Mark == "true" || row.Mark == true)
}
