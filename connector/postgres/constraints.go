package postgres

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/weirstream/weir/connector/postgres/internal/catalog"
)

// constraints describes what makes the order of the changes to one table matter.
type constraints struct {
	columns []constrainedColumn
	// indexes holds the unique indexes and the exclusion constraints in which rows with different keys can conflict.
	indexes []uniqueIndex
	// watchesDeletions is true if the table has a trigger or a rule of the user for DELETE.
	watchesDeletions bool
	// deletionsCascade is like catalog.Table.Cascades, but includes the foreign keys that refer to a partition.
	deletionsCascade bool
	// dependents has a condition for each foreign key by which deleting the row target deletes the row child of the same table.
	dependents []string
	// followsItself is true if an upsert can change the rows of the same table that refer to the row.
	followsItself bool
	// outward holds the foreign keys to other tables, as TABLE.CONSTRAINT.
	outward []string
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
	// Followed is true if a change of the column cascades to the columns that refer to it.
	Followed bool
	// Generated is the expression of a generated column, or empty.
	Generated string
}

// uniqueIndex holds the SQL of the indexed columns and expressions, and of a partial index's condition.
type uniqueIndex struct{ Keys, Predicate string }

// tableTree selects a table and its partitions, which may have their own indexes and triggers.
const tableTree = `(SELECT $1::oid UNION SELECT relid FROM pg_partition_tree($1::oid))`

// updateActions selects the ON UPDATE actions of the foreign keys that refer to the column a.
const updateActions = `array(SELECT confupdtype::text FROM pg_constraint JOIN pg_attribute r ON r.attrelid = confrelid AND r.attnum = ANY (confkey)
	WHERE confrelid IN ` + tableTree + ` AND r.attname = a.attname)`

const constrainedColumnsQuery = `SELECT a.attname::text, t.typcategory::text, a.attnotnull OR t.typnotnull,
		EXISTS (SELECT FROM pg_constraint WHERE contype = 'f' AND conrelid = a.attrelid AND a.attnum = ANY (conkey)),
		` + updateActions + ` && '{n,d}', ` + updateActions + ` && '{c}',
		coalesce((SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef WHERE adrelid = a.attrelid AND adnum = a.attnum AND a.attgenerated <> ''), '')
	FROM pg_attribute a JOIN pg_type t ON t.oid = a.atttypid WHERE a.attrelid = $1::oid AND a.attnum > 0 AND NOT a.attisdropped ORDER BY a.attnum`

// uniqueIndexesQuery omits a unique index that has all columns of the sink's key.
const uniqueIndexesQuery = `SELECT DISTINCT (SELECT string_agg(pg_get_indexdef(indexrelid, k, true), ', ') FROM generate_series(1, indnkeyatts) k),
		coalesce(pg_get_expr(indpred, indrelid), '')
	FROM pg_index WHERE indrelid IN ` + tableTree + ` AND (indisexclusion OR indisunique AND NOT $2::text[] <@
		array(SELECT attname::text FROM pg_attribute WHERE attrelid = indrelid AND attnum = ANY (indkey[0:indnkeyatts-1]))) ORDER BY 1, 2`

// reactionsQuery tests the bit of pg_trigger.tgtype that stands for DELETE.
const reactionsQuery = `SELECT EXISTS (SELECT FROM pg_trigger WHERE tgrelid IN ` + tableTree + ` AND NOT tgisinternal AND tgenabled <> 'D' AND tgtype & 8 <> 0)
		OR EXISTS (SELECT FROM pg_rewrite WHERE ev_class = $1::oid AND ev_type = '4'),
	EXISTS (SELECT FROM pg_constraint WHERE confrelid IN ` + tableTree + ` AND confdeltype IN ('c', 'n', 'd')),
	array(SELECT (SELECT string_agg(format('child.%I = target.%I', c.attname, p.attname), ' AND ') FROM unnest(conkey, confkey) k(child, parent), pg_attribute c, pg_attribute p
			WHERE c.attrelid = conrelid AND c.attnum = k.child AND p.attrelid = conrelid AND p.attnum = k.parent)
		FROM pg_constraint WHERE conrelid = $1::oid AND confrelid = conrelid AND confdeltype = 'c'),
	EXISTS (SELECT FROM pg_constraint JOIN pg_attribute ON attrelid = confrelid AND attnum = ANY (confkey)
		WHERE conrelid = $1::oid AND confrelid = conrelid AND confupdtype IN ('c', 'n', 'd') AND attname::text <> ALL ($2::text[])),
	array(SELECT relname || '.' || conname FROM pg_constraint JOIN pg_class c ON c.oid = conrelid
		WHERE contype = 'f' AND conrelid IN ` + tableTree + ` AND confrelid NOT IN ` + tableTree + `)`

func readConstraints(ctx context.Context, s *session, table *catalog.Table, key []string) (*constraints, error) {
	var c constraints
	key = append([]string{}, key...) // A nil slice would be NULL.
	err := s.conn.QueryRow(ctx, reactionsQuery, table.OID, key).Scan(&c.watchesDeletions, &c.deletionsCascade, &c.dependents, &c.followsItself, &c.outward)
	if err == nil {
		rows, _ := s.conn.Query(ctx, constrainedColumnsQuery, table.OID)
		c.columns, err = pgx.CollectRows(rows, pgx.RowToStructByPos[constrainedColumn])
	}
	if err == nil {
		rows, _ := s.conn.Query(ctx, uniqueIndexesQuery, table.OID, key)
		c.indexes, err = pgx.CollectRows(rows, pgx.RowToStructByPos[uniqueIndex])
	}
	if err != nil {
		return nil, fmt.Errorf("look up the constraints of table %s: %w", table.Name, err)
	}
	for _, generated := range c.columns {
		for _, source := range c.columnsIn(generated.Generated) {
			col := &c.columns[slices.Index(c.columns, source)]
			col.Resets, col.Followed = col.Resets || generated.Resets, col.Followed || generated.Followed
		}
	}
	return &c, nil
}

// refersOutward reports whether a row was rejected because it refers to a row that another table lacks.
func (c *constraints) refersOutward(rejection error) bool {
	e, ok := errors.AsType[*pgconn.PgError](rejection)
	return ok && slices.Contains(c.outward, e.TableName+"."+e.ConstraintName)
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
