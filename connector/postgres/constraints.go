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
	// refersToItself is true if a foreign key links rows of the table. It may be declared at any level of the partitions.
	refersToItself bool
	// dependents has a condition for each foreign key by which deleting the row target deletes the row child of the same table.
	dependents []string
	// followsItself is true if the action of a foreign key within the table concerns a value that can pass to another row.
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
// Unlike pg_partition_tree, it locks none of them.
const tableTree = `(WITH RECURSIVE tree(id) AS (SELECT $1::oid
	UNION SELECT inhrelid FROM tree JOIN pg_inherits ON inhparent = id JOIN pg_class p ON p.oid = inhrelid WHERE p.relispartition) SELECT id FROM tree)`

// tableFamily also selects the tables of which the table is a partition.
const tableFamily = `(` + tableTree + ` UNION SELECT relid FROM pg_partition_ancestors($1::oid))`

// isOwnKey holds for a foreign key between rows of the table, but not for the copies that its partitions inherit.
const isOwnKey = `conparentid = 0 AND conrelid IN ` + tableFamily + ` AND confrelid IN ` + tableFamily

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
	EXISTS (SELECT FROM pg_constraint WHERE ` + isOwnKey + `),
	array(SELECT (SELECT string_agg(format('child.%I = target.%I', c.attname, p.attname), ' AND ') FROM unnest(conkey, confkey) k(child, parent), pg_attribute c, pg_attribute p
				WHERE c.attrelid = conrelid AND c.attnum = k.child AND p.attrelid = confrelid AND p.attnum = k.parent)
			|| (SELECT concat(string_agg(format(' AND %s.tableoid IN (SELECT relid FROM pg_partition_tree(%s::oid))', alias, part), ''))
				FROM (VALUES ('child', conrelid), ('target', confrelid)) v(alias, part) WHERE part <> $1::oid)
		FROM pg_constraint WHERE ` + isOwnKey + ` AND confdeltype = 'c'),
	EXISTS (SELECT FROM pg_constraint, LATERAL (SELECT array_agg(attname::text) FROM pg_attribute WHERE attrelid = confrelid AND attnum = ANY (confkey)) r(columns)
		WHERE ` + isOwnKey + ` AND (confupdtype IN ('c', 'n', 'd') AND NOT r.columns <@ $2::text[] OR confdeltype IN ('c', 'n', 'd') AND NOT r.columns @> $2::text[])),
	array(SELECT relname || '.' || conname FROM pg_constraint JOIN pg_class c ON c.oid = conrelid
		WHERE contype = 'f' AND conrelid IN ` + tableTree + ` AND confrelid NOT IN ` + tableFamily + `)`

// hasOwnKey reports whether a foreign key links rows of the table. Unlike readConstraints, it does not
// wait for the maintenance of a partition.
func hasOwnKey(ctx context.Context, s *session, table *catalog.Table) (found bool, _ error) {
	if table.Kind != "p" && !table.IsPartition {
		return table.RefersTo(table), nil
	}
	if err := s.conn.QueryRow(ctx, `SELECT EXISTS (SELECT FROM pg_constraint WHERE `+isOwnKey+`)`, table.OID).Scan(&found); err != nil {
		return false, fmt.Errorf("look up the foreign keys of table %s: %w", table.Name, err)
	}
	return found, nil
}

func readConstraints(ctx context.Context, s *session, table *catalog.Table, key []string) (*constraints, error) {
	var c constraints
	key = append([]string{}, key...) // A nil slice would be NULL.
	err := s.conn.QueryRow(ctx, reactionsQuery, table.OID, key).Scan(&c.watchesDeletions, &c.deletionsCascade, &c.refersToItself, &c.dependents, &c.followsItself, &c.outward)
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
