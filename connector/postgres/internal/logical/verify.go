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

	"github.com/weirstream/weir/connector/postgres/internal/client"
	"github.com/weirstream/weir/internal/base/health"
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

// warn reports an event that the server does not tell apart from a harmful event, which is the condition.
func (o *origin) warn(ctx context.Context, event, condition string) {
	health.Logger(ctx).Warn(fmt.Sprintf("%s; if %s, rows may be wrong: start the job with -Dpostgres.snapshot=%d", event, condition, o.Snapshot+1))
}

// verifyCatalog compares the catalog with o, and records harmless changes in o.
func (s *Source) verifyCatalog(ctx context.Context, conn *client.Connection, o *origin) (tableCatalog, error) {
	c, err := s.readCatalog(ctx, conn, o.Publication)
	if err != nil {
		return c, err
	}
	if c.publicationVersion != o.PublicationVersion || !c.complete {
		return c, o.refuse("publication %s was dropped or altered", o.Publication)
	}
	for _, t := range c.tables {
		i := slices.IndexFunc(o.Tables, func(old tableSchema) bool { return old.Name == t.schema.Name })
		if i < 0 {
			return c, o.refuse("table %s is new in the job", t.Name)
		}
		if difference := o.Tables[i].difference(&t.schema); difference != "" {
			return c, o.refuse("table %s: %s", t.Name, difference)
		}
		if err := o.verifyNewPartitions(ctx, conn, &o.Tables[i], t); err != nil {
			return c, err
		}
		o.warnOfRewrittenPartition(ctx, &o.Tables[i], t)
		o.warnOfReusedNames(ctx, &o.Tables[i], t)
		if t.identity != nil { // The job fails only when a change really lacks a value.
			health.WarnOnce(ctx, t.identity.Error())
		}
	}
	o.Tables = c.schemas()
	return c, nil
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

func (t *tableSchema) relation(oid uint32) *relationSchema {
	if i := slices.IndexFunc(t.Relations, func(r relationSchema) bool { return r.OID == oid }); i >= 0 {
		return &t.Relations[i]
	}
	return nil
}

func (c *columnSchema) hasSameNames(other columnSchema) bool {
	return c.Field == other.Field && c.Name == other.Name
}

// difference describes a change that invalidates the stored rows, or returns "".
func (t *tableSchema) difference(now *tableSchema) string {
	if t.Membership != now.Membership {
		return "it was replaced, or removed from the publication"
	}
	if !slices.Equal(t.Key, now.Key) {
		return "its primary key has changed"
	}
	var rewritten, rekeyed bool
	for _, old := range t.Relations {
		r := now.relation(old.OID)
		if r == nil || r.Attached != old.Attached {
			return fmt.Sprintf("partition %s was dropped or detached", old.Name)
		}
		rewritten = rewritten || r.File != old.File
		rekeyed = rekeyed || r.KeyConstraint != old.KeyConstraint && r.KeyFile != old.KeyFile
	}
	for _, c := range now.Columns {
		i := slices.IndexFunc(t.Columns, c.hasSameNames)
		if i < 0 {
			return fmt.Sprintf("the stored rows were read without column %q in %s", c.Name, c.Field)
		}
		switch old := t.Columns[i]; {
		case old.Number != c.Number:
			return fmt.Sprintf("column %q was replaced", c.Name)
		case old.Type != c.Type || rewritten && old.Version != c.Version:
			return fmt.Sprintf("column %q was altered", c.Name)
		case !keepsLabels(old.Labels, c.Labels):
			return fmt.Sprintf("a value of the enum of column %q was renamed, or its composite type was altered", c.Name)
		}
		for _, member := range c.Members {
			if !slices.Contains(t.Columns[i].Members, member) {
				return "the stored rows were read without " + member
			}
		}
		for path, conversion := range c.Conversions {
			if old, known := t.Columns[i].Conversions[path]; known && old != conversion {
				return fmt.Sprintf("the stored rows were read with %s as %s, not as %s", path, old, conversion)
			}
		}
	}
	if rekeyed {
		return "its primary key was created again, so two rows may have had the same key"
	}
	return ""
}

func (o *origin) verifyNewPartitions(ctx context.Context, conn *client.Connection, old *tableSchema, t *describedTable) error {
	for _, oid := range t.attached {
		if old.relation(oid) != nil {
			continue
		}
		var filled, emptied bool // The free space map remains when VACUUM has removed all pages.
		err := conn.QueryRow(ctx, `SELECT coalesce(sum(pg_relation_size(relid)), 0) > 0, coalesce(sum(pg_relation_size(relid, 'fsm')), 0) > 0
			FROM pg_partition_tree($1::oid)`, oid).Scan(&filled, &emptied)
		if err != nil {
			return err
		}
		if filled {
			return o.refuse("table %s: partition %s was attached or rewritten, and is not empty", t.Name, t.schema.relation(oid).Name)
		}
		if emptied {
			o.warn(ctx, "the new partition "+t.schema.relation(oid).Name+" is empty, but has had rows", "it has been detached from "+t.Name.String())
		}
	}
	return nil
}

// warnOfRewrittenPartition covers SET UNLOGGED followed by SET LOGGED, which the server allows for the
// partitions of a published table, and a new partition that was truncated while it was detached.
func (o *origin) warnOfRewrittenPartition(ctx context.Context, old *tableSchema, t *describedTable) {
	for _, r := range t.schema.Relations {
		before := cmp.Or(old.relation(r.OID), &relationSchema{File: r.OID}) // The first file has the number of its relation.
		if r.OID != t.OID && r.File != 0 && r.File != before.File {
			o.warn(ctx, "partition "+r.Name+" was rewritten, which is harmless after TRUNCATE or VACUUM FULL", "a partition has been unlogged or detached")
			return
		}
	}
}

// warnOfReusedNames covers names that may have had another meaning between two checks.
func (o *origin) warnOfReusedNames(ctx context.Context, old *tableSchema, t *describedTable) {
	var altered bool
	for i, c := range t.schema.Columns {
		before := old.Columns[slices.IndexFunc(old.Columns, c.hasSameNames)]
		altered = altered || before.NameVersion != c.NameVersion
		// verifyLabels misses nested enums, and a new value that has taken the label of another new value.
		// A renumbered value counts as added, because it looks the same as a value that was renamed and renamed back.
		verified := slices.ContainsFunc(t.enums, func(e enumColumn) bool { return e.place == t.decoder.fields[i].place })
		if added := countMissing(c.Labels, before.Labels); added > 1 || added == 1 && !verified {
			o.warn(ctx, fmt.Sprintf("the enum of column %q of table %s has new values, which is harmless by itself", c.Name, t.Name), "a value was also renamed")
		}
	}
	if altered {
		o.warn(ctx, fmt.Sprintf("table %s was altered, and still has the columns that the job reads", t.Name), "another column or table has had one of their names in the meantime")
	}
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
	if read := max(at.LSN, at.Commit+1); read > end {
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
		o.warn(ctx, "the server has restarted during the initial load, which is harmless by itself", "its files were restored from a backup")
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
