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
	"github.com/weirstream/weir/internal/health"
)

// This file finds out whether a publication passes all that the job reads. Older servers lack some columns
// of the catalog, so the queries read those through JSON.

const (
	schemaPublicationVersion = 150000
	// From this version on, a publication for all tables can have an EXCEPT clause.
	exceptClauseVersion = 190000
)

const publishAllOperations = "SET (publish = 'insert, update, delete, truncate');"

// publicationQuery takes the OIDs of the job's relations as $2.
const publicationQuery = `SELECT oid, xmin::text, puballtables, concat_ws(', ', CASE WHEN NOT pubinsert THEN 'insert' END,
		CASE WHEN NOT pubupdate THEN 'update' END, CASE WHEN NOT pubdelete THEN 'delete' END, CASE WHEN NOT pubtruncate THEN 'truncate' END),
	pubviaroot AND EXISTS (SELECT FROM pg_class WHERE oid = ANY ($2::oid[]) AND (relispartition OR relkind = 'p')),
	to_jsonb(p) ->> 'pubgencols' IS NOT DISTINCT FROM 'n',
	array(SELECT oid FROM pg_class c WHERE oid = ANY ($2::oid[]) AND relreplident = 'f' AND EXISTS (SELECT FROM pg_attribute WHERE attrelid = c.oid AND attgenerated = 's'))
	FROM pg_publication p WHERE pubname = $1`

const publishedTablesQuery = `SELECT oid, prrelid, to_jsonb(r) ->> 'prqual' IS NOT NULL,
	array(SELECT attname::text FROM pg_attribute WHERE attrelid = prrelid AND to_jsonb(r) -> 'prattrs' @> to_jsonb(attnum))
	FROM pg_publication_rel r WHERE prpubid = $1::oid AND prrelid = ANY ($2::oid[])`

const publishedSchemasQuery = `SELECT n.oid, c.oid FROM pg_publication_namespace n JOIN pg_class c ON c.relnamespace = n.pnnspid
	WHERE n.pnpubid = $1::oid AND c.oid = ANY ($2::oid[])`

// exceptedTablesQuery lists the EXCEPT clause. Its last column is true for one of the tables $2, or for the root of one.
const exceptedTablesQuery = `SELECT format('%s.%I', c.relnamespace::regnamespace, c.relname),
	c.oid IN (SELECT coalesce(pg_partition_root(t)::oid, t) FROM unnest($2::oid[]) t)
	FROM pg_publication_rel r JOIN pg_class c ON c.oid = r.prrelid WHERE r.prpubid = $1::oid AND r.prexcept ORDER BY 1`

// readPublication sets publicationVersion and unusable, and the membership of each table.
func (c *tableCatalog) readPublication(ctx context.Context, conn *client.Connection, name string) error {
	relations := []uint32{}
	for oid := range c.tableOf {
		relations = append(relations, oid)
	}
	var oid uint32
	var version, omitted string
	var allTables, viaRoot, omitsGenerated bool
	var needGenerated []uint32
	err := conn.QueryRow(ctx, publicationQuery, name, relations).Scan(&oid, &version, &allTables, &omitted, &viaRoot, &omitsGenerated, &needGenerated)
	if errors.Is(err, pgx.ErrNoRows) {
		return nil
	}
	var listed []uint32
	if err == nil {
		c.publicationVersion = fmt.Sprint(oid, ".", version)
		if allTables {
			err = c.checkExceptions(ctx, conn, name, oid)
		} else {
			listed, err = c.readMembers(ctx, conn, name, oid, relations)
		}
	}
	if err != nil {
		return fmt.Errorf("look up publication %s: %w", name, err)
	}
	if omitted != "" {
		c.reject(name, "omits the operations "+omitted, publishAllOperations)
	}
	if viaRoot {
		c.reject(name, "has the option publish_via_partition_root, with which the log does not say to which partition a row belongs", "SET (publish_via_partition_root = false);")
	}
	for _, t := range c.tables {
		if allTables {
			t.schema.Membership, t.implicit = oid, true
		}
		// The server rejects updates if REPLICA IDENTITY FULL has a column that is not published.
		needs := len(t.generated) > 0 || slices.ContainsFunc(needGenerated, func(r uint32) bool { return c.tableOf[r] == t })
		if omitsGenerated && needs && !slices.Contains(listed, t.OID) {
			c.reject(name, fmt.Sprint("omits the generated columns of table ", t.Name), "SET (publish_generated_columns = stored);")
		}
	}
	return nil
}

// checkExceptions rejects a publication for all tables whose EXCEPT clause leaves out a table of the job.
func (c *tableCatalog) checkExceptions(ctx context.Context, conn *client.Connection, name string, publication uint32) error {
	if conn.ServerVersion() < exceptClauseVersion {
		return nil
	}
	tables := []uint32{}
	for _, t := range c.tables {
		tables = append(tables, t.OID)
	}
	var needed, others []string
	var table string
	var isNeeded bool
	rows, _ := conn.Query(ctx, exceptedTablesQuery, publication, tables)
	_, err := pgx.ForEachRow(rows, []any{&table, &isNeeded}, func() error {
		if isNeeded {
			needed = append(needed, table)
		} else {
			others = append(others, "TABLE ONLY "+table)
		}
		return nil
	})
	if err != nil || len(needed) == 0 {
		return err
	}
	remedy := "SET ALL TABLES"
	if len(others) > 0 {
		remedy += " EXCEPT (" + strings.Join(others, ", ") + ")"
	}
	// A removed exception leaves no trace. Setting an option changes publicationVersion, so that the job reloads its tables.
	remedy += "; ALTER PUBLICATION " + name + " " + publishAllOperations
	c.reject(name, "has an EXCEPT clause with "+strings.Join(needed, ", "), remedy)
	return nil
}

// readMembers returns the relations that are published with a list of columns.
func (c *tableCatalog) readMembers(ctx context.Context, conn *client.Connection, name string, publication uint32, relations []uint32) (listed []uint32, _ error) {
	var entry, relation uint32
	if conn.ServerVersion() >= schemaPublicationVersion {
		rows, _ := conn.Query(ctx, publishedSchemasQuery, publication, relations)
		_, err := pgx.ForEachRow(rows, []any{&entry, &relation}, func() error {
			if t := c.tableOf[relation]; t.OID == relation {
				t.schema.Membership, t.implicit = entry, true
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	names := map[uint32]string{}
	for _, t := range c.tables {
		for _, r := range t.schema.Relations {
			names[r.OID] = r.Name
		}
	}
	var filtered bool
	var columns []string
	rows, _ := conn.Query(ctx, publishedTablesQuery, publication, relations)
	_, err := pgx.ForEachRow(rows, []any{&entry, &relation, &filtered, &columns}, func() error {
		t := c.tableOf[relation]
		table := names[relation]
		remedy := "DROP TABLE " + table + ";"
		if t.OID == relation {
			t.schema.Membership, t.implicit = entry, false
			remedy += fmt.Sprintf(" ALTER PUBLICATION %s ADD TABLE %s;", name, table)
		} else { // The state has no trace of a partition's entry.
			remedy += " and raise postgres.snapshot"
		}
		if filtered {
			c.reject(name, "has a row filter for table "+table, remedy)
		}
		if len(columns) > 0 {
			listed = append(listed, relation)
			if lacking := slices.DeleteFunc(slices.Clone(t.decoder.columns), func(name string) bool { return slices.Contains(columns, name) }); len(lacking) > 0 {
				c.reject(name, fmt.Sprintf("has a column list for table %s without %s", table, catalog.QuoteAll(lacking)), remedy)
			}
		}
		return nil
	})
	return listed, err
}

// warnOfLatePublication warns if t has joined the publication of an old server. A transaction that is open
// at that moment can make such a server omit the table's later changes too.
func (o *origin) warnOfLatePublication(ctx context.Context, version string, t *describedTable) {
	var major, minor int
	_, _ = fmt.Sscanf(version, "%d.%d", &major, &minor) // A beta has no minor version.
	fixed := map[int]int{14: 18, 15: 13, 16: 9, 17: 5}[major]
	if minor < fixed && !t.implicit && !slices.ContainsFunc(o.Tables, func(old tableSchema) bool { return old.Membership == t.schema.Membership }) {
		event := fmt.Sprintf("table %s is new in the publication, and a server before %d.%d can then omit its changes", t.Name, major, fixed)
		health.Logger(ctx).Warn(o.doubt(event, "a transaction was writing to it"))
	}
}

func (c *tableCatalog) reject(publication, fault, remedy string) {
	c.unusable = errors.Join(c.unusable, client.Fatalf("publication %s %s; run: ALTER PUBLICATION %[1]s %[3]s", publication, fault, remedy))
}
