package postgres

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/weirstream/weir/connector/internal/columns"
)

// table describes a table as the server's catalog does.
type table struct {
	name tableName
	oid  uint32
	// kind is pg_class.relkind.
	kind                  string
	unlogged, rowSecurity bool
	columns               []column
	primaryKey            []string
	// insertRules and updateRules hold the names of the enabled rules.
	insertRules, updateRules []string
	// references holds the tables to which the table has foreign keys.
	references []uint32
	// deferrable is true if the table has a deferrable unique or exclusion constraint.
	deferrable bool
	// cascades is true if a foreign key changes other rows when a row of the table is deleted.
	cascades bool
}

type column struct {
	name string
	// declared is the type as the user has declared it.
	declared string
	// base is the name of the type without domains and modifiers, for a cast.
	base string
	typ  sqlType
	// required is true if an insert must give the column a value.
	required, generated bool
}

// sqlType is a type without its domains.
type sqlType struct {
	oid uint32
	// textual is true for string and enum types, whose binary format is their text.
	textual bool
	// element is the type of the elements of an array, or nil.
	element *sqlType
}

const tableQuery = `SELECT c.oid, n.nspname::text, c.relname::text, c.relkind::text, c.relpersistence = 'u', row_security_active(c.oid),
	array(SELECT a.attname::text FROM pg_constraint k, unnest(k.conkey) WITH ORDINALITY u(attnum, position), pg_attribute a
		WHERE k.conrelid = c.oid AND k.contype = 'p' AND a.attrelid = c.oid AND a.attnum = u.attnum ORDER BY u.position),
	array(SELECT rulename::text FROM pg_rewrite WHERE ev_class = c.oid AND ev_type = '3' AND ev_enabled IN ('O', 'A')),
	array(SELECT rulename::text FROM pg_rewrite WHERE ev_class = c.oid AND ev_type = '2' AND ev_enabled IN ('O', 'A')),
	array(SELECT confrelid FROM pg_constraint WHERE conrelid = c.oid AND contype = 'f'),
	EXISTS (SELECT FROM pg_index WHERE indrelid = c.oid AND NOT indimmediate),
	EXISTS (SELECT FROM pg_constraint WHERE confrelid = c.oid AND confdeltype IN ('c', 'n', 'd'))
	FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace WHERE c.oid = to_regclass($1)`

// columnsQuery follows each column's type through domains, and then through the domains of an
// array's elements. It returns one row for the base type, followed by one for the element type.
const columnsQuery = `WITH RECURSIVE chain(attnum, depth, typid, not_null, has_default) AS (
		SELECT attnum, 0, atttypid, attnotnull, atthasdef OR attidentity <> ''
		FROM pg_attribute WHERE attrelid = $1::oid AND attnum > 0 AND NOT attisdropped
	UNION ALL
		SELECT c.attnum, c.depth + 1, CASE t.typtype WHEN 'd' THEN t.typbasetype ELSE t.typelem END,
			c.not_null OR t.typnotnull, c.has_default OR t.typdefault IS NOT NULL
		FROM chain c JOIN pg_type t ON t.oid = c.typid WHERE t.typtype = 'd' OR t.typcategory = 'A' AND t.typelem <> 0)
	SELECT a.attname::text, format_type(a.atttypid, a.atttypmod), format_type(t.oid, -1), t.oid,
		t.typtype = 'e' OR t.typreceive::text IN ('textrecv', 'varcharrecv', 'bpcharrecv', 'citextrecv', 'json_recv'),
		c.not_null AND NOT c.has_default, a.attgenerated <> '' OR a.attidentity = 'a'
	FROM chain c JOIN pg_type t ON t.oid = c.typid JOIN pg_attribute a ON a.attrelid = $1::oid AND a.attnum = c.attnum
	WHERE t.typtype <> 'd' ORDER BY c.attnum, c.depth`

var errNoTable = errors.New("does not exist")

// describeTable returns a fatal error that wraps errNoTable if the table does not exist.
func describeTable(ctx context.Context, conn *connection, name tableName) (*table, error) {
	var t table
	err := conn.QueryRow(ctx, tableQuery, name.String()).Scan(&t.oid, &t.name.schema, &t.name.name, &t.kind, &t.unlogged, &t.rowSecurity, &t.primaryKey,
		&t.insertRules, &t.updateRules, &t.references, &t.deferrable, &t.cascades)
	if errors.Is(err, pgx.ErrNoRows) {
		return nil, fatalf("table %s %w in database %q; create the table or correct its name, which is case-sensitive and may begin with a schema",
			name, errNoTable, conn.Config().Database)
	}
	if err != nil {
		return nil, fmt.Errorf("look up table %s: %w", name, err)
	}
	var c column
	rows, _ := conn.Query(ctx, columnsQuery, t.oid)
	_, err = pgx.ForEachRow(rows, []any{&c.name, &c.declared, &c.base, &c.typ.oid, &c.typ.textual, &c.required, &c.generated}, func() error {
		if n := len(t.columns); n == 0 || t.columns[n-1].name != c.name {
			t.columns = append(t.columns, c)
		} else if array := &t.columns[n-1].typ; array.element == nil {
			array.element = new(c.typ)
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("look up the columns of table %s: %w", t.name, err)
	}
	return &t, nil
}

// refuseRules fails if there are rules, because COPY ignores them and ON CONFLICT rejects them.
func (t *table) refuseRules(rules []string) error {
	if len(rules) == 0 {
		return nil
	}
	return fatalf("table %s has rules that the sink cannot apply (%s); replace them with triggers, or write to another table", t.name, quoteAll(rules))
}

func (t *table) refersTo(other *table) bool { return slices.Contains(t.references, other.oid) }

func (t *table) columnNames() []string {
	names := make([]string, len(t.columns))
	for i, c := range t.columns {
		names[i] = c.name
	}
	return names
}

// targets returns the columns with the given names. It fails if the table does not accept rows that
// consist of these columns.
func (t *table) targets(names []string) ([]column, error) {
	var errs []error
	targets := make([]column, len(names))
	for i, name := range names {
		at := slices.IndexFunc(t.columns, func(c column) bool { return c.name == name })
		if at < 0 {
			errs = append(errs, fmt.Errorf("table %s has no column %q, only %s; add the column", t.name, name, columns.List(t.columnNames())))
			continue
		}
		if targets[i] = t.columns[at]; targets[i].generated {
			errs = append(errs, fmt.Errorf(`column %q of table %s is generated and cannot be written; give its field the tag db:"-"`, name, t.name))
		}
	}
	for _, c := range t.columns {
		if c.required && !slices.Contains(names, c.name) {
			errs = append(errs, fmt.Errorf("column %q of table %s is NOT NULL and has no default, and no field fills it; give the column a default, or add a field", c.name, t.name))
		}
	}
	return targets, errors.Join(errs...)
}
