package logical

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/postgres/internal/catalog"
	"github.com/weirstream/weir/connector/postgres/internal/client"
	"github.com/weirstream/weir/internal/health"
)

// This file finds the events after which the log does not lead to the rows of the database.

var errRestartNeeded = errors.New("the job takes no periodic checkpoints, so its slot is temporary, and its next start reads all rows again")

// refuse adds the remedy to the reason why changes may be missing.
func (o *origin) refuse(format string, args ...any) error {
	cause := fmt.Sprintf(format, args...)
	if o.Temporary {
		return fmt.Errorf("%s; %w", cause, errRestartNeeded)
	}
	return client.Fatalf("%s; the job could miss changes, so it needs a new snapshot: start it with -Dpostgres.snapshot=%d, which reads all rows again and deletes the rows that have gone",
		cause, o.Snapshot+1)
}

// doubt describes an event that the server does not tell apart from a harmful event, which is the condition.
func (o *origin) doubt(event, condition string) string {
	return fmt.Sprintf("%s; if %s, rows may be wrong: start the job with -Dpostgres.snapshot=%d", event, condition, o.Snapshot+1)
}

// verifyCatalog compares the catalog with o, records it in o, and requests the reloads that its changes need.
func (s *Source) verifyCatalog(ctx context.Context, conn *client.Connection, o *origin) (tableCatalog, error) {
	c, err := s.readCatalog(ctx, conn, o.Publication)
	if err == nil {
		c, err = s.publishNewTables(ctx, conn, o, c)
	}
	if err != nil {
		return c, err
	}
	found := make([]finding, len(c.tables))
	for i, t := range c.tables {
		if found[i], err = o.compare(ctx, conn, t, c.publicationVersion); err != nil {
			return c, err
		}
	}
	for i, t := range c.tables {
		if found[i].cause != "" {
			o.recordFinding(t.schema.Name, found[i])
			warnOfReload(ctx, t, found[i].cause)
			o.warnOfLatePublication(ctx, conn.PgConn().ParameterStatus("server_version"), t)
		}
		if t.identity != nil { // The job fails only when a change really lacks its key.
			health.WarnOnce(ctx, t.identity.Error())
		}
	}
	c.warnOfValues(ctx)
	o.Tables, o.PublicationVersion = c.schemas(), c.publicationVersion
	return c, nil
}

// publishNewTables adds the tables that are new in the job, or have been replaced, to the publication.
func (s *Source) publishNewTables(ctx context.Context, conn *client.Connection, o *origin, c tableCatalog) (tableCatalog, error) {
	if c.publicationVersion == "" {
		return c, o.refuse("publication %s was dropped", o.Publication)
	}
	for _, t := range c.tables {
		switch {
		case t.schema.Membership != 0:
		case t.identity != nil: // The server could reject updates of the published table.
			return c, t.identity
		case connector.IsDryRun(ctx):
			return c, client.Fatalf("a dry run changes nothing in the database, but its publication lacks a table; run: ALTER PUBLICATION %s ADD TABLE %s;", o.Publication, t.Name)
		}
	}
	publisher := setup{Source: s, conn: &Conn{Connection: conn}, origin: origin{Publication: o.Publication}, version: conn.ServerVersion(), catalog: c}
	err := publisher.publish(ctx)
	return publisher.catalog, err
}

// finding is a change after which the stored rows of a table may differ from those of the database.
type finding struct {
	// cause is empty if there is no such change.
	cause string
	// restarts is true if a reload in progress cannot continue, because the order of the keys may have changed.
	restarts bool
	// awaited is true if the stored rows lack something that the job needs.
	awaited bool
}

// compare takes each change for harmful that the catalog does not tell apart from a harmful one, because a
// needless reload changes no row.
func (o *origin) compare(ctx context.Context, conn *client.Connection, t *describedTable, publicationVersion string) (finding, error) {
	i := slices.IndexFunc(o.Tables, func(old tableSchema) bool { return old.Name == t.schema.Name })
	if i < 0 {
		return finding{cause: "it is new in the job", restarts: true, awaited: true}, nil
	}
	old := &o.Tables[i]
	if !slices.Equal(slices.Sorted(slices.Values(old.Key)), slices.Sorted(slices.Values(t.PrimaryKey))) {
		// A key type of one value would take on another meaning.
		return finding{}, o.refuse("the key of table %s has changed from (%s) to (%s)", t.Name, catalog.QuoteAll(old.Key), catalog.QuoteAll(t.PrimaryKey))
	}
	if lacking := old.lackingValue(&t.schema); lacking != "" {
		return finding{cause: "the stored rows were read " + lacking, restarts: true, awaited: true}, nil
	}
	if cause := old.alteration(&t.schema); cause != "" {
		return finding{cause: cause, restarts: true}, nil
	}
	if publicationVersion != o.PublicationVersion {
		return finding{cause: "its publication was altered"}, nil
	}
	cause, err := old.relationChange(ctx, conn, t)
	return finding{cause: cause}, err
}

// declaredPart returns a copy of stored without the tables, fields and members that the job does not declare.
func (s *Source) declaredPart(stored []tableSchema) (part []tableSchema) {
	for _, t := range stored {
		declared := s.find(t.Name)
		if declared == nil {
			continue
		}
		var paths []string
		prefix := declared.value.Name + "."
		for _, f := range declared.fields.Fields {
			paths = append(append(paths, prefix+f.GoName), memberPaths(f.Type, prefix+f.GoName)...)
		}
		removed := func(path string) bool { return strings.HasPrefix(path, prefix) && !slices.Contains(paths, path) }
		t.Columns = slices.DeleteFunc(slices.Clone(t.Columns), func(c columnSchema) bool { return removed(c.Field) })
		for i, c := range t.Columns {
			t.Columns[i].Members = slices.DeleteFunc(slices.Clone(c.Members), removed)
		}
		part = append(part, t)
	}
	return part
}

// relationsByOID indexes Relations, which can hold thousands of partitions.
func (t *tableSchema) relationsByOID() map[uint32]*relationSchema {
	byOID := make(map[uint32]*relationSchema, len(t.Relations))
	for i := range t.Relations {
		byOID[t.Relations[i].OID] = &t.Relations[i]
	}
	return byOID
}

func (c *columnSchema) hasSameNames(other columnSchema) bool {
	return c.Field == other.Field && c.Name == other.Name
}

// lackingValue describes how the job has read the stored rows, if it now needs more. Otherwise it returns "".
func (t *tableSchema) lackingValue(now *tableSchema) string {
	for _, c := range now.Columns {
		i := slices.IndexFunc(t.Columns, c.hasSameNames)
		if i < 0 {
			return fmt.Sprintf("without column %q in %s", c.Name, c.Field)
		}
		for _, member := range c.Members {
			if !slices.Contains(t.Columns[i].Members, member) {
				return "without " + member
			}
		}
		for path, conversion := range c.Conversions {
			if old, known := t.Columns[i].Conversions[path]; known && old != conversion {
				return fmt.Sprintf("with %s as %s, not as %s", path, old, conversion)
			}
		}
	}
	return ""
}

// alteration describes a change of the table's definition, or returns "". t must have all columns of now.
func (t *tableSchema) alteration(now *tableSchema) string {
	if t.Membership != now.Membership || t.relationsByOID()[now.Relations[0].OID] == nil {
		return "it was replaced, or its entry in the publication was"
	}
	for _, c := range now.Columns {
		switch old := t.Columns[slices.IndexFunc(t.Columns, c.hasSameNames)]; {
		case old.Number != c.Number || old.Type != c.Type || old.NameVersion != c.NameVersion:
			return fmt.Sprintf("the table or its column %q was altered", c.Name)
		case !slices.Equal(slices.Sorted(slices.Values(old.Labels)), slices.Sorted(slices.Values(c.Labels))):
			return fmt.Sprintf("the enum or the composite type of column %q was altered", c.Name)
		}
	}
	if t.Relations[0].KeyConstraint != now.Relations[0].KeyConstraint {
		return "its key was created again"
	}
	return ""
}

// relationChange describes a change of the table's partitions or files, or returns "".
func (t *tableSchema) relationChange(ctx context.Context, conn *client.Connection, now *describedTable) (string, error) {
	stored, current := t.relationsByOID(), now.schema.relationsByOID()
	for _, old := range t.Relations {
		if r := current[old.OID]; r == nil || r.Attached != old.Attached {
			return fmt.Sprintf("partition %s was dropped or detached", old.Name), nil
		}
	}
	for _, r := range now.schema.Relations {
		old := stored[r.OID]
		// A relation may have been unlogged for a while, unless the publication names it. The first file has
		// the number of its relation.
		file := cmp.Or(old, &relationSchema{File: r.OID}).File
		hasNewFile := r.File != 0 && r.File != file
		namedByPublication := r.OID == now.OID && !now.implicit
		if hasNewFile && !namedByPublication {
			return r.Name + " was truncated or rewritten", nil
		}
		if old != nil || !now.attached[r.OID] {
			continue
		}
		var used bool // The free space map remains when VACUUM has removed all pages.
		err := conn.QueryRow(ctx, `SELECT coalesce(sum(pg_relation_size(relid) + pg_relation_size(relid, 'fsm')), 0) > 0 FROM pg_partition_tree($1::oid)`, r.OID).Scan(&used)
		if err != nil || used || conn.ServerVersion() < attachmentVersion { // A truncation may leave no trace; see reload.go.
			return fmt.Sprintf("partition %s was attached", r.Name), err
		}
	}
	return "", nil
}

// verifySlot checks that a slot has all changes from a position on, and returns the process that uses the
// slot, or 0, and the slot's position. The server itself would skip to that position without an error.
func (o *origin) verifySlot(ctx context.Context, conn *client.Connection, slot string, from pglogrepl.LSN) (process uint32, confirmed pglogrepl.LSN, _ error) {
	var invalid bool
	err := conn.QueryRow(ctx, `SELECT coalesce(confirmed_flush_lsn, pg_current_wal_lsn())::text, coalesce(active_pid, 0),
		wal_status IS NOT DISTINCT FROM 'lost' OR to_jsonb(s) ->> 'invalidation_reason' IS NOT NULL
		FROM pg_replication_slots s WHERE slot_name = $1 AND database = current_database() AND plugin = 'pgoutput'`, slot).Scan(&confirmed, &process, &invalid)
	switch {
	case errors.Is(err, pgx.ErrNoRows):
		err = o.refuse("replication slot %s does not exist on %s: it was dropped or lost in a failover, or the job's name or postgres.slot-name has changed "+
			"(Patroni drops an inactive slot unless its setting ignore_slots matches it)", slot, conn.Address)
	case err != nil:
	case invalid:
		err = o.refuse("the server has invalidated replication slot %s, for example because of max_slot_wal_keep_size", slot)
	case confirmed > from:
		err = o.refuse("replication slot %s is at %s, after the job's position %s: the restored state is too old, or the slot was recreated or used by another job", o.Slot, confirmed, from)
	}
	return process, confirmed, err
}

// verifyServer checks that the server's history includes everything that the job has read, and records
// the server's timeline in o.
func (o *origin) verifyServer(ctx context.Context, conn *pgconn.PgConn, at logPosition) error {
	server, err := pglogrepl.IdentifySystem(ctx, conn)
	if err != nil {
		return err
	}
	if server.SystemID != o.System {
		return o.refuse("the server has the system identifier %s, but the job has read from %s", server.SystemID, o.System)
	}
	end := server.XLogPos
	if server.Timeline != o.Timeline {
		if !at.Loaded || server.Timeline < o.Timeline {
			return o.refuse("the server has changed from timeline %d to %d, and may lack rows that the job has read", o.Timeline, server.Timeline)
		}
		history, err := pglogrepl.TimelineHistory(ctx, conn, server.Timeline)
		if err != nil {
			return err
		}
		end = timelineEnd(string(history.Content), o.Timeline)
	}
	if read := max(at.LSN, at.Commit+1, at.Ahead); read > end {
		return o.refuse("the job has read the log up to %s, but the server has it only up to %s, as after a failover to a lagging standby", read, end)
	}
	o.Timeline = server.Timeline
	return nil
}

// recordServerStart warns of a restart during the load. Until the job has read the log up to the end of
// the snapshot, no transaction shows whether the server still has the rows that its queries have returned.
func (o *origin) recordServerStart(ctx context.Context, conn *client.Connection) error {
	before := o.ServerStart
	err := conn.QueryRow(ctx, `SELECT pg_postmaster_start_time()::text`).Scan(&o.ServerStart)
	if before != "" && before != o.ServerStart {
		health.Logger(ctx).Info(o.doubt("the server has restarted during the initial load, which is harmless by itself", "its files were restored from a backup"))
	}
	return err
}

// timelineEnd returns the position at which a history leaves a timeline, or 0 if it lacks the timeline.
func timelineEnd(history string, timeline int32) pglogrepl.LSN {
	for line := range strings.Lines(history) {
		if fields := strings.Fields(line); len(fields) >= 2 && fields[0] == strconv.Itoa(int(timeline)) {
			end, _ := pglogrepl.ParseLSN(fields[1]) // It is 0 after an error.
			return end
		}
	}
	return 0
}
