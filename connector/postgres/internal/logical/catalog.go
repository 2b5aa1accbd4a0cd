package logical

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/weirstream/weir/connector/postgres/internal/catalog"
	"github.com/weirstream/weir/connector/postgres/internal/client"
)

// describedTable is a table of the job as the server's catalog describes it now. Its PrimaryKey is the key
// by which the job reads it, which may be the index of its replica identity.
type describedTable struct {
	*catalog.Table
	schema  tableSchema
	decoder *rowDecoder
	// attached holds the partitions that may have had rows before they became partitions.
	attached map[uint32]bool
	// implicit is true if the publication has the table only as one of all tables of a schema or of the database.
	implicit bool
	// generated holds the generated columns that the job reads.
	generated []string
	// identity is not nil if the log may lack keys, or if publishing breaks updates. The error has the remedy.
	identity error
}

// typeLabels selects columnSchema.Labels for the type wanted.base and all types within it.
const typeLabels = `WITH RECURSIVE part(oid) AS (SELECT wanted.base UNION
		SELECT unnest(ARRAY[t.typbasetype, t.typelem] || array(SELECT atttypid FROM pg_attribute WHERE attrelid = t.typrelid)
			|| array(SELECT rngsubtype FROM pg_range WHERE t.oid IN (rngtypid, rngmultitypid))) FROM part, LATERAL (SELECT * FROM pg_type WHERE oid = part.oid LIMIT 1) t)
	SELECT e.oid || '.' || e.xmin || ':' || e.enumlabel FROM pg_enum e WHERE e.enumtypid = ANY (array(TABLE part))
	UNION ALL SELECT t.oid || ':' || array(SELECT attnum FROM pg_attribute WHERE attrelid = t.typrelid AND attnum > 0 AND NOT attisdropped ORDER BY 1)::text
		FROM pg_type t WHERE t.oid = ANY (array(TABLE part)) AND t.typtype = 'c'`

const sourceColumnsQuery = `SELECT a.attnum, a.atttypid,
	a.xmin || '.' || (SELECT xmin FROM pg_type WHERE oid = (SELECT reltype FROM pg_class WHERE oid = $1::oid)),
	array(` + typeLabels + `), a.attgenerated <> '', a.attgenerated = 'v', has_column_privilege(a.attrelid, a.attnum, 'SELECT')
	FROM unnest($2::text[], $3::oid[]) WITH ORDINALITY wanted(name, base, position)
	JOIN pg_attribute a ON a.attrelid = $1::oid AND a.attname = wanted.name ORDER BY wanted.position`

// relationsQuery takes no lock on the relations. $2 has the columns of the key, and $3 is true if that is the
// primary key. The last column is true if ATTACH PARTITION may have run: that statement updates all
// attributes except the system's, whereas CREATE TABLE writes them together.
const relationsQuery = `WITH RECURSIVE tree(oid, attached) AS (
		SELECT $1::oid, '' UNION ALL SELECT i.inhrelid, i.xmin::text FROM pg_inherits i JOIN tree ON i.inhparent = tree.oid)
	SELECT c.oid, format('%s.%I', c.relnamespace::regnamespace, c.relname), c.relfilenode, tree.attached,
		coalesce(CASE WHEN $3 THEN k.oid ELSE key.indexrelid END, 0),
		c.relkind IN ('r', 'p') AND c.relpersistence = 'p' AND (c.relispartition OR c.oid = $1::oid), c.relreplident = 'f',
		coalesce((SELECT min(attname::text) FROM pg_attribute WHERE attrelid = c.oid AND attgenerated = 'v' AND NOT attisdropped), ''),
		$2::text[] <@ array(SELECT attname::text FROM pg_index i JOIN pg_attribute ON attrelid = c.oid AND attnum = ANY ((i.indkey::int2[])[:i.indnkeyatts - 1])
			WHERE i.indrelid = c.oid AND (c.relreplident = 'd' AND i.indisprimary OR c.relreplident = 'i' AND i.indisreplident)),
		coalesce(NOT key.indimmediate, false),
		coalesce((SELECT min(o.opcnamespace::regnamespace::text) FROM pg_opclass o WHERE o.oid = ANY (key.indclass) AND NOT pg_opclass_is_visible(o.oid)), ''),
		NOT EXISTS (SELECT FROM pg_attribute a, pg_attribute s
			WHERE a.attrelid = c.oid AND a.attnum > 0 AND s.attrelid = c.oid AND s.attnum = -1 AND a.xmin = s.xmin AND a.cmin = s.cmin)
	FROM tree JOIN pg_class c USING (oid) LEFT JOIN pg_constraint k ON k.conrelid = c.oid AND k.contype = 'p'
	LEFT JOIN pg_index key ON key.indrelid = c.oid AND CASE WHEN $3 THEN key.indisprimary ELSE key.indisreplident END ORDER BY c.oid <> $1::oid, c.oid`

// Describe returns a fatal error if the source cannot read the table.
func (t *Table) Describe(ctx context.Context, conn *client.Connection) (*describedTable, error) {
	found, err := catalog.Describe(ctx, conn, t.name)
	switch {
	case err != nil:
		return nil, err
	case found.Kind != "r" && found.Kind != "p":
		return nil, client.Fatalf("%s is not a table, so the log does not have its changes; read the tables on which it depends", found.Name)
	case found.RowSecurity:
		return nil, client.Fatalf("row-level security would hide rows of table %s; run: ALTER ROLE %s BYPASSRLS;", found.Name, catalog.Quote(conn.Config().User))
	}
	if err := lookUpMoneyScale(ctx, conn, found); err != nil {
		return nil, err
	}
	d := &describedTable{Table: found}
	primary, err := d.chooseKey(ctx, conn, t)
	if err != nil {
		return nil, err
	}
	d.decoder.limitValues(memoryOf(ctx))
	d.schema = tableSchema{Name: t.name.String(), Key: found.PrimaryKey}
	if err := d.describeColumns(ctx, conn); err != nil {
		return nil, err
	}
	return d, d.describeRelations(ctx, conn, primary)
}

func (d *describedTable) describeColumns(ctx context.Context, conn *client.Connection) error {
	var names []string
	var bases []uint32
	for _, f := range d.decoder.fields {
		base := f.column.Type
		if base.Element != nil {
			base = *base.Element
		}
		names = append(names, f.column.Name)
		bases = append(bases, base.OID)
	}
	var c columnSchema
	var generated, virtual, readable bool
	rows, _ := conn.Query(ctx, sourceColumnsQuery, d.OID, names, bases)
	_, err := pgx.ForEachRow(rows, []any{&c.Number, &c.Type, &c.NameVersion, &c.Labels, &generated, &virtual, &readable}, func() error {
		f := d.decoder.fields[len(d.schema.Columns)]
		c.Field = f.name
		c.Name = f.column.Name
		c.Members = f.members()
		c.Conversions = f.conversions()
		d.schema.Columns = append(d.schema.Columns, c)
		serverOmitsStored := generated && conn.ServerVersion() < generatedColumnsVersion
		switch {
		case virtual || serverOmitsStored:
			return client.Fatalf(`column %q of table %s is generated, and the log has such a column only if it is stored and the server is PostgreSQL 18 or later; `+
				`compute the value with table.Map, and give its field the tag db:"-"`, c.Name, d.Name)
		case !readable:
			return client.Fatalf("the role may not read table %s; run: GRANT SELECT ON %[1]s TO %s;", d.Name, catalog.Quote(conn.Config().User))
		case generated:
			d.generated = append(d.generated, c.Name)
		}
		return nil
	})
	return err
}

// describeRelations takes the result of chooseKey.
func (d *describedTable) describeRelations(ctx context.Context, conn *client.Connection, primary bool) error {
	var r relationSchema
	var hiddenSchema, virtual string
	var logged, full, keyed, deferrable, attached bool
	remedy := "DEFAULT"
	if !primary {
		remedy = "FULL"
	}
	d.attached = map[uint32]bool{}
	rows, _ := conn.Query(ctx, relationsQuery, d.OID, d.PrimaryKey, primary)
	targets := []any{&r.OID, &r.Name, &r.File, &r.Attached, &r.KeyConstraint, &logged, &full, &virtual, &keyed, &deferrable, &hiddenSchema, &attached}
	_, err := pgx.ForEachRow(rows, targets, func() error {
		d.schema.Relations = append(d.schema.Relations, r)
		if attached {
			d.attached[r.OID] = true
		}
		switch {
		case !logged:
			return client.Fatalf("the source cannot follow %s, which is unlogged, is foreign or inherits from %s without being a partition; use ordinary tables and partitions", r.Name, d.Name)
		case deferrable:
			return client.Fatalf("the primary key of table %s is deferrable, so two rows can have one key within a transaction; create the key again as NOT DEFERRABLE", r.Name)
		case hiddenSchema != "": // The bounds of a range would be compared as another type than ORDER BY uses.
			return client.Fatalf("the operators for the primary key of table %s are in schema %s; add it to search_path in the connection string, and grant USAGE on it", r.Name, hiddenSchema)
		case r.File == 0:
		case full && virtual != "":
			d.identity = errors.Join(d.identity, client.Fatalf("the server would reject updates of table %s if it is published with REPLICA IDENTITY FULL, "+
				"because of the virtual generated column %s; run: ALTER TABLE %[1]s REPLICA IDENTITY DEFAULT;", r.Name, virtual))
		case !full && !keyed:
			d.identity = errors.Join(d.identity, client.Fatalf("the log would omit the key (%s) of table %s; use a struct with the columns of its replica identity as the key, "+
				"or run: ALTER TABLE %[2]s REPLICA IDENTITY %s;", catalog.QuoteAll(d.PrimaryKey), r.Name, remedy))
		}
		return nil
	})
	return err
}

// tableCatalog describes the tables of the job and their publication at one moment.
type tableCatalog struct {
	tables []*describedTable
	// tableOf has the table of each relation.
	tableOf map[uint32]*describedTable
	// publicationVersion is empty if there is no publication. unusable says why the source would miss changes.
	publicationVersion string
	unusable           error
}

// readCatalog reports the problems of all tables together. With such problems, it also returns the other tables.
func (s *Source) readCatalog(ctx context.Context, conn *client.Connection, publication string) (c tableCatalog, _ error) {
	c.tableOf = map[uint32]*describedTable{}
	var problems error
	err := pgx.BeginTxFunc(ctx, conn, pgx.TxOptions{IsoLevel: pgx.RepeatableRead}, func(pgx.Tx) error {
		for _, t := range s.Tables {
			d, err := t.Describe(ctx, conn)
			if client.IsFatal(err) {
				problems = errors.Join(problems, err)
				continue
			}
			if err != nil {
				return err
			}
			for _, r := range d.schema.Relations {
				if c.tableOf[r.OID] != nil {
					return client.Fatalf("two calls of postgres.Table read %s; read it once, and use the result twice", r.Name)
				}
				c.tableOf[r.OID] = d
			}
			c.tables = append(c.tables, d)
		}
		return c.readPublication(ctx, conn, publication)
	})
	return c, errors.Join(problems, err)
}

// find returns the table with a stored name, which the job must read.
func (c *tableCatalog) find(name string) *describedTable {
	return c.tables[slices.IndexFunc(c.tables, func(t *describedTable) bool { return t.schema.Name == name })]
}

// partitions returns keyRange.Partitions.
func (d *describedTable) partitions() string {
	if d.Kind != "p" {
		return ""
	}
	var oids []string
	for _, r := range d.schema.Relations {
		oids = append(oids, fmt.Sprint(r.OID))
	}
	return "{" + strings.Join(oids, ",") + "}"
}

func (c *tableCatalog) schemas() (all []tableSchema) {
	for _, t := range c.tables {
		all = append(all, t.schema)
	}
	return all
}
