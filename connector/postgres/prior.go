package postgres

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/weirstream/weir/connector/postgres/internal/catalog"
	"github.com/weirstream/weir/connector/twophase"
	"github.com/weirstream/weir/connector/writeahead"
	"github.com/weirstream/weir/internal/contract/prior"
	"github.com/weirstream/weir/internal/jobcontext"
)

// The markers and the proofs in the marker table show the commits of a job, but not where they went. A sink therefore also
// stores a target row for each of its tables; see docs/internals/format/postgres.md.

// The markers of a target row.
const (
	unboundedTarget = 0
	boundedTarget   = 1
)

// targetPrefix returns the beginning of the keys of a sink's target rows. The name of a table completes a key.
func targetPrefix(lineage, operator string) string {
	return "weir:target:" + shortID(lineage) + ":" + shortID(operator) + ":"
}

// recordTargets stores the target rows of the session's owner. It does nothing outside a job.
func recordTargets(ctx context.Context, s *session, all []*destination) error {
	marker := unboundedTarget
	switch jobcontext.From(ctx).Input {
	case jobcontext.UnknownInput:
		return nil
	case jobcontext.BoundedInput:
		marker = boundedTarget
	case jobcontext.UnboundedInput:
	}
	var keys []string
	for _, d := range all {
		keys = append(keys, targetPrefix(s.owner.Lineage(), s.owner.Operator())+d.table.Name.String())
	}
	return s.transact(ctx, func() error {
		_, err := s.conn.Exec(ctx, fmt.Sprintf(`INSERT INTO %s AS m (key, marker, job, updated_at) SELECT *, $2::bigint, $3::text, now() FROM unnest($1::text[])
			ON CONFLICT (key) DO UPDATE SET marker = EXCLUDED.marker, updated_at = now() WHERE m.marker <> EXCLUDED.marker`, all[0].markers), keys, marker, s.owner.Job())
		return err
	})
}

// FindOutput implements prior.Finder.
func (p *publisher) FindOutput(ctx context.Context, q prior.Query) (prior.Output, error) {
	return findOutput(ctx, p.session, p.destinations, q)
}

// FindOutput implements prior.Finder.
func (c *coordinator) FindOutput(ctx context.Context, q prior.Query) (out prior.Output, err error) {
	var all []*destination
	err = c.retry(ctx, "connecting to PostgreSQL", func() (_, err error) {
		all, err = c.config.checkDestinations(ctx, c.session, false)
		return nil, err
	})
	if err != nil {
		return out, err
	}
	return findOutput(ctx, c.session, all, q)
}

// markerRow is a row of the marker table.
type markerRow struct {
	Key     string
	Marker  int64
	Job     string
	Updated time.Time
}

func findOutput(ctx context.Context, s *session, all []*destination, q prior.Query) (out prior.Output, _ error) {
	markers, operator := all[0].markers, s.owner.Operator()
	var rows []markerRow
	err := s.retry(ctx, "reading the marker table in PostgreSQL", func() (err error) {
		// The pattern may match too much, so the keys are compared again below.
		found, _ := s.conn.Query(ctx, fmt.Sprintf(`SELECT key, marker, job, updated_at FROM %s WHERE right(key, length($1::text)) = $1 OR key LIKE $2`, markers),
			"."+twophase.Escape(operator), "weir:%:"+shortID(operator)+":%")
		rows, err = pgx.CollectRows(found, pgx.RowToStructByPos[markerRow])
		return err
	})
	if err != nil {
		return out, err
	}
	var tables, keys []string
	for _, d := range all {
		tables = append(tables, d.table.Name.String())
	}
	for _, row := range rows {
		commit, ok := row.commit(operator)
		known := slices.Contains(q.Lineages, commit.Lineage)
		// A user removes the job's name to state that the rows are deleted; see HowToEmpty.
		isOfKnownLineage := row.Job != "" && known
		isOfJob := row.Job == s.owner.Job() || isOfKnownLineage
		if !ok || !isOfJob {
			continue
		}
		// The progress of a lineage holds also if the sink has changed its table, but the rows stay in the old table.
		isProgress := known && !q.Table
		if commit.Bounded, ok = wroteTo(rows, targetPrefix(commit.Lineage, operator), tables); ok || isProgress {
			out.Commits = append(out.Commits, commit)
			keys = append(keys, "'"+strings.ReplaceAll(row.Key, "'", "''")+"'")
		}
	}
	out.Destination = "the table " + strings.Join(tables, " or ")
	out.IsEmpty = func(ctx context.Context) (bool, error) { return areEmpty(ctx, s, all) }
	out.HowToEmpty = fmt.Sprintf("To empty the table, run TRUNCATE %s. If other writers have rows in it, delete only this job's rows, and then run UPDATE %s SET job = '' WHERE key IN (%s)",
		tables[0], markers, strings.Join(keys, ", "))
	return out, nil
}

// commit returns the commit that a marker or a proof of the sink shows. ok is false for any other row.
func (r markerRow) commit(operator string) (c prior.Commit, ok bool) {
	if id, isProof := parseTransactionID(r.Key); isProof {
		return prior.Commit{Lineage: id.lineage, Checkpoint: id.checkpoint, Time: r.Updated}, id.operator == shortID(operator)
	}
	lineage, _, _ := strings.Cut(r.Key, ".")
	key := writeahead.Key{Lineage: lineage, Operator: operator}
	return prior.Commit{Lineage: lineage, Checkpoint: writeahead.Marker(r.Marker).Checkpoint(), Time: r.Updated}, r.Key == key.String()
}

// wroteTo reports whether the target rows with a prefix name one of the tables, and whether that job was bounded. A sink
// without target rows may have written to any table.
func wroteTo(rows []markerRow, prefix string, tables []string) (bounded, wrote bool) {
	wrote = true
	for _, row := range rows {
		table, isTarget := strings.CutPrefix(row.Key, prefix)
		if !isTarget {
			continue
		}
		if slices.Contains(tables, table) {
			return row.Marker == boundedTarget, true
		}
		wrote = false
	}
	return false, wrote
}

// areEmpty reports whether none of the tables has a row.
func areEmpty(ctx context.Context, s *session, all []*destination) (empty bool, err error) {
	for _, d := range all {
		err = s.retry(ctx, "looking for rows in PostgreSQL", func() (err error) {
			empty, err = isEmpty(ctx, s, d.table.Name)
			return err
		})
		if err != nil || !empty {
			return false, err
		}
	}
	return true, nil
}

func isEmpty(ctx context.Context, s *session, table catalog.TableName) (empty bool, err error) {
	var readable bool
	err = s.conn.QueryRow(ctx, `SELECT has_any_column_privilege($1::text, 'SELECT')`, table.String()).Scan(&readable)
	if err != nil {
		return false, err
	}
	if readable {
		err = s.conn.QueryRow(ctx, fmt.Sprintf(`SELECT NOT EXISTS (SELECT FROM %s)`, table)).Scan(&empty)
		return empty, err
	}
	// A sink that only inserts needs no SELECT. A table that is new or truncated has no pages.
	err = s.conn.QueryRow(ctx, `SELECT pg_relation_size($1::text::regclass) + coalesce(sum(pg_relation_size(relid)), 0) = 0
		FROM pg_partition_tree($1::text::regclass)`, table.String()).Scan(&empty)
	return empty, err
}
