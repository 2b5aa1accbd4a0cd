package postgres

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/postgres/internal/catalog"
	"github.com/weirstream/weir/connector/postgres/internal/client"
)

// insertNewRows inserts the rows that conflict with no other row, and returns the number of the others.
// The rows must stay valid until it returns.
func (t *transaction) insertNewRows(ctx context.Context, source rowSource) (ignored int64, _ error) {
	rows, err := source.collect()
	if err != nil {
		return 0, err
	}
	return t.insertRows(ctx, rows, "DO NOTHING")
}

// changeRows applies deletions and upserts. The rows must stay valid until it returns.
func (t *transaction) changeRows(ctx context.Context, source rowSource) (omitted int64, _ error) {
	rows, err := source.collect()
	if err != nil {
		return 0, err
	}
	// If a deletion can cascade to other keys of the table, it must not pass any upsert. A TableSink has no such order.
	keepsOrder := t.config.mode != tableMode && t.table.Cascades && t.table.RefersTo(t.table)
	for len(rows) > 0 {
		end := len(rows)
		if keepsOrder {
			end = firstLateDeletion(rows)
		}
		n, err := t.changeTogether(ctx, rows[:end])
		if err != nil {
			return 0, err
		}
		omitted += n
		rows = rows[end:]
	}
	return omitted, nil
}

// firstLateDeletion returns the index of the first deletion that follows an upsert, or else the number of rows.
func firstLateDeletion(rows [][]byte) int {
	for i := 1; i < len(rows); i++ {
		if isDeletion(rows[i]) && !isDeletion(rows[i-1]) {
			return i
		}
	}
	return len(rows)
}

// changeTogether applies all deletions in one statement, and then the upserts that they have not undone.
func (t *transaction) changeTogether(ctx context.Context, rows [][]byte) (omitted int64, _ error) {
	known, err := t.aliasesWithin(ctx, rows)
	if err != nil {
		return 0, err
	}
	deletions, upserts, err := t.netChanges(rows, known)
	if err == nil {
		err = t.deleteRows(ctx, deletions)
	}
	if err != nil {
		return 0, err
	}
	var key, updates []string
	for i, c := range t.targets {
		if slices.Contains(t.key, i) {
			key = append(key, c.Name)
		} else {
			updates = append(updates, fmt.Sprintf("%[1]s = EXCLUDED.%[1]s", catalog.Quote(c.Name)))
		}
	}
	if len(updates) == 0 {
		_, err := t.insertRows(ctx, upserts, fmt.Sprintf("(%s) DO NOTHING", catalog.QuoteAll(key)))
		return 0, err // DO NOTHING does not count the rows that exist.
	}
	return t.insertRows(ctx, upserts, fmt.Sprintf("(%s) DO UPDATE SET %s", catalog.QuoteAll(key), strings.Join(updates, ", ")))
}

// aliasesWithin returns the aliases among rows, if a deletion may undo an upsert in another spelling. In a TableSink it
// must not; see protectSurvivors.
func (t *transaction) aliasesWithin(ctx context.Context, rows [][]byte) (aliases, error) {
	if t.config.mode == tableMode || firstLateDeletion(rows) == len(rows) || !slices.ContainsFunc(rows, t.unusualKeyTest()) {
		return nil, nil
	}
	return t.queryAliases(ctx, rows)
}

// netChanges returns all deletions, and the last row of each key unless that row is a deletion, because
// one statement cannot change a row twice. Two upserts in spellings that are not known to be one key
// fail the statement, and the search for the bad row then writes them one after the other.
func (t *transaction) netChanges(rows [][]byte, known aliases) (deletions, upserts [][]byte, err error) {
	var key []byte
	appendKey, last := t.keyAppender(), map[string]int{}
	for _, row := range rows {
		if key, err = appendKey(key[:0], row); err != nil {
			return nil, nil, err
		}
		key = known.resolve(key)
		if earlier, ok := last[string(key)]; ok {
			upserts[earlier] = nil
		}
		if isDeletion(row) {
			deletions = append(deletions, row)
		} else {
			last[string(key)], upserts = len(upserts), append(upserts, row)
		}
	}
	return deletions, slices.DeleteFunc(upserts, func(row []byte) bool { return row == nil }), nil
}

// keyAppender returns a function that appends bytes that identify the key of a row.
func (t *transaction) keyAppender() func(dst, row []byte) ([]byte, error) {
	var values [][]byte
	return func(dst, row []byte) (_ []byte, err error) {
		if values, err = t.layout.values(values, row); err != nil {
			return nil, connector.Fatal(err)
		}
		for _, at := range t.key {
			if values[at] == nil {
				return nil, client.Fatalf("a row for table %s has no value for the key column %q; keep the previous key until the write-ahead log is published", t.table.Name, t.layout.names[at])
			}
			dst = append(binary.AppendUvarint(dst, uint64(len(values[at]))), values[at]...)
		}
		return dst, nil
	}
}

// insertRows returns the number of rows that it has not stored. It casts to types without modifiers,
// because a cast to varchar(n) would truncate a value that the assignment rejects.
func (t *transaction) insertRows(ctx context.Context, rows [][]byte, onConflict string) (omitted int64, _ error) {
	var all []int
	var casts []string
	for i, c := range t.targets {
		all = append(all, i)
		casts = append(casts, fmt.Sprintf("u.%s::%s", catalog.Quote(c.Name), c.Base))
	}
	stored, err := t.execWithRows(ctx, fmt.Sprintf("INSERT INTO %s AS target (%s) SELECT %s FROM %s ON CONFLICT %s",
		t.table.Name, catalog.QuoteAll(t.layout.names), strings.Join(casts, ", "), t.unnest(all), onConflict), rows, all)
	return int64(len(rows)) - stored, err
}

func (t *transaction) deleteRows(ctx context.Context, rows [][]byte) error {
	_, err := t.execWithRows(ctx, fmt.Sprintf("DELETE FROM %s AS target USING %s WHERE %s", t.table.Name, t.unnest(t.key), t.sameKey()), rows, t.key)
	return err
}

// sameKey returns the SQL that joins the tables target and u.
func (t *transaction) sameKey() string {
	var conditions []string
	for _, at := range t.key {
		c := t.targets[at]
		conditions = append(conditions, fmt.Sprintf("target.%s::%s %s %s", catalog.Quote(c.Name), c.Base, c.Equals, storedKey(c)))
	}
	return strings.Join(conditions, " AND ")
}

// storedKey returns the SQL for a key column of the table u, as the sink's table stores and compares it.
func storedKey(c catalog.Column) string {
	typ := c.Base
	switch c.Type.OID {
	case pgtype.NumericOID, pgtype.TimestampOID, pgtype.TimestamptzOID, pgtype.TimeOID, pgtype.TimetzOID, pgtype.IntervalOID:
		typ = c.Declared // The insert has rounded the key to the column's precision.
	}
	sql := fmt.Sprintf("u.%s::%s", catalog.Quote(c.Name), typ)
	if c.Collation != "" {
		sql += " COLLATE " + c.Collation
	}
	return sql
}

// rowNumber names the column that numbers the rows of a statement from 1.
const rowNumber = `"weir row"`

// numbered is like unnest, and adds the column rowNumber.
func (t *transaction) numbered(columns []int) string {
	return fmt.Sprintf("(SELECT *, row_number() OVER ()::int AS %s FROM %s) u", rowNumber, t.unnest(columns))
}

// unnest returns the SQL for the table u, which consists of the parameters of execWithRows.
func (t *transaction) unnest(columns []int) string {
	var parameters, names []string
	for i, at := range columns {
		parameters = append(parameters, fmt.Sprintf("$%d::text[]", i+1))
		names = append(names, t.layout.names[at])
	}
	return fmt.Sprintf("unnest(%s) AS u(%s)", strings.Join(parameters, ", "), catalog.QuoteAll(names))
}

// execWithRows runs a statement with one array of texts for each of the columns, unless there are no rows.
func (t *transaction) execWithRows(ctx context.Context, sql string, rows [][]byte, columns []int) (affected int64, err error) {
	if len(rows) == 0 {
		return 0, nil
	}
	arrays, err := t.arraysOf(rows, columns)
	if err != nil {
		return 0, err
	}
	tag, err := t.session.conn.PgConn().ExecParams(ctx, sql, arrays, nil, []int16{pgtype.BinaryFormatCode}, nil).Close()
	return tag.RowsAffected(), err
}

// arraysOf returns the parameters of execWithRows, which are valid until the next call.
func (t *transaction) arraysOf(rows [][]byte, columns []int) (_ [][]byte, err error) {
	s := t.session
	for len(s.arrays) < len(columns) {
		s.arrays = append(s.arrays, nil)
	}
	arrays := s.arrays[:len(columns)]
	for i, array := range arrays {
		array = array[:0]
		// The header has the dimensions, a flag for NULL, the element type, the length and the lower bound.
		for _, n := range [...]uint32{1, 1, pgtype.TextOID, uint32(len(rows)), 1} {
			array = binary.BigEndian.AppendUint32(array, n)
		}
		arrays[i] = array
	}
	var values [][]byte
	for _, row := range rows {
		if values, err = t.layout.values(values, row); err != nil {
			return nil, connector.Fatal(err)
		}
		for i, at := range columns {
			array := binary.BigEndian.AppendUint32(arrays[i], nullLength)
			start := len(array)
			if values[at] != nil {
				array = t.layout.types[at].AppendText(array, values[at])
				binary.BigEndian.PutUint32(array[start-4:], uint32(len(array)-start))
			}
			arrays[i] = array
		}
	}
	return arrays, nil
}
