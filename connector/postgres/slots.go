package postgres

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/weirstream/weir/connector/postgres/internal/logical"
)

// Slot describes the replication slot of a source.
type Slot struct {
	// Name begins with weir_, the job's name and the source's id. The publication has the same name.
	Name string `json:"name"`
	// State is "active" while a job reads the log, "inactive" while the job is stopped or reads its snapshot,
	// "lost" if the server has invalidated the slot, and "absent" if there is only a publication.
	State string `json:"state"`
	// RetainedBytes is the size of the write-ahead log that the server keeps for the slot.
	RetainedBytes int64 `json:"retained_bytes"`

	_ struct{}
}

// Slots lists the slots that sources have created in a database, by name. The options are [URL] and [Password].
func Slots(ctx context.Context, opts ...Option) (slots []Slot, err error) {
	err = newSource(opts).WithConnection(ctx, func(conn *logical.Conn) (err error) {
		rows, _ := conn.Query(ctx, `SELECT coalesce(slot_name, pubname)::text,
			CASE WHEN slot_name IS NULL THEN 'absent' WHEN active THEN 'active' WHEN wal_status = 'lost' THEN 'lost' ELSE 'inactive' END,
			coalesce(pg_current_wal_lsn() - restart_lsn, 0)::bigint
			FROM (SELECT * FROM pg_replication_slots WHERE database = current_database()) s FULL JOIN pg_publication ON pubname = slot_name
			WHERE coalesce(slot_name, pubname) ~ $1 ORDER BY 1`, logical.SlotPattern.String())
		slots, err = pgx.CollectRows(rows, pgx.RowToStructByPos[Slot])
		return err
	})
	return slots, err
}

// DropSlot drops a slot that [Slots] lists, and its publication. The job can then continue only with a new
// snapshot. It is an error if neither exists, or if a job is reading the log.
func DropSlot(ctx context.Context, name string, opts ...Option) error {
	return newSource(opts).WithConnection(ctx, func(conn *logical.Conn) error {
		var exists, published, active bool
		err := conn.QueryRow(ctx, `SELECT coalesce(bool_or(slot_name = $1), false), coalesce(bool_or(active), false), EXISTS (SELECT FROM pg_publication WHERE pubname = $1)
			FROM pg_replication_slots WHERE database = current_database() AND starts_with(slot_name, $1)`, name).Scan(&exists, &active, &published)
		found := exists || published
		switch {
		case err != nil:
			return err
		case !logical.SlotPattern.MatchString(name) || !found:
			return fmt.Errorf("the database has no replication slot of Weir with the name %q; list the slots to find the name", name)
		case active:
			return fmt.Errorf("a job is using replication slot %s; stop the job first", name)
		case exists:
			if _, err := conn.Exec(ctx, `SELECT pg_drop_replication_slot($1)`, name); err != nil {
				return fmt.Errorf("drop replication slot %s: %w", name, err)
			}
		}
		if _, err := conn.Exec(ctx, "DROP PUBLICATION IF EXISTS "+name); err != nil {
			return fmt.Errorf("the slot is dropped, but its publication remains (%w); as its owner, run: DROP PUBLICATION %s", err, name)
		}
		return nil
	})
}
