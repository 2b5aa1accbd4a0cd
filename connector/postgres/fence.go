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
	"github.com/weirstream/weir/connector/postgres/internal/client"
	"github.com/weirstream/weir/internal/base/backoff"
)

var errFenced = errors.New("a newer attempt of the job has connected to PostgreSQL")

// The prefix of the token in a name proves that the server process works for the sink. For names without
// a prefix, see legacy_fence.go.
const (
	// directPrefix marks a connection without a pooler.
	directPrefix = "db-"
	// pooledPrefix marks a transaction that runs through a pooler. The name ends with the transaction.
	pooledPrefix = "tx-"
)

var plainID = regexp.MustCompile(`^[0-9A-Za-z_-]{0,24}$`)

// shortID returns at most 24 bytes that identify a lineage or an operator and need no escaping.
func shortID(id string) string {
	if plainID.MatchString(id) {
		return id
	}
	sum := sha256.Sum256([]byte(id))
	return "#" + hex.EncodeToString(sum[:])[:23]
}

// applicationName stays below the server's limit of 63 bytes if token has at most 13 bytes.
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

// backend is a server process that has the name of a sink.
type backend struct {
	PID  int32
	Name string
	// Began identifies the current transaction.
	Began string
}

func (b backend) hasPrefix(prefix string) bool {
	return strings.HasPrefix(b.Name[strings.LastIndexByte(b.Name, ':')+1:], prefix)
}

// otherBackends lists the other server processes in the database that have the names of Weir's sinks.
// The unproven processes may belong to other clients.
func otherBackends(ctx context.Context, conn *client.Connection) (proven, unproven []backend, _ error) {
	var b backend
	rows, _ := conn.Query(ctx, `SELECT pid, application_name, `+transactionStart+` FROM pg_stat_activity
		WHERE datname = current_database() AND pid <> pg_backend_pid() AND application_name LIKE 'weir:%'`)
	_, err := pgx.ForEachRow(rows, []any{&b.PID, &b.Name, &b.Began}, func() error {
		if b.hasPrefix(directPrefix) || b.hasPrefix(pooledPrefix) {
			proven = append(proven, b)
		} else {
			unproven = append(unproven, b)
		}
		return nil
	})
	return proven, unproven, err
}

const transactionStart = `coalesce(extract(epoch FROM xact_start)::text, '')`

// isStale reports whether b belongs to an earlier attempt.
func (s *session) isStale(b backend) bool { return compareAttempt(b.Name, s.owner) < 0 }

// terminate signals the backends and returns those that may still run. It skips those that the role may
// not end; a wait for their locks is reported like any other wait.
//
// A transaction in a pool gets two seconds to end by itself, because the server cannot check and signal
// atomically. If the transaction ended between the two, the signal would reach the pool's next client.
func (s *session) terminate(ctx context.Context, conn *client.Connection, backends []backend) (left []backend, _ error) {
	for _, b := range backends {
		pooled, signaled := b.hasPrefix(pooledPrefix), false
		// The name is checked again, because the process id may have been reused.
		err := conn.QueryRow(ctx, `SELECT CASE WHEN $3::bool AND xact_start > now() - interval '2 s' THEN false ELSE pg_terminate_backend(pid) END
			FROM pg_stat_activity WHERE pid = $1 AND application_name = $2 AND (NOT $3 OR `+transactionStart+` = $4)`, b.PID, b.Name, pooled, b.Began).Scan(&signaled)
		switch {
		case errors.Is(err, pgx.ErrNoRows) || client.SQLState(err) == client.InsufficientPrivilege:
			continue
		case err != nil:
			return nil, err
		case pooled && signaled:
			s.owner.Logger().Warn("ended a server process of the pool in which the job had left a transaction open; "+
				"if that transaction ended at the same instant, the pool's next client has lost its connection", "server_process", b.PID, "session", b.Name)
		}
		left = append(left, b)
	}
	return left, nil
}

// fence ends the connections of earlier attempts, and the lost connections of this session, and
// waits until they are gone. A paused process would otherwise hold its locks forever.
func (s *session) fence(ctx context.Context) error {
	backends, unproven, err := otherBackends(ctx, s.conn)
	if err != nil {
		return err
	}
	isNewer := func(b backend) bool { return compareAttempt(b.Name, s.owner) > 0 }
	if s.stopsIfFenced && s.connects > 0 && slices.ContainsFunc(slices.Concat(backends, unproven), isNewer) {
		return errFenced
	}
	stale := slices.DeleteFunc(backends, func(b backend) bool { return b.Name != s.name() && !s.isStale(b) })
	report := connector.NewRetry(ctx, "ending the PostgreSQL sessions of earlier attempts")
	defer report.Succeeded()
	pause := backoff.New(client.MinRetryPause/4, probeInterval/4)
	for first := true; ; first = false {
		if stale, err = s.terminate(ctx, s.conn, stale); err != nil || len(stale) == 0 {
			return err
		}
		if first {
			s.owner.Logger().Info("ending PostgreSQL sessions that earlier attempts or lost connections have left", "sessions", len(stale))
		} else {
			report.Failed(s.address, fmt.Errorf("server process %d has not ended yet", stale[0].PID))
		}
		if !pause.Wait(ctx) {
			return context.Cause(ctx)
		}
	}
}
