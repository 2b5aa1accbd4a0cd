package logical

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/weirstream/weir/connector/postgres/internal/catalog"
	"github.com/weirstream/weir/connector/postgres/internal/client"
)

// describedTable is a table of the job as the server's catalog describes it now.
type describedTable struct {
	*catalog.Table
	schema  tableSchema
	decoder *rowDecoder
	enums   []enumColumn
	// attached holds the partitions that may have had rows before they became partitions, or while they were unlogged.
	attached []uint32
	// identity is not nil if the log may lack keys or values, or if publishing breaks updates. The error has the remedy.
	identity error
}

// typeLabels selects columnSchema.Labels for the type wanted.base and all types within it.
const typeLabels = `WITH RECURSIVE part(oid) AS (SELECT wanted.base UNION
		SELECT unnest(ARRAY[t.typbasetype, t.typelem] || array(SELECT atttypid FROM pg_attribute WHERE attrelid = t.typrelid)
			|| array(SELECT rngsubtype FROM pg_range WHERE t.oid IN (rngtypid, rngmultitypid))) FROM part, LATERAL (SELECT * FROM pg_type WHERE oid = part.oid LIMIT 1) t)
	SELECT e.oid || '.' || e.xmin || ':' || e.enumlabel FROM pg_enum e WHERE e.enumtypid = ANY (array(TABLE part))
	UNION ALL SELECT t.oid || ':' || array(SELECT attnum FROM pg_attribute WHERE attrelid = t.typrelid AND attnum > 0 AND NOT attisdropped ORDER BY 1)::text
		FROM pg_type t WHERE t.oid = ANY (array(TABLE part)) AND t.typtype = 'c'`

// VACUUM FULL can update the attribute of a column that has a default, so that column has the version
// of its default, which ALTER COLUMN TYPE creates again.
const sourceColumnsQuery = `SELECT a.attnum, a.atttypid, coalesce('default ' || d.oid, a.xmin::text),
	a.xmin || '.' || (SELECT xmin FROM pg_type WHERE oid = (SELECT reltype FROM pg_class WHERE oid = $1::oid)),
	array(` + typeLabels + `), (SELECT typtype = 'e' FROM pg_type WHERE oid = wanted.base),
	a.attlen = -1, a.attgenerated <> '', has_column_privilege(a.attrelid, a.attnum, 'SELECT')
	FROM unnest($2::text[], $3::oid[]) WITH ORDINALITY wanted(name, base, position)
	JOIN pg_attribute a ON a.attrelid = $1::oid AND a.attname = wanted.name
	LEFT JOIN pg_attrdef d ON d.adrelid = a.attrelid AND d.adnum = a.attnum ORDER BY wanted.position`

// fullIdentityObstacle describes why the server would reject updates and deletions of the published
// relation c with REPLICA IDENTITY FULL, or is empty. All columns of an identity must be published.
const fullIdentityObstacle = `coalesce(
	(SELECT 'the virtual generated column ' || min(attname::text) FROM pg_attribute WHERE attrelid = c.oid AND attgenerated = 'v' AND NOT attisdropped),
	(SELECT 'publication ' || min(p.pubname::text) || ', which omits columns' FROM pg_publication p
		LEFT JOIN pg_publication_rel r ON r.prpubid = p.oid AND r.prrelid IN (c.oid, $1::oid)
		WHERE c.relreplident <> 'f' AND (pubupdate OR pubdelete) AND (puballtables OR r.oid IS NOT NULL) AND (to_jsonb(r) ->> 'prattrs' IS NOT NULL
			OR to_jsonb(p) ->> 'pubgencols' = 'n' AND EXISTS (SELECT FROM pg_attribute WHERE attrelid = c.oid AND attgenerated = 's'))), '')`

// relationsQuery takes no lock on the relations. Its last column is true if ATTACH PARTITION may have
// run: that statement updates all attributes except the system's, whereas CREATE TABLE writes them together.
const relationsQuery = `WITH RECURSIVE tree(oid, attached) AS (
		SELECT $1::oid, '' UNION ALL SELECT i.inhrelid, i.xmin::text FROM pg_inherits i JOIN tree ON i.inhparent = tree.oid)
	SELECT c.oid, format('%s.%I', c.relnamespace::regnamespace, c.relname), c.relfilenode, tree.attached,
		coalesce(k.oid, 0), coalesce((SELECT relfilenode FROM pg_class WHERE oid = k.conindid), 0),
		c.relkind IN ('r', 'p') AND c.relpersistence = 'p' AND (c.relispartition OR c.oid = $1::oid),
		c.reltoastrelid <> 0, c.relreplident = 'f', ` + fullIdentityObstacle + `,
		EXISTS (SELECT FROM pg_index WHERE indrelid = c.oid AND indisprimary AND (c.relreplident = 'd' OR indisreplident)),
		EXISTS (SELECT FROM pg_index WHERE indrelid = c.oid AND indisprimary AND NOT indimmediate),
		coalesce((SELECT min(o.opcnamespace::regnamespace::text) FROM pg_index i JOIN pg_opclass o ON o.oid = ANY (i.indclass)
			WHERE indrelid = c.oid AND indisprimary AND NOT pg_opclass_is_visible(o.oid)), ''),
		NOT EXISTS (SELECT FROM pg_attribute a, pg_attribute s
			WHERE a.attrelid = c.oid AND a.attnum > 0 AND s.attrelid = c.oid AND s.attnum = -1 AND a.xmin = s.xmin AND a.cmin = s.cmin)
	FROM tree JOIN pg_class c USING (oid) LEFT JOIN pg_constraint k ON k.conrelid = c.oid AND k.contype = 'p' ORDER BY c.oid <> $1::oid, c.oid`

// Describe returns a fatal error if the source cannot read the table.
func (t *Table) Describe(ctx context.Context, conn *client.Connection) (*describedTable, error) {
	found, err := catalog.Describe(ctx, conn, t.name)
	switch {
	case err != nil:
		return nil, err
	case found.Kind != "r" && found.Kind != "p":
		return nil, client.Fatalf("%s is not a table, so the log does not have its changes; read the tables on which it depends", found.Name)
	case len(found.PrimaryKey) == 0:
		return nil, client.Fatalf("table %s has no primary key; run: ALTER TABLE %[1]s ADD PRIMARY KEY (COLUMN);", found.Name)
	case found.RowSecurity:
		return nil, client.Fatalf("row-level security would hide rows of table %s; run: ALTER ROLE %s BYPASSRLS;", found.Name, catalog.Quote(conn.Config().User))
	}
	d := &describedTable{Table: found, schema: tableSchema{Name: t.name.String(), Key: found.PrimaryKey}}
	if d.decoder, err = newRowDecoder(t, found); err != nil {
		return nil, client.Fatalf("table %s: %w", found.Name, err)
	}
	d.decoder.limitValues(memoryOf(ctx))
	large, err := d.describeColumns(ctx, conn)
	if err != nil {
		return nil, err
	}
	return d, d.describeRelations(ctx, conn, large)
}

// describeColumns returns the columns outside the key whose values the server may store apart from the row.
func (d *describedTable) describeColumns(ctx context.Context, conn *client.Connection) (large []string, _ error) {
	var names []string
	var bases []uint32
	for _, f := range d.decoder.fields {
		base := f.column.Type
		if base.Element != nil {
			base = *base.Element
		}
		names, bases = append(names, f.column.Name), append(bases, base.OID)
	}
	var c columnSchema
	var enum, variable, generated, readable bool
	rows, _ := conn.Query(ctx, sourceColumnsQuery, d.OID, names, bases)
	_, err := pgx.ForEachRow(rows, []any{&c.Number, &c.Type, &c.Version, &c.NameVersion, &c.Labels, &enum, &variable, &generated, &readable}, func() error {
		f := d.decoder.fields[len(d.schema.Columns)]
		c.Field, c.Name, c.Members, c.Conversions = f.name, f.column.Name, f.members(), f.conversions()
		if enum {
			d.enums = append(d.enums, newEnumColumn(&f, &c))
		}
		switch d.schema.Columns = append(d.schema.Columns, c); {
		case generated:
			return client.Fatalf(`column %q of table %s is generated, so the log omits it; compute the value with table.Map, and give its field the tag db:"-"`, c.Name, d.Name)
		case !readable:
			return client.Fatalf("the role may not read table %s; run: GRANT SELECT ON %[1]s TO %s;", d.Name, catalog.Quote(conn.Config().User))
		case variable && !slices.Contains(d.PrimaryKey, c.Name):
			large = append(large, c.Name)
		}
		return nil
	})
	return large, err
}

func (d *describedTable) describeRelations(ctx context.Context, conn *client.Connection, large []string) error {
	var r relationSchema
	var hiddenSchema, obstacle string
	var logged, toasts, full, keyed, deferrable, attached bool
	rows, _ := conn.Query(ctx, relationsQuery, d.OID)
	targets := []any{&r.OID, &r.Name, &r.File, &r.Attached, &r.KeyConstraint, &r.KeyFile, &logged, &toasts, &full, &obstacle, &keyed, &deferrable, &hiddenSchema, &attached}
	_, err := pgx.ForEachRow(rows, targets, func() error {
		if d.schema.Relations = append(d.schema.Relations, r); attached || r.File != 0 && r.File != r.OID {
			d.attached = append(d.attached, r.OID)
		}
		var reason string
		switch {
		case !logged:
			return client.Fatalf("the source cannot follow %s, which is unlogged, is foreign or inherits from %s without being a partition; use ordinary tables and partitions", r.Name, d.Name)
		case deferrable:
			return client.Fatalf("the primary key of table %s is deferrable, so two rows can have one key within a transaction; create the key again as NOT DEFERRABLE", r.Name)
		case hiddenSchema != "": // The bounds of a range would be compared as another type than ORDER BY uses.
			return client.Fatalf("the operators for the primary key of table %s are in schema %s; add it to search_path in the connection string, and grant USAGE on it", r.Name, hiddenSchema)
		case r.File == 0 || full && obstacle == "":
			return nil
		case full:
		case !keyed:
			reason = "the primary key"
		case toasts && len(large) > 0:
			reason = "large unchanged values of " + catalog.QuoteAll(large)
		default:
			return nil
		}
		problem := client.Fatalf("the log would omit %s of table %s; run: ALTER TABLE %[2]s REPLICA IDENTITY FULL;", reason, r.Name)
		if obstacle != "" {
			problem = client.Fatalf("the server would reject updates of table %s if it is published with REPLICA IDENTITY FULL, because of %s; "+
				"remove that cause, or use REPLICA IDENTITY DEFAULT and read no column that can be large", r.Name, obstacle)
		}
		d.identity = errors.Join(d.identity, problem)
		return nil
	})
	return err
}

// tableCatalog describes the tables of the job and their publication at one moment.
type tableCatalog struct {
	tables []*describedTable
	// tableOf has the table of each relation.
	tableOf map[uint32]*describedTable
	// publicationVersion is empty if there is no publication. complete is true if its options pass all changes.
	publicationVersion string
	complete           bool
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

// PostgreSQL 14 has no row filters and column lists, so the query reads them through JSON. With
// publish_via_partition_root, the log would omit the TRUNCATE of a partition.
const publicationQuery = `SELECT p.oid || '.' || p.xmin, pubinsert AND pubupdate AND pubdelete AND pubtruncate AND NOT pubviaroot AND NOT puballtables
		AND to_jsonb(p) ->> 'pubgencols' IS DISTINCT FROM 'n'
		AND to_jsonb(r) ->> 'prqual' IS NULL AND to_jsonb(r) ->> 'prattrs' IS NULL, coalesce(r.prrelid, 0), coalesce(r.oid, 0)
	FROM pg_publication p LEFT JOIN pg_publication_rel r ON r.prpubid = p.oid WHERE p.pubname = $1`

func (c *tableCatalog) readPublication(ctx context.Context, conn *client.Connection, name string) error {
	var complete bool
	var relation, membership uint32
	c.complete = true
	rows, _ := conn.Query(ctx, publicationQuery, name)
	_, err := pgx.ForEachRow(rows, []any{&c.publicationVersion, &complete, &relation, &membership}, func() error {
		if t := c.tableOf[relation]; t != nil && t.OID == relation {
			t.schema.Membership = membership
		}
		c.complete = c.complete && complete
		return nil
	})
	if err != nil {
		return fmt.Errorf("look up publication %s: %w", name, err)
	}
	return nil
}

func (c *tableCatalog) schemas() (all []tableSchema) {
	for _, t := range c.tables {
		all = append(all, t.schema)
	}
	return all
}
