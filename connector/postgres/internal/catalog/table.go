package catalog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirstream/weir/connector/internal/columns"
	"github.com/weirstream/weir/connector/postgres/internal/client"
)

// Table describes a table as the server's catalog does.
type Table struct {
	Name TableName
	OID  uint32
	// Kind is pg_class.relkind.
	Kind                  string
	Unlogged, RowSecurity bool
	Columns               []Column
	PrimaryKey            []string
	// InsertRules and UpdateRules hold the names of the enabled rules.
	InsertRules, UpdateRules []string
	// references holds the tables to which the table has foreign keys.
	references []uint32
	// Deferrable is true if the table has a deferrable unique or exclusion constraint.
	Deferrable bool
	// Cascades is true if a foreign key changes other rows when a row of the table is deleted.
	Cascades bool
	// IsPartition is true for a partition of another table.
	IsPartition bool
}

// Column describes a column of a table.
type Column struct {
	Name string
	// Declared is the type as the user has declared it.
	Declared string
	// Base is the name of the type without domains and modifiers, for a cast.
	Base string
	Type Type
	// Equals is the type's operator for equality. That of an extension, such as citext, may be outside the search path, where
	// a plain = would compare the values as text.
	Equals string
	// Collation is the quoted name of the column's collation if that takes different texts for equal, and otherwise empty.
	Collation string
	// required is true if an insert must give the column a value.
	required, generated bool
}

// Type is a type without its domains.
type Type struct {
	OID uint32
	// Textual is true for string and enum types, whose binary format is their text.
	Textual bool
	// Element is the type of the elements of an array, or nil.
	Element *Type
	// MoneyScale is the number of decimal places of the type money. Only the source looks it up.
	MoneyScale int
	// NotNull is true if the column or one of its domains is NOT NULL.
	NotNull bool
	// Padded is true for char(n) with an n above 1.
	Padded bool
	// UsesTextMethods is true if the text methods of a Go number decide its value. That holds for a numeric with a
	// positive scale.
	UsesTextMethods bool
}

// Scalar returns the type of the elements of an array, and otherwise t.
func (t *Type) Scalar() *Type { return cmp.Or(t.Element, t) }

// applyModifier completes t with its pg_attribute.atttypmod, which is -1 if the type has no modifier.
func (t *Type) applyModifier(modifier int32) {
	const header = 4
	declared := max(modifier-header, 0)
	scale := declared << 21 >> 21 // The scale is a signed number in the lowest 11 bits.
	t.UsesTextMethods = t.OID == pgtype.NumericOID && scale > 0
	t.Padded = t.OID == pgtype.BPCharOID && declared > 1
}

const tableQuery = `SELECT c.oid, n.nspname::text, c.relname::text, c.relkind::text, c.relispartition, c.relpersistence = 'u', row_security_active(c.oid),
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
const columnsQuery = `WITH RECURSIVE chain(attnum, depth, typid, modifier, not_null, has_default) AS (
		SELECT attnum, 0, atttypid, atttypmod, attnotnull, atthasdef OR attidentity <> ''
		FROM pg_attribute WHERE attrelid = $1::oid AND attnum > 0 AND NOT attisdropped
	UNION ALL
		SELECT c.attnum, c.depth + 1, CASE t.typtype WHEN 'd' THEN t.typbasetype ELSE t.typelem END, greatest(c.modifier, t.typtypmod),
			t.typtype = 'd' AND (c.not_null OR t.typnotnull), c.has_default OR t.typdefault IS NOT NULL
		FROM chain c JOIN pg_type t ON t.oid = c.typid WHERE t.typtype = 'd' OR t.typcategory = 'A' AND t.typelem <> 0)
	SELECT a.attname::text, format_type(a.atttypid, a.atttypmod), format_type(t.oid, -1), t.oid,
		t.typtype = 'e' OR t.typreceive::text IN ('textrecv', 'varcharrecv', 'bpcharrecv', 'citextrecv', 'json_recv'),
		c.modifier, c.not_null, c.not_null AND NOT c.has_default, a.attgenerated <> '' OR a.attidentity = 'a',
		coalesce((SELECT format('OPERATOR(%s.=)', oprnamespace::regnamespace) FROM pg_operator
			WHERE oprname = '=' AND oprleft = t.oid AND oprright = t.oid AND oprnamespace = t.typnamespace), '='),
		coalesce((SELECT format('%s.%I', collnamespace::regnamespace, collname) FROM pg_collation
			WHERE oid = a.attcollation AND NOT collisdeterministic), '')
	FROM chain c JOIN pg_type t ON t.oid = c.typid JOIN pg_attribute a ON a.attrelid = $1::oid AND a.attnum = c.attnum
	WHERE t.typtype <> 'd' ORDER BY c.attnum, c.depth`

// ErrNoTable means that a table does not exist.
var ErrNoTable = errors.New("does not exist")

// Describe returns a fatal error that wraps ErrNoTable if the table does not exist.
func Describe(ctx context.Context, conn *client.Connection, name TableName) (*Table, error) {
	var t Table
	err := conn.QueryRow(ctx, tableQuery, name.String()).Scan(&t.OID, &t.Name.Schema, &t.Name.Name, &t.Kind, &t.IsPartition, &t.Unlogged, &t.RowSecurity, &t.PrimaryKey,
		&t.InsertRules, &t.UpdateRules, &t.references, &t.Deferrable, &t.Cascades)
	if errors.Is(err, pgx.ErrNoRows) {
		return nil, client.Fatalf("table %s %w in database %q; create the table or correct its name, which is case-sensitive and may begin with a schema",
			name, ErrNoTable, conn.Config().Database)
	}
	if err != nil {
		return nil, fmt.Errorf("look up table %s: %w", name, err)
	}
	var c Column
	var modifier int32
	rows, _ := conn.Query(ctx, columnsQuery, t.OID)
	_, err = pgx.ForEachRow(rows, []any{&c.Name, &c.Declared, &c.Base, &c.Type.OID, &c.Type.Textual, &modifier, &c.Type.NotNull, &c.required, &c.generated, &c.Equals, &c.Collation}, func() error {
		c.Type.applyModifier(modifier)
		if n := len(t.Columns); n == 0 || t.Columns[n-1].Name != c.Name {
			t.Columns = append(t.Columns, c)
		} else if array := &t.Columns[n-1].Type; array.Element == nil {
			array.Element = new(c.Type)
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("look up the columns of table %s: %w", t.Name, err)
	}
	return &t, nil
}

// RefuseRules fails if there are rules, because COPY ignores them and ON CONFLICT rejects them.
func (t *Table) RefuseRules(rules []string) error {
	if len(rules) == 0 {
		return nil
	}
	return client.Fatalf("table %s has rules that the sink cannot apply (%s); replace them with triggers, or write to another table", t.Name, QuoteAll(rules))
}

// RefersTo reports whether t has a foreign key to other.
func (t *Table) RefersTo(other *Table) bool { return slices.Contains(t.references, other.OID) }

// ColumnNames returns the names of all columns, in order.
func (t *Table) ColumnNames() []string {
	names := make([]string, len(t.Columns))
	for i, c := range t.Columns {
		names[i] = c.Name
	}
	return names
}

// Targets returns the columns with the given names. It fails if the table does not accept rows that
// consist of these columns.
func (t *Table) Targets(names []string) ([]Column, error) {
	var errs []error
	targets := make([]Column, len(names))
	for i, name := range names {
		at := slices.IndexFunc(t.Columns, func(c Column) bool { return c.Name == name })
		if at < 0 {
			errs = append(errs, fmt.Errorf("table %s has no column %q, only %s; add the column", t.Name, name, columns.List(t.ColumnNames())))
			continue
		}
		targets[i] = t.Columns[at]
		if targets[i].generated {
			errs = append(errs, fmt.Errorf(`column %q of table %s is generated and cannot be written; give its field the tag db:"-"`, name, t.Name))
		}
	}
	for _, c := range t.Columns {
		if c.required && !slices.Contains(names, c.Name) {
			errs = append(errs, fmt.Errorf("column %q of table %s is NOT NULL and has no default, and no field fills it; give the column a default, or add a field", c.Name, t.Name))
		}
	}
	return targets, errors.Join(errs...)
}
