package postgres

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirstream/weir/connector/postgres/internal/catalog"
)

// releaseValues makes the stored rows give up the unique values that their changes replace, so that other
// rows can take them. The server checks such values row by row, so no order can write a swap.
//
// A row gets a temporary value in one column of each index. If the server accepts none, the row is deleted,
// provided that its upsert restores it completely. The caller must write each row or undo the changes.
// tried is false if the table has no such values.
func (r *reordering) releaseValues(ctx context.Context, upserts, deletions []*postponedRow) (tried bool, err error) {
	rows := upserts
	if !r.watchesDeletions { // A trigger could keep the row, with its temporary value.
		rows = slices.Concat(upserts, deletions)
	}
	for _, index := range r.indexes {
		remaining := rows
		for _, s := range r.releasingStatements(index) {
			tried = true
			if remaining, err = r.sendAccepted(ctx, remaining, s); err != nil {
				return false, err
			}
		}
	}
	return tried, nil
}

// releasingStatements returns the ways to take rows out of an index, the most harmless first. They affect
// only the rows whose entry in the index changes.
func (r *reordering) releasingStatements(index uniqueIndex) (statements []statement) {
	from, ok := r.rowsThatChange(r.columnsIn(index.Keys + " " + index.Predicate))
	if !ok {
		return nil
	}
	add := func(sql string) { statements = append(statements, r.statementOf(sql, r.allColumns())) }
	// Later columns tend to be more specific, as in (tenant, name).
	for _, col := range slices.Backward(r.columnsIn(index.Keys)) {
		if at, ok := r.valuePosition(col); ok && !col.Resets {
			for _, value := range r.temporaryValues(col, at) {
				add(fmt.Sprintf("UPDATE %s AS target SET %s = %s FROM %s", r.table.Name, catalog.Quote(col.Name), value, from))
			}
		}
	}
	isKept := func(col constrainedColumn) bool {
		return col.Generated == "" && !slices.Contains(r.layout.names, col.Name)
	}
	if !r.deletionsCascade && !r.watchesDeletions && !slices.ContainsFunc(r.columns, isKept) {
		add(fmt.Sprintf("DELETE FROM %s AS target USING %s", r.table.Name, from))
	}
	return statements
}

// rowsThatChange returns the SQL that joins target with the rows u that change one of its columns. Its
// parameters are allColumns. ok is false if upserts change none of the columns.
func (r *reordering) rowsThatChange(columns []constrainedColumn) (from string, ok bool) {
	var changes []string
	for _, col := range columns {
		if at, ok := r.valuePosition(col); ok {
			changes = append(changes, fmt.Sprintf("target.%[1]s::%[2]s::text IS DISTINCT FROM u.%[1]s::%[2]s::text", catalog.Quote(col.Name), r.targets[at].Base))
		}
	}
	return fmt.Sprintf("%s WHERE %s AND (%s)", r.numbered(r.allColumns()), r.sameKey(), strings.Join(changes, " OR ")), len(changes) > 0
}

func (r *reordering) allColumns() (all []int) {
	for i := range r.targets {
		all = append(all, i)
	}
	return all
}

// statementOf returns a statement whose parameters are those of execWithRows.
func (r *reordering) statementOf(sql string, columns []int) statement {
	return func(ctx context.Context, source rowSource) (int64, error) {
		rows, err := source.collect()
		if err != nil {
			return 0, err
		}
		_, err = r.execWithRows(ctx, sql, rows, columns)
		return 0, err
	}
}

// valuePosition returns the position of a column in the rows. ok is false if upserts do not change the column.
func (r *reordering) valuePosition(col constrainedColumn) (at int, ok bool) {
	at = slices.Index(r.layout.names, col.Name)
	return at, at >= 0 && !slices.Contains(r.key, at)
}

// temporaryValues returns SQL expressions for values that no other row is likely to have or to take.
func (r *reordering) temporaryValues(col constrainedColumn, at int) (values []string) {
	if !col.NotNull && !col.Followed { // The rows that follow a value to NULL do not follow it any further.
		values = []string{"NULL"}
	}
	if col.Refers {
		return values
	}
	c, name := r.targets[at], catalog.Quote(col.Name)
	outside := func(step string) []string {
		const format = "%[1]s((SELECT %[2]s(%[3]s) FROM %[4]s), (SELECT %[2]s(v::%[5]s) FROM unnest($%[6]d::text[]) v)) %[7]s u.%[8]s%[9]s"
		return append(values,
			fmt.Sprintf(format, "greatest", "max", name, r.table.Name, c.Base, at+1, "+", rowNumber, step),
			fmt.Sprintf(format, "least", "min", name, r.table.Name, c.Base, at+1, "-", rowNumber, step))
	}
	switch c.Type.OID {
	case pgtype.Int2OID, pgtype.Int4OID, pgtype.Int8OID, pgtype.NumericOID, pgtype.Float4OID, pgtype.Float8OID, pgtype.DateOID:
		return outside("")
	case pgtype.TimestampOID, pgtype.TimestamptzOID:
		return outside(" * interval '1 second'")
	case pgtype.UUIDOID:
		return append(values, "gen_random_uuid()")
	case pgtype.ByteaOID:
		return append(values, "uuid_send(gen_random_uuid())")
	}
	switch col.Category {
	case "S": // The old text remains, because a check may demand its form. The cast cuts the text to the column's length.
		return append(values, fmt.Sprintf("(left(md5(random()::text), 12) || target.%s::text)::%s", name, c.Declared))
	case "R": // A multirange has no such text, which the server reports as a bad value.
		return append(values, "'empty'")
	}
	return values
}
