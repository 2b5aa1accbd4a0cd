package logical

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/jackc/pglogrepl"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/postgres/internal/client"
	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/health"
)

const (
	minSourceVersion    = 140000
	failoverSlotVersion = 170000
	// From this version on, a publication can have stored generated columns.
	generatedColumnsVersion = 180000
	// From this version on, the first logical slot turns on logical decoding if wal_level is replica.
	decodingOnDemandVersion = 190000
)

var errOpenTransactions = errors.New("a new replication slot waits for the transactions that were open before it; look for them in pg_stat_activity and pg_prepared_xacts")

// setup prepares the database for a new snapshot. It changes nothing until all checks have passed, and
// can be repeated after a failure.
type setup struct {
	*Source
	conn    *Conn
	origin  origin
	version int
	catalog tableCatalog
	// claimSlot waits until the job may have the slot, and reports whether it exists. It is nil for a slot
	// that no other job can have.
	claimSlot func(context.Context, *connector.Retry) (exists bool, err error)
	// replaces is true if the slot exists.
	replaces bool
	// requested is true once the server may have created the slot.
	requested bool
}

// run returns the splits of the snapshot and of the log.
func (s *setup) run(ctx context.Context, report *connector.Retry) (splits []Split, err error) {
	s.origin.Generation = rand.Uint32()
	s.origin.ServerStart = ""
	s.origin.Progress = nil
	claim := func(ctx context.Context) (err error) {
		if s.claimSlot != nil {
			s.replaces, err = s.claimSlot(ctx, report)
		}
		return err
	}
	// The claim can take long, so the catalog is read again after it.
	for _, step := range []func(context.Context) error{s.check, claim, s.check, s.publish} {
		if err := s.conn.briefly(ctx, step); err != nil {
			return nil, err
		}
	}
	for _, t := range s.catalog.tables {
		err := s.conn.briefly(ctx, func(ctx context.Context) error {
			ranges, err := s.cutRanges(ctx, s.conn, t, s.origin.Generation)
			splits = append(splits, ranges...)
			return err
		})
		if err != nil {
			return nil, fmt.Errorf("divide table %s: %w", t.Name, err)
		}
	}
	address := s.conn.Address
	waiting := time.AfterFunc(time.Second, func() { report.Failed(address, errOpenTransactions) })
	var from pglogrepl.LSN
	err = s.conn.briefly(ctx, func(ctx context.Context) (err error) {
		if from, err = s.createSlot(ctx); err != nil {
			return err
		}
		return s.awaitOpenTransactions(ctx)
	})
	waiting.Stop()
	if err == nil {
		err = s.conn.briefly(ctx, func(ctx context.Context) error { return s.recordPartitions(ctx, splits) })
	}
	return append(splits, Split{Log: &logSplit{s.origin, logPosition{LSN: from}}}), err
}

// recordPartitions reads the catalog again, because the log omits the rows from before the slot was ready.
func (s *setup) recordPartitions(ctx context.Context, ranges []Split) error {
	c, err := s.verifyCatalog(ctx, s.conn.Connection, &s.origin)
	if err != nil {
		return err
	}
	for _, r := range ranges {
		r.Range.Partitions = c.find(r.Range.Table).partitions()
	}
	return nil
}

// check reports all problems together.
func (s *setup) check(ctx context.Context) error {
	var level, standbys string
	var slots, used int
	var unlimited bool
	err := s.conn.QueryRow(ctx, `SELECT current_setting('server_version_num')::int, current_setting('wal_level'),
		current_setting('synchronous_standby_names'), current_setting('max_replication_slots')::int,
		current_setting('max_slot_wal_keep_size', true) IS NOT DISTINCT FROM '-1', count(*) FILTER (WHERE slot_name <> $1)
		FROM pg_replication_slots`, s.origin.Slot).Scan(&s.version, &level, &standbys, &slots, &unlimited, &used)
	if err != nil {
		return err
	}
	if s.version < minSourceVersion {
		return client.Fatalf("the source needs PostgreSQL 14 or later, but %s has version %d", s.conn.Address, s.version/10000)
	}
	var problems []error
	decodesOnDemand := level == "replica" && s.version >= decodingOnDemandVersion
	if level != "logical" && !decodesOnDemand {
		problems = append(problems, client.Fatalf("wal_level is %s; run: ALTER SYSTEM SET wal_level = logical; and restart the server", level))
	}
	if s.origin.Temporary {
		used++ // The reader copies the slot.
	}
	if used >= slots {
		problems = append(problems, client.Fatalf("the server has too few free replication slots; drop a slot, or run: ALTER SYSTEM SET max_replication_slots = %d; and restart the server", slots+10))
	}
	s.catalog, err = s.readCatalog(ctx, s.conn.Connection, s.origin.Publication)
	problems = append(problems, err, s.identifyServer(ctx))
	for _, t := range s.catalog.tables {
		problems = append(problems, t.identity)
	}
	if err := errors.Join(problems...); err != nil {
		return err
	}
	if strings.Contains(standbys, "*") {
		health.WarnOnce(ctx, "synchronous_standby_names contains *, so the server can count the source as a synchronous standby; list the standbys by name")
	}
	if unlimited && !s.origin.Temporary {
		health.WarnOnce(ctx, "the server has no limit for the log that a replication slot retains, so a stopped job can fill its disk; "+
			"run, for example: ALTER SYSTEM SET max_slot_wal_keep_size = '20GB'; SELECT pg_reload_conf();")
	}
	return nil
}

func errSlotInUse(slot string, process uint32) error {
	return fmt.Errorf("server process %d uses replication slot %s; if another copy of the job reads this database, give each copy its own postgres.slot-name", process, slot)
}

func (s *setup) identifyServer(ctx context.Context) error {
	conn, err := s.conn.dialReplication(ctx)
	if err != nil {
		return err
	}
	defer conn.close()
	server, err := pglogrepl.IdentifySystem(ctx, conn.PgConn)
	s.origin.System, s.origin.Timeline = server.SystemID, server.Timeline
	return errors.Join(err, s.origin.recordServerStart(ctx, s.conn.Connection))
}

// publish adds the missing tables to the publication. It removes no table, because copies of the job
// with temporary slots share the publication.
func (s *setup) publish(ctx context.Context) (err error) {
	name := s.origin.Publication
	if s.catalog.unusable != nil {
		return s.catalog.unusable
	}
	var missing []string
	for _, t := range s.catalog.tables {
		if t.schema.Membership == 0 {
			missing = append(missing, t.Name.String())
		}
	}
	if len(missing) == 0 {
		s.origin.PublicationVersion, s.origin.Tables = s.catalog.publicationVersion, s.catalog.schemas()
		return nil
	}
	sql := fmt.Sprintf("ALTER PUBLICATION %s ADD TABLE %s", name, strings.Join(missing, ", "))
	if s.catalog.publicationVersion == "" {
		sql = fmt.Sprintf("CREATE PUBLICATION %s FOR TABLE %s", name, strings.Join(missing, ", "))
		if s.version >= generatedColumnsVersion {
			sql += " WITH (publish_generated_columns = stored)"
		}
	}
	_, err = s.conn.Exec(ctx, sql)
	switch client.SQLState(err) {
	case client.InsufficientPrivilege, client.ReadOnlyTransaction:
		return s.explainRefusal(ctx, sql, err)
	case client.DuplicateObject, client.UniqueViolation: // Another copy of the job was faster.
	default:
		if err != nil {
			return fmt.Errorf("%s: %w", sql, err)
		}
	}
	if s.catalog, err = s.readCatalog(ctx, s.conn.Connection, name); err != nil {
		return err
	}
	return s.publish(ctx)
}

// explainRefusal names the remedy for a statement of publish that the role may not run.
func (s *setup) explainRefusal(ctx context.Context, sql string, refusal error) error {
	var tables []uint32
	for _, t := range s.catalog.tables {
		tables = append(tables, t.OID)
	}
	// A new publication needs the privilege CREATE on the database, which owning the tables does not give.
	var grants string
	err := s.conn.QueryRow(ctx, `SELECT coalesce(string_agg(format(' GRANT CREATE ON DATABASE %I TO %s;', current_database(), owner::regrole), ''), '')
		FROM (SELECT DISTINCT CASE WHEN pg_has_role(relowner, 'USAGE') THEN (SELECT oid FROM pg_roles WHERE rolname = current_user) ELSE relowner END
			FROM pg_class WHERE oid = ANY ($1::oid[])) o(owner)
		WHERE $2 AND NOT has_database_privilege(owner, current_database(), 'CREATE')`, tables, s.catalog.publicationVersion == "").Scan(&grants)
	if err != nil {
		return err
	}
	if grants != "" {
		return client.Fatalf("the role may not publish the tables (%w); their owner needs a privilege, so as the owner of the database, run:%s "+
			"unless the job's role owns the tables, then also, as their owner, run: %s;", refusal, grants, sql)
	}
	return client.Fatalf("the role may not publish the tables (%w); as their owner, run: %s;", refusal, sql)
}

func (s *setup) createSlot(ctx context.Context) (from pglogrepl.LSN, err error) {
	sql := "SET lock_timeout = 0"
	if s.replaces {
		health.Logger(ctx).Warn("replacing the replication slot for a new snapshot; earlier checkpoints and savepoints cannot continue without a new snapshot", "slot", s.origin.Slot)
		sql += fmt.Sprintf("; SELECT pg_drop_replication_slot('%s')", s.origin.Slot)
	}
	if _, err := s.conn.Exec(ctx, sql); err != nil {
		return 0, err
	}
	failover := ""
	if s.version >= failoverSlotVersion && !s.origin.Temporary {
		failover = ", failover => true"
	}
	s.requested = true
	err = s.conn.QueryRow(ctx, `SELECT lsn::text FROM pg_create_logical_replication_slot($1, 'pgoutput', $2`+failover+`)`, s.origin.Slot, s.origin.Temporary).Scan(&from)
	return from, err
}

// awaitOpenTransactions waits until queries see every transaction that the slot omits. A commit that waits
// for a standby is in the log, but is not visible.
func (s *setup) awaitOpenTransactions(ctx context.Context) error {
	var newest string
	err := s.conn.QueryRow(ctx, `SELECT pg_current_xact_id()::text`).Scan(&newest)
	for ended := false; err == nil; backoff.Sleep(ctx, client.MinRetryPause) {
		err = s.conn.QueryRow(ctx, `SELECT pg_snapshot_xmin(pg_current_snapshot()) > $1::xid8`, newest).Scan(&ended)
		if ended {
			break
		}
	}
	return err
}
