package postgres

import (
	"context"
	"database/sql/driver"
	"encoding/binary"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/internal/badrecord"
	"github.com/weirstream/weir/connector/postgres/internal/catalog"
	"github.com/weirstream/weir/connector/postgres/internal/client"
	"github.com/weirstream/weir/connector/postgres/internal/column"
	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/gotype/dump"
	"github.com/weirstream/weir/internal/gotype/erased"
)

// maxRowBytes keeps the text format of a row, which can be twice as long, below the server's limit
// of 1 GiB.
const maxRowBytes = 256 << 20

// rowEncoder encodes the records of one writer.
type rowEncoder struct {
	layout layout
	table  catalog.TableName
	record reflect.Type
	// columns has the order of the layout.
	columns []columnEncoder
	// key holds the positions of the key's columns. It is empty if the records do not contain a key.
	key            []int
	hasDeadLetters bool
	deletes        func(record erased.Ref) bool
	// prefix precedes each row and each dead letter.
	prefix []byte
	// describe returns the current description of the table. described is true if it was called after the
	// current batch of records had arrived.
	describe  func(context.Context, catalog.TableName) (*catalog.Table, error)
	described bool
}

type columnEncoder struct {
	column.Field
	value column.ValueEncoder
	// base is the type for which value encodes.
	base string
	// isKey is true for the key of an upsert, which refuses NULL: a unique index does not match NULLs.
	isKey bool
	// decimalText is true if the text methods of a number decide its value.
	decimalText bool
}

// newRowEncoder matches the fields with the columns. Its errors are fatal.
func (c *config) newRowEncoder(d *destination) (*rowEncoder, error) {
	invalid := func(err error) (*rowEncoder, error) {
		return nil, client.Fatalf("cannot write records of type %v to table %s: %w", c.fields.Type, d.table.Name, err)
	}
	record, names, err := c.matchFields(d)
	if err != nil {
		return invalid(err)
	}
	e := &rowEncoder{layout: layout{names: names}, table: d.table.Name, record: record.Type, hasDeadLetters: d.deadLetters != nil, deletes: c.deletes}
	e.key = e.layout.positions(d.key)
	targets, err := d.table.Targets(names)
	errs := []error{err}
	for i, f := range record.Fields {
		value, err := column.NewValueEncoder(f.Type, targets[i].Type)
		if err != nil {
			errs = append(errs, fmt.Errorf("field %s has the type %v, which does not fit column %q of type %s; %w", f.GoName, f.Type, names[i], targets[i].Declared, err))
		}
		e.layout.types = append(e.layout.types, value.Wire)
		decimalText := err == nil && column.HasDecimalText(f.Type, targets[i].Type, reflect.TypeFor[driver.Valuer]())
		e.columns = append(e.columns, columnEncoder{f, value, targets[i].Base, c.upserts() && slices.Contains(e.key, i), decimalText})
	}
	switch {
	case e.key == nil && len(d.key) > 0 && (c.key != nil || c.upserts()):
		errs = append(errs, fmt.Errorf("the key is (%s), but the fields fill only the columns (%s); add a field, or name other columns with postgres.Key", catalog.QuoteAll(d.key), catalog.QuoteAll(names)))
	case e.key == nil && c.upserts():
		errs = append(errs, errors.New("the table has no primary key; add one, or name the columns of a unique index with postgres.Key"))
	}
	if err := errors.Join(errs...); err != nil {
		return invalid(err)
	}
	return e, nil
}

// add encodes the record at p and adds it to rows. It adds a record that cannot be encoded as a dead
// letter, sets it aside, or returns its error.
func (e *rowEncoder) add(ctx context.Context, rows *rowBuffer, p erased.Ref, eventTime int64) error {
	start := append(rows.data, e.prefix...)
	data, err := e.appendRow(start, p)
	if err != nil && !e.described && dependsOnColumn(err) {
		if err := e.followTable(ctx); err != nil {
			return err
		}
		data, err = e.appendRow(start, p)
	}
	if err != nil {
		bad := e.layout.badRow(e.texts(p), e.key, err)
		failure := &connector.RecordError{Key: bad.key, EventTime: eventTime, Record: p.Reflect(e.record).Elem().Interface(), Err: err}
		if handled, err := badrecord.Divert(ctx, failure, e.hasDeadLetters); handled {
			return err
		}
		if !e.hasDeadLetters {
			return withRecordRemedy(ctx, failure)
		}
		data = bad.appendTo(start)
	}
	rows.extend(data, eventTime)
	return nil
}

func (e *rowEncoder) appendRow(dst []byte, record erased.Ref) (_ []byte, err error) {
	defer badrecord.Recover(&err)
	if e.record.Kind() == reflect.Pointer && record.Target(e.record).IsNil() {
		return nil, errors.New("the record is a nil pointer")
	}
	rowStart := len(dst)
	header, deletes := uint16(len(e.columns)), e.deletes != nil && e.deletes(record)
	if deletes {
		header |= deletionFlag
	}
	dst = binary.BigEndian.AppendUint16(dst, header)
	for i := range e.columns {
		c := &e.columns[i]
		dst = binary.BigEndian.AppendUint32(dst, nullLength)
		start, null := len(dst), true
		var err error
		if p := c.In(record); !p.IsNil() && (!deletes || c.isKey) {
			dst, null, err = c.value.Append(dst, p)
		}
		if err == nil && null && c.isKey {
			err = errors.New("the key of an upsert must not be NULL")
		}
		if err != nil {
			return nil, fmt.Errorf("field %s for column %q of table %s: %w", c.GoName, e.layout.names[i], e.table, printable.Cause(err))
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
func (e *rowEncoder) texts(record erased.Ref) []*string {
	texts := make([]*string, len(e.columns))
	for i, c := range e.columns {
		p := c.In(record)
		if p.IsNil() {
			continue
		}
		switch value, null, err := c.encodeGuarded(p); {
		case err != nil:
			texts[i] = new(describeField(p.Reflect(c.Type).Elem()))
		case !null:
			texts[i] = new(string(c.value.Wire.AppendText(nil, value)))
		}
	}
	return texts
}

func (c *columnEncoder) encodeGuarded(field erased.Ref) (value []byte, null bool, err error) {
	defer badrecord.Recover(&err)
	return c.value.Append(nil, field)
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
