package logical

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/weirstream/weir/connector/postgres/internal/catalog"
	"github.com/weirstream/weir/connector/postgres/internal/client"
	"github.com/weirstream/weir/connector/postgres/internal/column"
	"github.com/weirstream/weir/internal/health"
)

// This file chooses the key of a table, and finds the keys that the job compares differently from the server.

const identityIndexQuery = `SELECT array(SELECT a.attname::text FROM pg_index i, unnest(i.indkey) WITH ORDINALITY k(attnum, position), pg_attribute a
	WHERE i.indrelid = $1::oid AND i.indisreplident AND k.position <= i.indnkeyatts AND a.attrelid = i.indrelid AND a.attnum = k.attnum ORDER BY k.position)`

// chooseKey sets d.decoder, and reports whether it has the primary key. If the key type does not name the
// columns of a primary key, the index of the replica identity replaces d.PrimaryKey.
func (d *describedTable) chooseKey(ctx context.Context, conn *client.Connection, declared *Table) (primary bool, err error) {
	if primary = declared.hasKey(d.Table, d.PrimaryKey); !primary {
		var index []string
		if err := conn.QueryRow(ctx, identityIndexQuery, d.OID).Scan(&index); err != nil {
			return false, err
		}
		if len(d.PrimaryKey) == 0 || declared.hasKey(d.Table, index) {
			d.PrimaryKey = index
		}
	}
	if len(d.PrimaryKey) == 0 {
		return false, client.Fatalf("table %s has no primary key; run: ALTER TABLE %[1]s ADD PRIMARY KEY (COLUMN); or, for a unique index: ALTER TABLE %[1]s REPLICA IDENTITY USING INDEX NAME;", d.Name)
	}
	if d.decoder, err = newRowDecoder(declared, d.Table); err != nil {
		return false, client.Fatalf("table %s: %w", d.Name, err)
	}
	return primary, nil
}

// hasKey reports whether the key type fills exactly the columns of key.
func (t *Table) hasKey(found *catalog.Table, key []string) bool {
	if len(key) == 0 {
		return false
	}
	_, names, err := column.KeyFields(t.key, found, key)
	return err == nil && slices.Equal(slices.Sorted(slices.Values(names)), slices.Sorted(slices.Values(key)))
}

// looseKeysQuery finds the columns in the key $2 or in a foreign key for which the server finds different
// texts equal. It returns each name with the type and an example. A column that declares the scale of a
// numeric or the length of a char has only one text for each value, but a column that refers to it may not.
const looseKeysQuery = `WITH RECURSIVE pair AS (
		SELECT a.attname, b.atttypid, b.atttypmod, b.attcollation, (a.atttypid, a.atttypmod) <> (b.atttypid, b.atttypmod) mixed
		FROM pg_constraint k, unnest(k.conkey, k.confkey) u(own, other), pg_attribute a, pg_attribute b
		WHERE k.conrelid = $1::oid AND k.contype = 'f' AND (a.attrelid, a.attnum) = (k.conrelid, u.own) AND (b.attrelid, b.attnum) = (k.confrelid, u.other)),
	compared(name, type, modifier, collid, mixed) AS (
		SELECT attname, atttypid, atttypmod, attcollation, EXISTS (SELECT FROM pair WHERE pair.attname = a.attname AND mixed)
		FROM pg_attribute a WHERE attrelid = $1::oid AND (attname = ANY ($2::text[]) OR attname IN (SELECT attname FROM pair))
		UNION TABLE pair
		UNION SELECT name, typbasetype, typtypmod, collid, mixed FROM compared JOIN pg_type t ON t.oid = type AND typtype = 'd')
	SELECT DISTINCT ON (name) name::text, description, example FROM compared JOIN pg_type t ON t.oid = type LEFT JOIN pg_collation c ON c.oid = collid,
	LATERAL (VALUES
		(NOT c.collisdeterministic, format('%s COLLATE %s', format_type(type, modifier), c.collname), 'texts that the collation finds equal'),
		(typname = 'citext', 'citext', '"Ida" and "ida"'),
		(typname = 'numeric' AND (modifier < 0 OR mixed AND (modifier - 4) & 65535 <> 0), format_type(type, modifier), '7.0 and 7'),
		(typname = 'bpchar' AND (modifier < 0 OR mixed), format_type(type, modifier), '"a " and "a"'),
		(typname IN ('jsonb', 'numrange'), typname::text, '7.0 and 7'),
		(typname IN ('float4', 'float8'), format_type(type, modifier), '-0 and 0'),
		(typname = 'interval', 'interval', '"1 day" and "24:00:00"')) reason(applies, description, example)
	WHERE applies ORDER BY name, description`

// warnOfLooseKeys warns of the keys and foreign keys that can lose their partners in a join.
func (c *tableCatalog) warnOfLooseKeys(ctx context.Context, conn *client.Connection) error {
	for _, t := range c.tables {
		var name, description, example string
		rows, _ := conn.Query(ctx, looseKeysQuery, t.OID, t.PrimaryKey)
		_, err := pgx.ForEachRow(rows, []any{&name, &description, &example}, func() error {
			if slices.ContainsFunc(t.decoder.fields, func(f fieldDecoder) bool { return f.column.Name == name && keepsText(f.typ) }) {
				health.WarnOnce(ctx, fmt.Sprintf("column %q of table %s is compared as %s, so the database takes %s for one key, but the job compares the text, "+
					"and a join can miss rows; give the fields on both sides an integer type, or a type whose method UnmarshalText makes equal values identical",
					name, t.Name, description, example))
			}
			return nil
		})
		if err != nil {
			return fmt.Errorf("look up the keys of table %s: %w", t.Name, err)
		}
	}
	return nil
}

// keepsText reports whether the values of a field differ whenever the server's texts do. The user answers
// for a type that parses itself.
func keepsText(t reflect.Type) bool {
	switch {
	case t.Kind() == reflect.Pointer:
		return keepsText(t.Elem())
	case t.Kind() == reflect.Struct && (t.PkgPath() == "database/sql" || strings.HasSuffix(t.PkgPath(), "/pgtype")):
		return keepsText(t.Field(0).Type)
	}
	isText := t.Kind() == reflect.String || column.IsBytes(t)
	return isText && !column.Implements(t, scannerType) && !column.Implements(t, textUnmarshalerType)
}
