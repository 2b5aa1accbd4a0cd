//go:build long && cgo && !race

package age

import (
	"bytes"
	"context"
	"crypto/rand"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"
	natsjs "github.com/nats-io/nats.go/jetstream"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/jetstream"
	"github.com/weirstream/weir/connector/postgres"
	"github.com/weirstream/weir/connector/twophase"
	"github.com/weirstream/weir/connector/writeahead"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/natstest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
)

func TestRealPostgresCostDoesNotFollowAge(t *testing.T) {
	if os.Getenv("WEIR_POSTGRES") == "" {
		t.Skip("WEIR_POSTGRES is not set: no real server")
	}
	compareOnRealClock(t, []feature{
		{"sink", unkeyed, postgresSink},
		{"two-phase sink", unkeyed, postgresTwoPhaseSink},
		{"upsert sink", unkeyed, postgresUpsertSink},
		{"source", keyed, postgresSource},
	})
}

func TestRealJetStreamCostDoesNotFollowAge(t *testing.T) {
	if os.Getenv("WEIR_NATS") == "" {
		t.Skip("WEIR_NATS is not set: no real server")
	}
	compareOnRealClock(t, []feature{{"sink", unkeyed, jetStreamSink}, {"source", unkeyed, jetStreamSource}})
}

// compareOnRealClock is for features whose live data does not depend on the time that a step takes.
func compareOnRealClock(t *testing.T, features []feature) {
	forVariants(t, features, func(t *testing.T, v variant) {
		r := v.newRig(t)
		r.realClock = true
		v.compareAges(r)
	})
}

// database is a new database with the table "records".
type database struct {
	t    *testing.T
	url  string
	conn *pgx.Conn
}

func newDatabase(t *testing.T) *database {
	server, err := os.ReadFile(filepath.Join(os.Getenv("WEIR_POSTGRES"), "url"))
	expect.NoError(t, err)
	admin := connect(t, strings.TrimSpace(string(server)))
	name := "age_" + strings.ToLower(rand.Text())
	admin.exec("CREATE DATABASE " + name)
	t.Cleanup(func() { admin.exec("DROP DATABASE " + name + " WITH (FORCE)") }) // This also drops its inactive slots.
	db := connect(t, strings.Replace(admin.url, "/postgres?", "/"+name+"?", 1))
	db.exec("CREATE TABLE records (key text PRIMARY KEY, n bigint, deleted boolean)")
	return db
}

func connect(t *testing.T, url string) *database {
	conn, err := pgx.Connect(t.Context(), url)
	expect.NoError(t, err)
	t.Cleanup(func() { expect.NoError(t, conn.Close(context.WithoutCancel(t.Context()))) })
	return &database{t, url, conn}
}

func (db *database) exec(sql string, args ...any) {
	db.t.Helper()
	_, err := db.conn.Exec(context.WithoutCancel(db.t.Context()), sql, args...)
	expect.NoError(db.t, err)
}

// awaitRows makes each step wait until its rows are published.
func (db *database) awaitRows(r *rig) {
	r.afterCheckpoint = func() {
		r.await("the rows", func() bool {
			var rows int64
			expect.NoError(r.t, db.conn.QueryRow(r.t.Context(), "SELECT count(*) FROM records").Scan(&rows))
			return rows == r.sent
		})
	}
}

func postgresSink(r *rig) {
	db := newDatabase(r.t)
	db.awaitRows(r)
	setSink(r, func() connector.Sink[record, writeahead.Committable] {
		return postgres.Sink[record]("records", postgres.URL(db.url))
	})
}

func postgresTwoPhaseSink(r *rig) {
	db := newDatabase(r.t)
	db.awaitRows(r)
	setSink(r, func() connector.Sink[record, twophase.Committable[postgres.Transaction]] {
		return postgres.TwoPhaseSink[record]("records", postgres.URL(db.url))
	})
}

func postgresUpsertSink(r *rig) {
	db := newDatabase(r.t)
	db.awaitRows(r)
	setSink(r, func() connector.Sink[record, connector.NoCommit] {
		return postgres.UpsertSink[record]("records", postgres.URL(db.url))
	})
}

// postgresSource follows a table that has the rows of one lifetime.
func postgresSource(r *rig) {
	db := newDatabase(r.t)
	var arrived atomic.Int64
	r.send = func(first, end int64) {
		db.exec(`WITH gone AS (DELETE FROM records WHERE n < $3)
			INSERT INTO records SELECT md5(n::text) || md5('a' || n) || md5('b' || n), n, false
			FROM generate_series($1::bigint, $2::bigint - 1) n`, first, end, end-lifeSteps**perStep)
	}
	r.hasArrived = func() bool { return arrived.Load() == r.sent }
	r.build = func(j *stream.Job) {
		all := postgres.Table[string, record](postgres.Open(j, "in", postgres.URL(db.url)), "records")
		discard(changes(table.Filter(all, func(_ string, row record) bool {
			arrived.Store(max(arrived.Load(), row.N+1))
			return true
		})))
	}
}

// newStream starts a server with the stream "records", which keeps the messages of one lifetime.
func newStream(r *rig) (url string, client natstest.Client, s natsjs.Stream) {
	url = natstest.Start(r.t).URL()
	client = natstest.Connect(r.t, url)
	return url, client, client.Create(natsjs.StreamConfig{
		Name: "records", Subjects: []string{"records.>"}, AllowAtomicPublish: true, MaxMsgs: 2 * lifeSteps * *perStep,
	})
}

func jetStreamSink(r *rig) {
	url, _, s := newStream(r)
	r.build = func(j *stream.Job) {
		sink := jetstream.Sink("records", "records.all", codec.JSON[record](), jetstream.URL(url))
		stream.To(r.generated(j), "out", sink)
	}
	r.afterCheckpoint = func() {
		last := []byte(r.generator.record(r.sent - 1).Key)
		r.await("the messages", func() bool {
			message, err := s.GetLastMsgForSubject(r.t.Context(), "records.all")
			return err == nil && bytes.Contains(message.Data, last)
		})
	}
}

func jetStreamSource(r *rig) {
	url, client, _ := newStream(r)
	r.send = func(first, end int64) { client.Put("records.all", slices.Repeat([]string{"{}"}, int(end-first))...) }
	r.build = func(j *stream.Job) {
		discard(stream.From(j, "in", jetstream.Source("records", codec.JSON[record](), jetstream.URL(url))))
	}
}
