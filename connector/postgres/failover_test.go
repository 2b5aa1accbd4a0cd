//go:build long

package postgres

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/connector/postgres/internal/client"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/internal/testutil/tcpproxy"
	"github.com/weirstream/weir/stream"
)

// The tests of this file wait for real timeouts, so only the full tier runs them.

func (db *testDB) address() string {
	return client.JoinAddress(db.conn.Config().Host, db.conn.Config().Port)
}

func TestRealSlowSilentFailover(t *testing.T) {
	t.Parallel()
	for _, fault := range []string{"same address", "next host", "server keeps the sessions", "pooler"} {
		t.Run(fault, func(t *testing.T) {
			eachMode(t, func(t *testing.T, m mode) { testSilentFailover(t, m, fault) })
		})
	}
}

func testSilentFailover(t *testing.T, m mode, fault string) {
	db := newDB(t, itemsTable)
	if fault == "pooler" {
		db = newPooledDB(t)
	}
	config, err := client.ParseConnectionString(db.url)
	expect.NoError(t, err)
	server := client.JoinAddress(config.Host, config.Port)
	proxy := tcpproxy.New(t, server)
	url := URL(strings.Replace(db.url, server, proxy.Address+","+server, 1))
	var generated atomic.Int64
	job := jobtest.Job(t, local.Options{
		Parallelism: 2, Checkpoint: checkpoint.Options{Interval: 500 * time.Millisecond, Dir: t.TempDir()},
		Restart: checkpoint.FixedDelay{Attempts: 3, Delay: time.Second},
	}, func(j *stream.Job) {
		in := stream.From(j, "in", datagen.Source(200, func(i int64) item { generated.Add(1); return items(int(i))[0] }, datagen.Rate(20)))
		switch m {
		case writeAheadMode:
			stream.To(in, "out", Sink[item]("items", url))
		case upsertMode:
			stream.To(in, "out", UpsertSink[item]("items", url))
		default:
			stream.To(in, "out", TwoPhaseSink[item]("items", url))
		}
	})
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	wait := inBackground(func() error { return job.Run(ctx) })
	await(t, "the first rows", func() bool { return len(db.texts(itemIDs)) > 0 })
	switch fault {
	case "next host":
		proxy.FailOver("")
	case "server keeps the sessions":
		proxy.Silence()
	default:
		proxy.FailOver(server)
	}
	failed, before := time.Now(), min(int(generated.Load()), 199)
	await(t, "rows after the failover", func() bool { return len(db.texts(itemIDs)) > before })
	took := time.Since(failed)
	t.Logf("the sink writes again after %v", took)
	if took > 30*time.Second {
		t.Error("the limit is 30s")
	}
	expect.NoError(t, wait())
	db.expect("SELECT count(*)::text FROM items", "200")
}

func TestRealSlowSilentServerIsReported(t *testing.T) {
	t.Parallel()
	db, j := newDB(t, itemsTable), newJob(t)
	proxy := tcpproxy.New(t, db.address())
	proxy.Delay(50 * time.Millisecond)
	a := mustStart(j, UpsertSink[item]("items", URL(strings.Replace(db.url, db.address(), proxy.Address, 1))))
	proxy.FailOver("")
	wait := inBackground(func() error { return a.write(items(1)...) })
	j.awaitProblem("a statement has not ended")
	proxy.FailOver(db.address())
	expect.NoError(t, wait())
	db.expect(itemIDs, "1")
}

func TestRealSlowStatementIsNotInterrupted(t *testing.T) {
	eachMode(t, func(t *testing.T, m mode) {
		db := newDB(t, withTrigger(itemsTable+"; CREATE SEQUENCE tries", "BEFORE", "PERFORM nextval('tries'), pg_sleep(20)"))
		expect.NoError(t, mustStartIn[item](m, newJob(t), "items", URL(db.url)).write(items(1)...))
		db.expect("SELECT last_value::text FROM tries", "1")
	})
}
