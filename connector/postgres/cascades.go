package postgres

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/connector/postgres/internal/catalog"
)

// A foreign key within the table may change or delete the rows that refer to a row. Such an action must
// not undo the changes that the job has made to those rows.

// deleteUnneededSQL takes the table, the rows u, the join of target with u, and a query for the pairs of a
// deleted row and a row that depends on it.
const deleteUnneededSQL = `WITH RECURSIVE deleted(id) AS (SELECT (target.tableoid, target.ctid)::text FROM %[1]s AS target, %[2]s WHERE %[3]s),
	pairs(parent, child) AS (%[4]s),
	needed(id) AS (SELECT parent FROM pairs WHERE NOT EXISTS (SELECT FROM deleted WHERE id = child) UNION SELECT parent FROM pairs JOIN needed ON id = child)
	DELETE FROM %[1]s AS target USING %[2]s WHERE %[3]s AND NOT EXISTS (SELECT FROM needed WHERE needed.id = (target.tableoid, target.ctid)::text)`

// deleteUnneeded applies the deletions that cascade to no remaining row of the table, which frees their
// unique values. The caller must still send all deletions after the upserts.
func (r *reordering) deleteUnneeded(ctx context.Context, deletions []*postponedRow) error {
	var pairs []string
	for _, condition := range r.dependents {
		pairs = append(pairs, fmt.Sprintf("SELECT (target.tableoid, target.ctid)::text, (child.tableoid, child.ctid)::text FROM %[1]s AS target, %[1]s AS child, %s WHERE %s AND %s",
			r.table.Name, r.unnest(r.key), r.sameKey(), condition))
	}
	sql := fmt.Sprintf(deleteUnneededSQL, r.table.Name, r.unnest(r.key), r.sameKey(), strings.Join(pairs, " UNION ALL "))
	_, err := r.sendAccepted(ctx, deletions, r.statementOf(sql, r.key))
	return err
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
