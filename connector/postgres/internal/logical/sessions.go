package logical

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/postgres/internal/client"
	"github.com/weirstream/weir/internal/jobcontext"
)

// The application_name of a session tells the other users of a slot whose session it is. Every role can read
// it. docs/internals/format/postgres-source.md specifies it.

const plainName = "weir source"

// sessionName identifies an attempt of a source. It is zero for a run that does not use the job's slot.
type sessionName struct {
	// source is the same for all jobs that want one slot, and lineage for all attempts of one of them.
	source, lineage string
	attempt         int64
}

func shortHash(text string) string { return fmt.Sprintf("%.6x", sha256.Sum256([]byte(text))) }

func newSessionName(ctx context.Context, job connector.Config) sessionName {
	if job.CheckpointInterval == 0 || connector.IsDryRun(ctx) {
		return sessionName{}
	}
	values := jobcontext.From(ctx)
	return sessionName{shortHash(cmp.Or(values.Postgres.SlotName, job.Job) + "\x00" + job.Operator), shortHash(values.Lineage), job.Attempt}
}

func (n sessionName) String() string {
	if n.source == "" {
		return plainName
	}
	return fmt.Sprintf("%s %s %s %d", plainName, n.source, n.lineage, n.attempt)
}

// session is a server process of a source.
type session struct {
	process uint32
	text    string
	name    sessionName
	// beats is true if the session shows that its job holds the slot.
	beats bool
}

// parseSession leaves the name zero if no source has written the text.
func parseSession(process uint32, text string) session {
	s := session{process: process, text: text}
	var n sessionName
	var beat int64
	if fields, _ := fmt.Sscanf(text, plainName+" %s %s %d %d", &n.source, &n.lineage, &n.attempt, &beat); fields >= 3 {
		s.name, s.beats = n, fields == 4
	}
	return s
}

// succeeds reports whether other is an earlier attempt of the job, which the ledger has fenced.
func (n sessionName) succeeds(ctx context.Context, other sessionName) bool {
	if n.source == "" || other.source != n.source {
		return false
	}
	for lineage, last := range jobcontext.From(ctx).FormerLineages {
		if other.lineage == shortHash(lineage) && other.attempt <= last {
			return true
		}
	}
	return other.lineage == n.lineage && other.attempt < n.attempt
}

// beat shows that the job holds the slot and is alive. Each call changes the session's name.
func (c *Conn) beat(ctx context.Context) error {
	c.beats++
	_, err := c.Exec(ctx, `SELECT set_config('application_name', $1, false)`, fmt.Sprint(c.name, " ", c.beats))
	return err
}

// sessions lists the other sessions of all jobs that want the slot of c.
func (c *Conn) sessions(ctx context.Context) (all []session, _ error) {
	var process uint32
	var text string
	rows, _ := c.Query(ctx, `SELECT pid, application_name FROM pg_stat_activity
		WHERE datname = current_database() AND pid <> pg_backend_pid() AND starts_with(application_name, $1)`, strings.Join([]string{plainName, c.name.source, ""}, " "))
	_, err := pgx.ForEachRow(rows, []any{&process, &text}, func() error {
		all = append(all, parseSession(process, text))
		return nil
	})
	return all, err
}

// end ends a session and waits for that at most for a time. It leaves a session that the role may not end.
func (c *Conn) end(ctx context.Context, s session, wait time.Duration) (ended bool, _ error) {
	// The name is checked again, because the process id may have been reused.
	err := c.QueryRow(ctx, `SELECT coalesce(bool_and(pg_terminate_backend(pid, $3)), true) FROM pg_stat_activity WHERE pid = $1 AND application_name = $2`,
		s.process, s.text, wait.Milliseconds()).Scan(&ended)
	if client.SQLState(err) == client.InsufficientPrivilege {
		return false, nil
	}
	return ended, err
}

// endEarlierAttempts signals the sessions of the job's earlier attempts, and returns the other sessions. A
// machine that fails closes no connections, so its sessions would keep the slot and their locks.
func (c *Conn) endEarlierAttempts(ctx context.Context) (others []session, _ error) {
	all, err := c.sessions(ctx)
	for _, s := range all {
		if !c.name.succeeds(ctx, s.name) {
			others = append(others, s)
		} else if err == nil {
			_, err = c.end(ctx, s, 0)
		}
	}
	return others, err
}

// freeSlot ends the process that uses a slot, if it serves an earlier attempt or the reader's lost connection.
func (r *Reader) freeSlot(ctx context.Context, slot string, process uint32) error {
	all, err := r.conn.sessions(ctx)
	for _, s := range all {
		if s.process != process {
			continue
		}
		own := r.conn.name
		isLostConnection := s.name == own && process == r.sender
		if own.succeeds(ctx, s.name) || isLostConnection {
			if ended, err := r.conn.end(ctx, s, time.Second); ended || err != nil {
				return err
			}
		}
	}
	return cmp.Or(err, errSlotInUse(slot, process))
}
