package postgres

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/backoff"
)

var errFenced = errors.New("the connection to PostgreSQL has ended, and a newer attempt of the job is connected")

var plainID = regexp.MustCompile(`^[0-9A-Za-z_-]{0,24}$`)

// shortID returns at most 24 bytes that identify a lineage or an operator and need no escaping.
func shortID(id string) string {
	if plainID.MatchString(id) {
		return id
	}
	sum := sha256.Sum256([]byte(id))
	return "#" + hex.EncodeToString(sum[:])[:23]
}

// applicationName stays below the server's limit of 63 bytes if token has 8 bytes.
func applicationName(lineage string, attempt int64, token string) string {
	return fmt.Sprintf("weir:%s:%d:%s", shortID(lineage), attempt, token)
}

// compareAttempt compares the attempt in an application name with the owner's attempt. It returns
// -1 for an earlier attempt of the job, 1 for a newer attempt, and 0 for every other name.
func compareAttempt(name string, o owner) int {
	parts := strings.Split(name, ":")
	if len(parts) != 4 || parts[0] != "weir" || parts[1] == "" {
		return 0
	}
	attempt, err := strconv.ParseInt(parts[2], 10, 64)
	switch sameLineage := parts[1] == shortID(o.Lineage()); {
	case err != nil:
		return 0
	case sameLineage && attempt < o.Attempt():
		return -1
	case sameLineage && attempt > o.Attempt():
		return 1
	}
	if c, ok := o.(connector.CommitterContext); ok && slices.ContainsFunc(c.FormerLineages(), func(f connector.FormerLineage) bool {
		return parts[1] == shortID(f.Lineage) && attempt <= f.LastAttempt
	}) {
		return -1
	}
	return 0
}

// backend is a server process.
type backend struct {
	PID  int32
	Name string
}

// otherBackends lists the other server processes of Weir's sinks in the database.
func otherBackends(ctx context.Context, conn *pgx.Conn) ([]backend, error) {
	rows, _ := conn.Query(ctx, `SELECT pid, application_name FROM pg_stat_activity
		WHERE datname = current_database() AND pid <> pg_backend_pid() AND application_name LIKE 'weir:%'`)
	return pgx.CollectRows(rows, pgx.RowToStructByPos[backend])
}

// terminate signals the backends and returns how many of them it has signaled. It skips those that
// the role may not end; a wait for their locks is reported like any other wait.
func terminate(ctx context.Context, conn *pgx.Conn, backends []backend) (signaled int, err error) {
	for _, b := range backends {
		// The name is checked again, because the process id may have been reused.
		tag, err := conn.Exec(ctx, `SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE pid = $1 AND application_name = $2`, b.PID, b.Name)
		if err != nil && sqlState(err) != insufficientPrivilege {
			return 0, err
		}
		signaled += int(tag.RowsAffected())
	}
	return signaled, nil
}

// fence ends the connections of earlier attempts, and the lost connections of this session, and
// waits until they are gone. A paused process would otherwise hold its locks forever.
func (s *session) fence(ctx context.Context) error {
	report := connector.NewRetry(ctx, "ending the PostgreSQL sessions of earlier attempts")
	defer report.Succeeded()
	pause := backoff.New(minRetryPause/4, maxRetryPause)
	for first := true; ; first = false {
		backends, err := otherBackends(ctx, s.conn)
		if err != nil {
			return err
		}
		if s.stopsIfFenced && s.connects > 0 && slices.ContainsFunc(backends, func(b backend) bool { return compareAttempt(b.Name, s.owner) > 0 }) {
			return errFenced
		}
		stale := slices.DeleteFunc(backends, func(b backend) bool { return b.Name != s.name && compareAttempt(b.Name, s.owner) >= 0 })
		signaled, err := terminate(ctx, s.conn, stale)
		if err != nil || signaled == 0 {
			return err
		}
		if first {
			s.owner.Logger().Info("ending PostgreSQL sessions that earlier attempts or lost connections have left", "sessions", signaled)
		} else {
			report.Failed(s.address, fmt.Errorf("server process %d has not ended yet", stale[0].PID))
		}
		if !pause.Wait(ctx) {
			return context.Cause(ctx)
		}
	}
}
