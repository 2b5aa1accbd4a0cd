package postgres

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"unsafe"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/internal/badrecord"
	"github.com/weirstream/weir/internal/gotype/dump"
)

// maxRowBytes keeps the text format of a row, which can be twice as long, below the server's limit
// of 1 GiB.
const maxRowBytes = 256 << 20

// rowEncoder encodes the records of one writer.
type rowEncoder struct {
	layout layout
	table  tableName
	record reflect.Type
	// columns has the order of the layout.
	columns []columnEncoder
	// key holds the positions of the key's columns. It is empty if the records do not contain a key.
	key            []int
	hasDeadLetters bool
}

type columnEncoder struct {
	field
	value valueEncoder
	// refusesNull is true for the key of an upsert. A unique index does not match NULL with NULL.
	refusesNull bool
}

// newRowEncoder matches the fields with the columns. Its errors are fatal.
func (c *config) newRowEncoder(d *destination) (*rowEncoder, error) {
	invalid := func(err error) (*rowEncoder, error) {
		return nil, fatalf("cannot write records of type %v to table %s: %w", c.fields.typ, d.table.name, err)
	}
	names, err := c.fields.match(d.table)
	if err != nil {
		return invalid(err)
	}
	e := &rowEncoder{layout: layout{names: names}, table: d.table.name, record: c.fields.typ, hasDeadLetters: d.deadLetters != nil}
	e.key = e.layout.positions(d.key)
	targets, err := d.table.targets(names)
	errs := []error{err}
	for i, f := range c.fields.fields {
		value, err := newValueEncoder(f.typ, targets[i].typ)
		if err != nil {
			errs = append(errs, fmt.Errorf("field %s has the type %v, which does not fit column %q of type %s; %w", f.goName, f.typ, names[i], targets[i].declared, err))
		}
		e.layout.types = append(e.layout.types, value.wire)
		e.columns = append(e.columns, columnEncoder{f, value, c.mode == upsertMode && slices.Contains(e.key, i)})
	}
	switch {
	case e.key == nil && len(d.key) > 0 && (c.key != nil || c.mode == upsertMode):
		errs = append(errs, fmt.Errorf("the key is (%s), but the fields fill only the columns (%s); add a field, or name other columns with postgres.Key", quoteAll(d.key), quoteAll(names)))
	case e.key == nil && c.mode == upsertMode:
		errs = append(errs, errors.New("the table has no primary key; add one, or name the columns of a unique index with postgres.Key"))
	}
	if err := errors.Join(errs...); err != nil {
		return invalid(err)
	}
	return e, nil
}

// add encodes the record at p and adds it to rows. It adds a record that cannot be encoded as a dead
// letter, sets it aside, or returns its error.
func (e *rowEncoder) add(ctx context.Context, rows *rowBuffer, p unsafe.Pointer, eventTime int64) error {
	data, err := e.appendRow(rows.data, p)
	if err != nil {
		bad := e.layout.badRow(e.texts(p), e.key, err)
		failure := &connector.RecordError{Key: bad.key, EventTime: eventTime, Record: reflect.NewAt(e.record, p).Elem().Interface(), Err: err}
		if handled, err := badrecord.Divert(ctx, failure, e.hasDeadLetters); handled {
			return err
		}
		if !e.hasDeadLetters {
			return withRecordRemedy(ctx, failure)
		}
		data = bad.appendTo(rows.data)
	}
	rows.extend(data, eventTime)
	return nil
}

func (e *rowEncoder) appendRow(dst []byte, record unsafe.Pointer) (_ []byte, err error) {
	defer badrecord.Recover(&err)
	if e.record.Kind() == reflect.Pointer && *(*unsafe.Pointer)(record) == nil {
		return nil, errors.New("the record is a nil pointer")
	}
	rowStart := len(dst)
	dst = binary.BigEndian.AppendUint16(dst, uint16(len(e.columns)))
	for i := range e.columns {
		c := &e.columns[i]
		dst = binary.BigEndian.AppendUint32(dst, nullLength)
		start, null := len(dst), true
		var err error
		if p := c.in(record); p != nil {
			dst, null, err = c.value.append(dst, p)
		}
		if err == nil && null && c.refusesNull {
			err = errors.New("the key of an upsert must not be NULL")
		}
		if err != nil {
			return nil, fmt.Errorf("field %s for column %q of table %s: %w", c.goName, e.layout.names[i], e.table, err)
		}
		if !null {
			binary.BigEndian.PutUint32(dst[start-4:], uint32(len(dst)-start))
		}
	}
	if size := len(dst) - rowStart; size > maxRowBytes {
		return nil, fmt.Errorf("the row has %d bytes, and the limit is %d", size, maxRowBytes)
	}
	return dst, nil
}

// texts returns the text format of each field of a record that cannot be encoded. A field that
// cannot be encoded is shown by describeField.
func (e *rowEncoder) texts(record unsafe.Pointer) []*string {
	texts := make([]*string, len(e.columns))
	for i, c := range e.columns {
		p := c.in(record)
		if p == nil {
			continue
		}
		switch value, null, err := c.encodeGuarded(p); {
		case err != nil:
			texts[i] = new(describeField(reflect.NewAt(c.typ, p).Elem()))
		case !null:
			texts[i] = new(string(c.value.wire.appendText(nil, value)))
		}
	}
	return texts
}

func (c *columnEncoder) encodeGuarded(field unsafe.Pointer) (value []byte, null bool, err error) {
	defer badrecord.Recover(&err)
	return c.value.append(nil, field)
}

// describeField returns a text with all data of a field, including the data behind its pointers.
func describeField(field reflect.Value) string {
	if field = reflect.Indirect(field); !field.IsValid() {
		return "nil"
	}
	if field.Kind() == reflect.String {
		return storable(field.String())
	}
	return dump.Value(field.Interface())
}
