package postgres

import (
	"context"
	"fmt"
	"regexp"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/weirstream/weir/connector/postgres/internal/catalog"
)

// constraints describes what makes the order of the changes to one table matter.
type constraints struct {
	columns []constrainedColumn
	// indexes holds the unique indexes and the exclusion constraints in which rows with different keys can conflict.
	indexes []uniqueIndex
	// watchesDeletions is true if the table has a trigger or a rule of the user for DELETE.
	watchesDeletions bool
	// cascadesToItself is true if a deletion also deletes the rows of the same table that refer to the row.
	cascadesToItself bool
}

type constrainedColumn struct {
	Name string
	// Category is pg_type.typcategory.
	Category string
	NotNull  bool
	// Refers is true for a column of a foreign key.
	Refers bool
	// Resets is true if a change of the column sets the columns that refer to it to NULL or to their default.
	Resets bool
	// Generated is the expression of a generated column, or empty.
	Generated string
}

// uniqueIndex holds the SQL of the indexed columns and expressions, and of a partial index's condition.
type uniqueIndex struct{ Keys, Predicate string }

// tableTree selects a table and its partitions, which may have their own indexes and triggers.
const tableTree = `(SELECT $1::oid UNION SELECT relid FROM pg_partition_tree($1::oid))`

const constrainedColumnsQuery = `SELECT a.attname::text, t.typcategory::text, a.attnotnull OR t.typnotnull,
		EXISTS (SELECT FROM pg_constraint WHERE contype = 'f' AND conrelid = a.attrelid AND a.attnum = ANY (conkey)),
		EXISTS (SELECT FROM pg_constraint WHERE confrelid = a.attrelid AND a.attnum = ANY (confkey) AND confupdtype IN ('n', 'd')),
		coalesce((SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef WHERE adrelid = a.attrelid AND adnum = a.attnum AND a.attgenerated <> ''), '')
	FROM pg_attribute a JOIN pg_type t ON t.oid = a.atttypid WHERE a.attrelid = $1::oid AND a.attnum > 0 AND NOT a.attisdropped ORDER BY a.attnum`

// uniqueIndexesQuery omits a unique index that has all columns of the sink's key.
const uniqueIndexesQuery = `SELECT DISTINCT (SELECT string_agg(pg_get_indexdef(indexrelid, k, true), ', ') FROM generate_series(1, indnkeyatts) k),
		coalesce(pg_get_expr(indpred, indrelid), '')
	FROM pg_index WHERE indrelid IN ` + tableTree + ` AND (indisexclusion OR indisunique AND NOT $2::text[] <@
		array(SELECT attname::text FROM pg_attribute WHERE attrelid = indrelid AND attnum = ANY (indkey[0:indnkeyatts-1]))) ORDER BY 1, 2`

// deletionsQuery tests the bit of pg_trigger.tgtype that stands for DELETE.
const deletionsQuery = `SELECT EXISTS (SELECT FROM pg_trigger WHERE tgrelid IN ` + tableTree + ` AND NOT tgisinternal AND tgenabled <> 'D' AND tgtype & 8 <> 0)
		OR EXISTS (SELECT FROM pg_rewrite WHERE ev_class = $1::oid AND ev_type = '4'),
	EXISTS (SELECT FROM pg_constraint WHERE conrelid = $1::oid AND confrelid = conrelid AND confdeltype = 'c')`

func readConstraints(ctx context.Context, s *session, table *catalog.Table, key []string) (*constraints, error) {
	var c constraints
	err := s.conn.QueryRow(ctx, deletionsQuery, table.OID).Scan(&c.watchesDeletions, &c.cascadesToItself)
	if err == nil {
		rows, _ := s.conn.Query(ctx, constrainedColumnsQuery, table.OID)
		c.columns, err = pgx.CollectRows(rows, pgx.RowToStructByPos[constrainedColumn])
	}
	if err == nil {
		rows, _ := s.conn.Query(ctx, uniqueIndexesQuery, table.OID, append([]string{}, key...))
		c.indexes, err = pgx.CollectRows(rows, pgx.RowToStructByPos[uniqueIndex])
	}
	if err != nil {
		return nil, fmt.Errorf("look up the constraints of table %s: %w", table.Name, err)
	}
	return &c, nil
}

var sqlWord = regexp.MustCompile(`'[^']*'|"(?:[^"]|"")*"|\w+`)

// columnsIn returns the columns on which an expression depends, also through generated columns. It may
// return too many, because a function or a type may have the name of a column.
func (c *constraints) columnsIn(expression string) (found []constrainedColumn) {
	words := sqlWord.FindAllString(expression, -1)
	isNamed := func(col constrainedColumn) bool {
		return slices.Contains(words, col.Name) || slices.Contains(words, catalog.Quote(col.Name))
	}
	for _, col := range c.columns {
		if isNamed(col) {
			words = append(words, sqlWord.FindAllString(col.Generated, -1)...)
		}
	}
	for _, col := range c.columns {
		if isNamed(col) {
			found = append(found, col)
		}
	}
	return found
}
