//go:build long

package postgres

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/postgres/internal/logical"
	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/jobcontext"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/stream"
	tables "github.com/weirstream/weir/table"
)

// victimVariable makes the test binary run the job. It has the fields of victim, separated by spaces.
const victimVariable = "WEIR_TEST_SOURCE_VICTIM"

// The check constraint ends the job if the sums of a checkpoint differ.
const bankCopies = `CREATE TABLE accounts (aid int PRIMARY KEY, abalance bigint); CREATE TABLE branches (bid int PRIMARY KEY, bbalance bigint);
	CREATE TABLE sums (id int PRIMARY KEY, accounts bigint, branches bigint, CHECK (accounts = branches))`

type (
	account struct{ Abalance int64 }
	branch  struct{ Bbalance int64 }
	sums    struct{ Accounts, Branches int64 }
)

// victim is a process that kills itself at a moment.
type victim struct {
	url, dir, slot, moment string
	parallelism, snapshot  int
	// rows counts the records of the source, and checkpoints the checkpoints since armed was set.
	rows, checkpoints atomic.Int64
	armed             atomic.Bool
}

func (v *victim) die() {
	fmt.Fprintln(os.Stderr, "killed at", v.moment, "after", v.rows.Load(), "rows")
	self, _ := os.FindProcess(os.Getpid()) // The process exists.
	_ = self.Kill()
	select {}
}

// Write receives the job's log.
func (v *victim) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte("the snapshot is read")) {
		switch v.moment {
		case "before-hand-over":
			v.die()
		case "after-hand-over":
			v.armed.Store(true)
		}
	}
	return os.Stderr.Write(line)
}

func (v *victim) observe(e local.Event) {
	limit := map[string]int64{"snapshot": 2, "after-hand-over": 1, "log": 15}[v.moment]
	if e.Kind == local.CheckpointCompleted && v.armed.Load() && v.checkpoints.Add(1) == limit {
		v.die()
	}
}

func (v *victim) build(j *stream.Job) {
	db := Open(j, "db")
	db.source.RangeBytes, db.source.SlotPatience = 1<<20, 0
	accounts, branches := Table[int, account](db, "pgbench_accounts"), Table[int, branch](db, "pgbench_branches")
	// The filter runs in the source's stage, so the snapshot cannot outrun the checkpoints before the kill.
	stream.To(stream.Filter(db.records, func(logical.Record) bool {
		switch n := v.rows.Add(1); {
		case v.moment == "snapshot" && n > 10_000:
			v.armed.Store(true)
			backoff.Sleep(context.Background(), time.Millisecond)
		case v.moment == "log":
			v.armed.Store(true)
		case v.moment == "transaction" && n == 301:
			v.die()
		}
		return false
	}), "observed", connector.Discard[logical.Record]())
	tables.To(accounts, "accounts", TableSink[int, account]("accounts"))
	tables.To(branches, "branches", TableSink[int, branch]("branches"))
	tables.To(tables.Join(
		tables.GroupBy(accounts, "account-sum", func(account) int { return 0 }, agg.Sum(func(a account) int64 { return a.Abalance })),
		tables.GroupBy(branches, "branch-sum", func(branch) int { return 0 }, agg.Sum(func(b branch) int64 { return b.Bbalance })),
		"both", func(a, b int64) sums { return sums{a, b} }), "sums", TableSink[int, sums]("sums"))
}

func runVictim(t *testing.T, fields string) {
	var v victim
	_, err := fmt.Sscan(fields, &v.url, &v.dir, &v.slot, &v.moment, &v.parallelism, &v.snapshot)
	expect.NoError(t, err)
	expect.NoError(t, jobtest.Job(t, local.Options{
		Parallelism: v.parallelism, Restart: checkpoint.None{}, Checkpoint: checkpoint.Options{Dir: v.dir, Interval: 100 * time.Millisecond},
		Logger: slog.New(slog.NewTextHandler(&v, nil)), OnEvent: v.observe,
	}, v.build).Run(jobcontext.With(t.Context(), func(c *jobcontext.Values) {
		c.Postgres = jobcontext.Postgres{URL: func() string { return v.url }, SlotName: v.slot, Snapshot: v.snapshot}
	})))
}

func (db *testDB) pgbench(args ...string) *exec.Cmd {
	url, _, _ := strings.Cut(db.url, "&search_path")
	cmd := exec.CommandContext(db.t.Context(), filepath.Join(os.Getenv("POSTGRES_BIN"), "pgbench"), append(args, url)...)
	cmd.Env = append(os.Environ(), "PGOPTIONS=-c search_path="+db.schema)
	return cmd
}

func TestRealSlowSourceKills(t *testing.T) {
	if fields := os.Getenv(victimVariable); fields != "" {
		runVictim(t, fields)
		return
	}
	t.Parallel()
	db, dir := newDB(t, bankCopies), t.TempDir()
	db.dropSlotsAtEnd()
	expect.NoError(t, db.pgbench("-i", "-s", "2").Run())
	load := db.pgbench("-n", "-c", "4", "-R", "400", "-T", "600")
	expect.NoError(t, load.Start())
	job := func(settings string) *exec.Cmd {
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$", "-test.timeout=2m")
		cmd.Env = append(os.Environ(), victimVariable+"="+strings.Join([]string{db.url, dir, db.schema, settings}, " "))
		return cmd
	}
	// Each run has a moment, a parallelism and the number of its snapshot.
	for _, settings := range []string{
		"snapshot 2 1", "snapshot 3 1", "before-hand-over 4 1", "transaction 2 1", "log 1 1", "log 3 1", "transaction 2 1",
		"snapshot 1 2", "after-hand-over 3 2", "transaction 4 2", "log 2 2", "log 3 2",
	} {
		output, err := job(settings).CombinedOutput()
		if !bytes.Contains(output, []byte("killed at")) {
			t.Fatalf("%s: %v\n%s", settings, err, output)
		}
		t.Log(settings, db.texts("SELECT sums::text FROM sums"))
	}
	last := job("never 2 2")
	expect.NoError(t, last.Start())
	defer func() { t.Log(last.Process.Kill(), last.Wait()) }()
	seen := map[string]bool{}
	await(t, "twenty published sums", func() bool {
		seen[fmt.Sprint(db.texts("SELECT sums::text FROM sums"))] = true
		return len(seen) > 20
	})
	t.Log(load.Process.Kill(), load.Wait(), db.texts("SELECT count(*) || ' transactions' FROM pgbench_history"))
	await(t, "equal tables", func() bool {
		return len(db.texts(`SELECT '' FROM pgbench_accounts a FULL JOIN accounts b USING (aid) WHERE a.abalance IS DISTINCT FROM b.abalance
			UNION SELECT '' FROM pgbench_branches a FULL JOIN branches b USING (bid) WHERE a.bbalance IS DISTINCT FROM b.bbalance
			UNION SELECT '' FROM sums WHERE accounts <> (SELECT sum(delta) FROM pgbench_history)`)) == 0
	})
}
