//go:build long

package postgres

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/connector/twophase"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/stream"
)

func TestRealTableAndStructChangeWhileRowsWait(t *testing.T) {
	t.Parallel()
	db, j := newDB(t, itemsTable), newJob(t)
	logged := mustStart(j, Sink[item]("items", URL(db.url))).mustPrepare(items(1, 2)...)
	type renamed struct {
		ID    float32
		Title string
	}
	sink := Sink[renamed]("items", URL(db.url))
	db.exec("ALTER TABLE items RENAME name TO title; ALTER TABLE items ALTER id TYPE real")
	_, err := start(j, sink, logged...)
	wantFatal(t, err, "the table has changed", `no column "name"`)
	db.exec("ALTER TABLE items ADD name text")
	expect.NoError(t, mustStart(j, sink, logged...).write(renamed{2.5, "new"}))
	db.expect("SELECT concat_ws(' ', id, name, title) FROM items ORDER BY id", "1 item 1", "2 item 2", "2.5 new")
}

func TestRealMarkerGoesBackwards(t *testing.T) {
	t.Parallel()
	db, j := newDB(t, itemsTable), newJob(t)
	sink := Sink[item]("items", URL(db.url), MarkerTable("progress"))
	a := mustStart(j, sink)
	expect.NoError(t, a.write(items(1)...))
	expect.NoError(t, a.write(items(2)...))
	db.exec("DELETE FROM items WHERE id = 2; UPDATE progress SET marker = 1000001")
	wantFatal(t, a.write(items(3)...), "gone backwards")
	_, err := start(j, sink)
	wantFatal(t, err, "gone backwards")
	db.expect(itemIDs, "1")
}

func TestRealCommitsAreSynchronous(t *testing.T) {
	eachMode(t, func(t *testing.T, m mode) {
		db := newDB(t, "CREATE TABLE items (id int PRIMARY KEY, name text, setting text DEFAULT current_setting('synchronous_commit'))")
		expect.NoError(t, mustStartIn[item](m, newJob(t), "items", URL(db.url+"&synchronous_commit=off")).write(items(1)...))
		db.expect("SELECT setting FROM items", "on")
	})
}

func TestRealTimeoutsAreOff(t *testing.T) {
	eachMode(t, func(t *testing.T, m mode) {
		db := newDB(t, `CREATE TABLE items (id int PRIMARY KEY, name text,
			settings text DEFAULT current_setting('statement_timeout') || ' ' || current_setting('idle_in_transaction_session_timeout'))`)
		expect.NoError(t, mustStartIn[item](m, newJob(t), "items", URL(db.url+"&statement_timeout=1h&idle_in_transaction_session_timeout=1h")).write(items(1)...))
		db.expect("SELECT settings FROM items", "0 0")
	})
}

func TestRealOnlySessionsOfEarlierAttemptsAreEnded(t *testing.T) {
	eachMode(t, func(t *testing.T, m mode) {
		db, j := newDB(t, itemsTable), newJob(t)
		hold := func(lineage string, attempt int64, id int) (alive func() bool) {
			conn := db.connect()
			t.Cleanup(func() { closeConn(conn) })
			_, err := conn.Exec(t.Context(), fmt.Sprintf("SET application_name = '%s'; BEGIN; INSERT INTO items VALUES (%d)", applicationName(lineage, attempt, directPrefix+"token"), id))
			expect.NoError(t, err)
			return func() bool { return conn.Ping(t.Context()) == nil }
		}
		j.base.AttemptNumber = 4
		earlier := hold(j.base.LineageID, 4, 1)
		newer := hold(j.base.LineageID, 6, -1)
		otherJob := hold("other", 1, -2)
		a := mustStartIn[item](m, j, "items", URL(db.url))
		if earlier() {
			t.Error("the session of the earlier attempt has survived the start")
		}
		late := hold(j.base.LineageID, 3, 2)
		expect.NoError(t, a.write(items(1, 2)...))
		if late() || !newer() || !otherJob() {
			t.Errorf("alive: late session of an earlier attempt %v, newer attempt %v, other job %v", late(), newer(), otherJob())
		}
		db.expect(itemIDs, "1", "2")
	})
}

func TestRealFencedUpsertDoesNotOverwrite(t *testing.T) {
	t.Parallel()
	db, j := newDB(t, itemsTable), newJob(t)
	sink := UpsertSink[item]("items", URL(db.url))
	paused := mustStart(j, sink)
	expect.NoError(t, mustStart(j, sink).write(item{1, "new"}))
	if err := paused.write(item{1, "old"}); !errors.Is(err, errFenced) {
		t.Errorf("got %v", err)
	}
	db.expect("SELECT name FROM items", "new")
}

func TestRealLockWaitIsReported(t *testing.T) {
	eachMode(t, func(t *testing.T, m mode) {
		db, j := newDB(t, itemsTable), newJob(t)
		a := mustStartIn[item](m, j, "items", URL(db.url))
		db.exec("SET application_name = 'migration'; BEGIN; LOCK items")
		wait := inBackground(func() error { return a.write(items(1)...) })
		j.awaitProblem("application 'migration'")
		db.exec("COMMIT")
		expect.NoError(t, wait())
		db.expect(itemIDs, "1")
	})
}

// TestRealJobSurvivesServerCrash runs a job with all three sinks, and crashes the server under it.
func TestRealJobSurvivesServerCrash(t *testing.T) {
	t.Parallel()
	server := newPrivateServer(t)
	db := newDBOn(t, server.dir, "CREATE TABLE logged (id int, name text); CREATE TABLE prepared (LIKE logged); "+itemsTable)
	const records = 2000
	crashed := make(chan struct{})
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	job := jobtest.Job(t, local.Options{
		Parallelism: 2, Checkpoint: checkpoint.Options{Interval: 50 * time.Millisecond, Dir: t.TempDir()},
		Restart: checkpoint.FixedDelay{Attempts: 10, Delay: time.Millisecond},
	}, func(j *stream.Job) {
		in := stream.From(j, "in", datagen.Source(records, func(i int64) item {
			if i == records-1 {
				select { // The job must not end before the crash.
				case <-crashed:
				case <-ctx.Done():
				}
			}
			return items(int(i))[0]
		}, datagen.Rate(500)))
		stream.To(in, "logged", Sink[item]("logged", URL(db.url)))
		stream.To(in, "prepared", TwoPhaseSink[item]("prepared", URL(db.url)))
		stream.To(in, "upserted", UpsertSink[item]("items", URL(db.url)))
	})
	wait := inBackground(func() error { return job.Run(ctx) })
	await(t, "the first rows", func() bool { return len(db.texts("SELECT name FROM items LIMIT 1")) > 0 })
	server.run("crash")
	close(crashed)
	server.restart(db)
	expect.NoError(t, wait())
	for _, table := range []string{"logged", "prepared", "items"} {
		db.expect("SELECT concat_ws(' ', count(*), count(DISTINCT id)) FROM "+table, "2000 2000")
	}
	db.expect("SELECT gid FROM pg_prepared_xacts")
}

func TestRealServerOutageAndSettings(t *testing.T) {
	t.Parallel()
	server := newPrivateServer(t)
	db, j := newDBOn(t, server.dir, itemsTable), newJob(t)
	logged, upserted := mustStart(j, Sink[item]("items", URL(db.url))), mustStart(newJob(t), UpsertSink[item]("items", URL(db.url)))
	sink := TwoPhaseSink[item]("items", URL(db.url))
	prepared := mustStart(newJob(t), sink)
	pending := prepared.mustPrepare(items(3)...)
	db.exec("ALTER SYSTEM SET max_prepared_transactions = 2")
	server.run("crash")
	waits := []func() error{
		inBackground(func() error { return logged.write(items(1)...) }),
		inBackground(func() error { return upserted.write(items(2)...) }),
		inBackground(func() error { return prepared.commit(pending) }),
	}
	j.awaitProblem("connection refused")
	server.restart(db)
	for _, wait := range waits {
		expect.NoError(t, wait())
	}
	db.expect(itemIDs, "1", "2", "3")

	_, err := sink.NewWriter(newJob(t).context(0, 2))
	wantFatal(t, err, "max_prepared_transactions is 2", "at least 4")
	pending = append(prepared.mustPrepare(items(4)...), prepared.mustPrepare(items(5)...)...)
	if _, err := prepared.prepare(items(6)...); err == nil || !strings.Contains(err.Error(), "raise max_prepared_transactions") {
		t.Errorf("with all slots in use: %v", err)
	}
	expect.NoError(t, prepared.commit(pending))
	db.exec("ALTER SYSTEM SET max_prepared_transactions = 0")
	server.restart(db)
	_, err = start(newJob(t), sink)
	wantFatal(t, err, "max_prepared_transactions is 0")
}

func TestRealPreparedTransactionOutcomes(t *testing.T) {
	t.Parallel()
	db, j := newDB(t, itemsTable), newJob(t)
	sink := TwoPhaseSink[item]("items", URL(db.url))
	a := mustStart(j, sink)
	first := a.mustPrepare(items(1)...)
	second := a.mustPrepare(items(2)...)
	lost := a.mustPrepare(items(3)...)
	a.mustPrepare(items(4)...) // Its checkpoint does not complete.
	expect.NoError(t, a.commit(first))
	db.exec("ROLLBACK PREPARED '" + lost[0].String() + "'")

	role := db.schema
	db.exec("CREATE ROLE " + role + " LOGIN PASSWORD 'other'")
	defer db.exec("DROP ROLE " + role)
	_, err := start(j, TwoPhaseSink[item]("items", URL(strings.Replace(db.url, "weir:weir-secret", role+":other", 1))), second...)
	wantFatal(t, err, "connect with the role")
	for _, restored := range []int{0, 1} {
		_, err = start(j, TwoPhaseSink[item]("items", URL(db.url+"&dbname=template1")), append(first, second...)[restored])
		wantFatal(t, err, `"postgres"`)
	}

	a = mustStart(j, sink, append(first, second...)...)
	db.expect(itemIDs, "1", "2")
	if left := db.prepared(); len(left) > 0 {
		t.Errorf("recovery has left %q", left)
	}
	expect := func(what string, want error, c Transaction) {
		t.Helper()
		committables := []twophase.Committable[Transaction]{{Txn: c}}
		inspector := a.committer.(connector.Inspector[twophase.Committable[Transaction]])
		if inspected, committed := inspector.Inspect(t.Context(), committables), a.commit(committables); !errors.Is(inspected, want) || !errors.Is(committed, want) {
			t.Errorf("%s: Inspect returns %v and Commit %v, want %v", what, inspected, committed, want)
		}
	}
	expect("committed", nil, first[0].Txn)
	expect("rolled back", connector.ErrTransactionLost, lost[0].Txn)
	changed := first[0].Txn
	changed.xid = 3
	expect("committed long ago", nil, changed)
	changed = lost[0].Txn
	changed.xid = first[0].Txn.xid
	expect("xid reused after a failover", connector.ErrTransactionUnknown, changed)
	changed.xid += 1 << 30
	expect("xid in the future", connector.ErrTransactionLost, changed)
}

func TestRealTwoPhaseDetectsLostCommit(t *testing.T) {
	t.Parallel()
	db := newDB(t, itemsTable)
	a := mustStart(newJob(t), TwoPhaseSink[item]("items", URL(db.url)))
	for id := range 3 {
		expect.NoError(t, a.write(items(id)...))
	}
	db.expect("SELECT marker::text FROM weir_markers", "3")
	db.exec("DELETE FROM weir_markers; SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name LIKE 'weir:" + shortID(a.ctx.Lineage()) + ":%'")
	await(t, "the end of the sessions", func() bool {
		return len(db.texts("SELECT '' FROM pg_stat_activity WHERE application_name LIKE 'weir:"+shortID(a.ctx.Lineage())+":%'")) == 0
	})
	wantFatal(t, a.write(items(3)...), "gone backwards")
}

func TestRealPrepareOfFailedTransactionFails(t *testing.T) {
	t.Parallel()
	db := newDB(t, itemsTable)
	a := mustStart(newJob(t), TwoPhaseSink[item]("items", URL(db.url)))
	expect.NoError(t, a.send(items(1)...))
	p := a.writer.(twoPhaseWriter[item]).participant
	if _, err := p.session.exec(t.Context(), "SELECT 1/0"); err == nil {
		t.Fatal("the statement has not failed")
	}
	if err := p.open.end(t.Context(), "PREPARE TRANSACTION 'failed'", "PREPARE TRANSACTION"); err == nil || !strings.Contains(err.Error(), "ROLLBACK") {
		t.Errorf("got %v", err)
	}
}

func TestRealTwoPhaseConflictsDoNotDeadlock(t *testing.T) {
	t.Parallel()
	db, j := newDB(t, itemsTable), newJob(t)
	sink := TwoPhaseSink[item]("items", URL(db.url), DeadLetterTable("dead"))
	a := mustStart(j, sink)
	other, err := sink.NewWriter(j.context(1, 2))
	expect.NoError(t, err)
	defer other.Close()

	// The first subtask has prepared the same keys for the checkpoint that the other one has yet to reach.
	pending := a.mustPrepare(items(1, 2)...)
	expect.NoError(t, other.Write(items(3, 1, 4, 2), make([]int64, 4)))
	more, err := other.PreCommit(j.checkpoint)
	expect.NoError(t, err)

	// The next transaction waits for a key until the checkpoint is committed.
	wait := inBackground(func() error { return a.send(items(4, 5)...) })
	j.awaitProblem("prepared transaction")
	expect.NoError(t, a.commit(append(pending, more...)))
	expect.NoError(t, wait())
	expect.NoError(t, a.write())
	db.expect(itemIDs, "1", "2", "3", "4", "5")
	db.expect("SELECT key || ' ' || substring(reason FROM 'same checkpoint|duplicate key') FROM dead ORDER BY key", "1 same checkpoint", "2 same checkpoint", "4 duplicate key")
}
