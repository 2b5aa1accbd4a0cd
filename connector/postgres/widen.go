package postgres

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/weirstream/weir/connector/internal/badrecord"
	"github.com/weirstream/weir/connector/postgres/internal/catalog"
	"github.com/weirstream/weir/connector/postgres/internal/client"
	"github.com/weirstream/weir/connector/postgres/internal/column"
	"github.com/weirstream/weir/internal/gotype/erased"
)

// describe describes a table outside a transaction. It waits for a server that is unreachable.
func (s *session) describe(ctx context.Context, name catalog.TableName) (t *catalog.Table, err error) {
	err = s.retry(ctx, "looking up a table in PostgreSQL", func() (err error) {
		t, err = catalog.Describe(ctx, s.conn, name)
		return err
	})
	return t, err
}

// dependsOnColumn reports whether a wider column might accept a value that could not be encoded.
func dependsOnColumn(err error) bool {
	return !badrecord.IsPanic(err) && !errors.Is(err, column.ErrNUL) && !errors.Is(err, column.ErrInvalidUTF8)
}

// followTable adapts the encoder to the columns whose types have changed. The layout stays the same,
// because rows in the buffer and in the log have it.
func (e *rowEncoder) followTable(ctx context.Context) error {
	t, err := e.describe(ctx, e.table)
	if err != nil {
		return err
	}
	if err := e.checkDates(t); err != nil {
		return err
	}
	e.described = true
	for _, current := range t.Columns {
		i := slices.Index(e.layout.names, current.Name)
		if i < 0 || e.columns[i].base == current.Base {
			continue
		}
		c, w := &e.columns[i], e.layout.types[i]
		current.Type.Scalar().UsesTextMethods = c.decimalText // The unit of a value must not depend on its size.
		value, err := column.NewValueEncoder(c.Type, current.Type)
		if err != nil {
			return client.Fatalf("column %q of table %s has changed to the type %s, which does not fit field %s of type %v; %w", current.Name, t.Name, current.Declared, c.GoName, c.Type, err)
		}
		if w == column.WireText || column.WireTypes[w].Size > 0 {
			c.value, c.base = widened(c.value, value), current.Base
		}
	}
	return nil
}

var errDateChanged = errors.New("the job must restart to encode its records for the new type")

func isDate(base string) bool { return base == "date" || base == "date[]" }

// checkDates returns errDateChanged if a column has changed from or to a date. The encoder cannot follow
// that change: a date lacks the time zone of its midnight, and a key must not have two encodings.
func (e *rowEncoder) checkDates(t *catalog.Table) error {
	for _, current := range t.Columns {
		i := slices.Index(e.layout.names, current.Name)
		if i >= 0 && isDate(e.columns[i].base) != isDate(current.Base) && e.columns[i].Type != reflect.TypeFor[string]() {
			return fmt.Errorf("column %q of table %s has changed from %s to %s; %w", current.Name, t.Name, e.columns[i].base, current.Declared, errDateChanged)
		}
	}
	return nil
}

// reportChangedDates warns of logged rows whose column has changed from or to a date, and makes the
// writers describe the table again. The logged rows cannot be encoded again.
func (t *transaction) reportChangedDates(d *destination) {
	for i, current := range t.targets {
		wasDate := t.layout.types[i] == column.WireDate
		if t.layout.types[i] == column.WireText {
			at := slices.IndexFunc(d.table.Columns, func(c catalog.Column) bool { return c.Name == current.Name })
			if at < 0 {
				continue
			}
			wasDate = isDate(d.table.Columns[at].Base)
		}
		if wasDate != isDate(current.Base) && !slices.Contains(d.changedDates, current.Name) {
			d.changedDates = append(d.changedDates, current.Name)
			t.session.config.dateChanges.Add(1)
			t.session.owner.Logger().Warn("a column has changed from or to a date, and the server converts the rows in the write-ahead log: a date becomes midnight in the server's time zone, "+
				"and a timestamp loses its time of day; check the rows since the change, and suspend the job before such a change", "table", t.table.Name.String(), "column", current.Name)
		}
	}
}

// widened returns an encoder that uses wide for the values that narrow rejects; see WireType.isWidened.
// Equal values keep equal encodings.
func widened(narrow, wide column.ValueEncoder) column.ValueEncoder {
	var buffer []byte
	return column.ValueEncoder{Wire: narrow.Wire, Append: func(dst []byte, p erased.Ref) ([]byte, bool, error) {
		out, null, err := narrow.Append(dst, p)
		if err == nil {
			return out, null, nil
		}
		if buffer, null, err = wide.Append(buffer[:0], p); err != nil || null {
			return dst, null, err
		}
		return wide.Wire.AppendText(append(dst, make([]byte, column.WireTypes[narrow.Wire].Size)...), buffer), false, nil
	}}
}

// checkSequences fails if a sequence has passed the range of the column that it fills. The server
// reports that with the same error as a value of a row that is out of range.
func (t *transaction) checkSequences(ctx context.Context) error {
	var name string
	err := t.session.watch(ctx, func() error {
		return t.session.conn.QueryRow(ctx, `SELECT a.attname::text FROM pg_attrdef f
			JOIN pg_attribute a ON a.attrelid = f.adrelid AND a.attnum = f.adnum
			JOIN pg_depend d ON d.classid = 'pg_attrdef'::regclass AND d.objid = f.oid AND d.refclassid = 'pg_class'::regclass
			JOIN pg_class c ON c.oid = d.refobjid JOIN pg_namespace n ON n.oid = c.relnamespace
			WHERE f.adrelid = $1::oid AND a.attname <> ALL ($2::text[]) AND a.attlen IN (2, 4)
			AND (SELECT abs(last_value) FROM pg_sequences WHERE schemaname = n.nspname AND sequencename = c.relname) >= 2 ^ (8 * a.attlen - 1)`,
			t.table.OID, t.layout.names).Scan(&name)
	})
	if errors.Is(err, pgx.ErrNoRows) {
		return nil
	}
	if err != nil {
		return err
	}
	return client.Fatalf("the sequence of column %q of table %s has passed the column's range; %s", name, t.table.Name, client.SequenceRemedy)
}
