package postgres

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/postgres/internal/catalog"
)

// A foreign key within the table may change or delete the rows that refer to a row. Such an action must
// not undo the changes that the job has made to those rows.

// neededSQL takes the table, the rows u, the join of target with u, and a query for the pairs of a deleted
// row and a row that depends on it. It defines needed, the deleted rows on which a remaining row depends.
const neededSQL = `WITH RECURSIVE deleted(id) AS (SELECT (target.tableoid, target.ctid)::text FROM %[1]s AS target, %[2]s WHERE %[3]s),
	pairs(parent, child) AS (%[4]s),
	needed(id) AS (SELECT parent FROM pairs WHERE NOT EXISTS (SELECT FROM deleted WHERE id = child) UNION SELECT parent FROM pairs JOIN needed ON id = child) `

const isNeededSQL = `EXISTS (SELECT FROM needed WHERE needed.id = (target.tableoid, target.ctid)::text)`

var errCascade = errors.New("ON DELETE CASCADE would also delete rows that the job has not deleted, and whose move to another parent may be a dead letter of this checkpoint; " +
	"apply that dead letter first, and then this one")

// withNeeded returns the beginning of a statement whose parameters are the keys of deletions.
func (r *reordering) withNeeded() string {
	var pairs []string
	for _, condition := range r.dependents {
		pairs = append(pairs, fmt.Sprintf("SELECT (target.tableoid, target.ctid)::text, (child.tableoid, child.ctid)::text FROM %[1]s AS target, %[1]s AS child, %s WHERE %s AND %s",
			r.table.Name, r.unnest(r.key), r.sameKey(), condition))
	}
	return fmt.Sprintf(neededSQL, r.table.Name, r.unnest(r.key), r.sameKey(), strings.Join(pairs, " UNION ALL "))
}

// deleteUnneeded applies the deletions that cascade to no remaining row of the table, which frees their
// unique values. The caller must still send all deletions after the upserts.
func (r *reordering) deleteUnneeded(ctx context.Context, deletions []*postponedRow) error {
	sql := r.withNeeded() + fmt.Sprintf("DELETE FROM %s AS target USING %s WHERE %s AND NOT %s", r.table.Name, r.unnest(r.key), r.sameKey(), isNeededSQL)
	_, err := r.sendAccepted(ctx, deletions, r.statementOf(sql, r.key))
	return err
}

// checkCascades looks for the deletions that cascade to remaining rows of the table after all upserts. If the
// checkpoint has dead letters, it rejects those deletions. Otherwise the job may rely on the cascade, and gets a warning.
func (r *reordering) checkCascades(ctx context.Context, deletions []*postponedRow) (rejected []*postponedRow, _ error) {
	needed, err := r.findNeeded(ctx, deletions)
	if err != nil || len(needed) == 0 {
		return nil, err
	}
	if r.deadLetters.count > 0 {
		for _, row := range needed {
			row.rejection = errCascade
		}
		return needed, nil
	}
	texts, err := r.layout.texts(needed[0].data)
	if err != nil {
		return nil, connector.Fatal(err)
	}
	r.session.owner.Logger().Warn("ON DELETE CASCADE deletes rows of the table that the job has not deleted; if the job still has them, or their move to another parent "+
		"was set aside, write them again and drop the foreign key", "table", r.table.Name.String(), "deletions", len(needed), "firstKey", r.layout.badRow(texts, r.key, nil).key)
	return nil, nil
}

// findNeeded returns the deletions that cascade to a remaining row of the table. It returns none if the server
// rejects a key, because the server then also rejects that deletion, and the caller begins again without it.
func (r *reordering) findNeeded(ctx context.Context, deletions []*postponedRow) (needed []*postponedRow, _ error) {
	if len(r.dependents) == 0 || len(deletions) == 0 {
		return nil, nil
	}
	sql := r.withNeeded() + fmt.Sprintf("SELECT u.%s FROM %s AS target, %s WHERE %s AND %s ORDER BY 1", rowNumber, r.table.Name, r.numbered(r.key), r.sameKey(), isNeededSQL)
	rows := make([][]byte, len(deletions))
	for i, row := range deletions {
		rows[i] = row.data
	}
	_, err := r.try(ctx, func(ctx context.Context, _ rowSource) (int64, error) {
		arrays, err := r.arraysOf(rows, r.key)
		if err != nil {
			return 0, err
		}
		binaryFormat := []int16{pgtype.BinaryFormatCode}
		result := r.session.conn.PgConn().ExecParams(ctx, sql, arrays, nil, binaryFormat, binaryFormat).Read()
		if result.Err != nil {
			return 0, result.Err
		}
		for _, values := range result.Rows {
			needed = append(needed, deletions[binary.BigEndian.Uint32(values[0])-1])
		}
		return 0, nil
	}, sourceOf(deletions))
	return needed, err
}

// restoreReferences gives written rows their references again, if those have since followed the change of
// another row. It returns the rows that the server rejects.
func (r *reordering) restoreReferences(ctx context.Context, upserts []*postponedRow) (rejected []*postponedRow, _ error) {
	columns := slices.DeleteFunc(slices.Clone(r.columns), func(col constrainedColumn) bool { return !col.Refers })
	from, ok := r.rowsThatChange(columns)
	if !ok || !r.followsItself {
		return nil, nil
	}
	var assignments []string
	for _, col := range columns {
		if at, ok := r.valuePosition(col); ok {
			assignments = append(assignments, fmt.Sprintf("%[1]s = u.%[1]s::%[2]s", catalog.Quote(col.Name), r.targets[at].Base))
		}
	}
	sql := fmt.Sprintf("UPDATE %s AS target SET %s FROM %s", r.table.Name, strings.Join(assignments, ", "), from)
	return r.sendAccepted(ctx, upserts, r.statementOf(sql, r.allColumns()))
}
