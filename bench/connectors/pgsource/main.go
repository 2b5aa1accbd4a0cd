// Command pgsource compares the PostgreSQL source with COPY and pg_recvlogical, and measures the delay
// from a commit to a live read. The job stores a table and takes a checkpoint every five seconds.
// "bench/connectors/pgsource/run.sh" starts a server for it.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/weirstream/weir/bench/internal/process"
	"github.com/weirstream/weir/connector/postgres"
	"github.com/weirstream/weir/runner"
)

type benchmark struct {
	url, dir                      string
	rows, changes, perTransaction int64
	serveAll                      bool
	parallelism, pairs            int
	conn                          *pgx.Conn
}

func main() {
	var b benchmark
	flag.StringVar(&b.url, "postgres", "", "URL of an empty database")
	flag.Int64Var(&b.rows, "rows", 3e6, "rows of the snapshot")
	flag.Int64Var(&b.changes, "changes", 1e6, "updates in the log, at most -rows")
	flag.Int64Var(&b.perTransaction, "transaction", 10, "updates per transaction")
	flag.IntVar(&b.parallelism, "parallelism", 2, "parallelism of the job")
	flag.IntVar(&b.pairs, "pairs", 3, "runs of COPY and of the snapshot")
	flag.BoolVar(&b.serveAll, "serve-all", false, "serve every row, which stores the table a second time")
	profile := flag.String("cpuprofile", "", "file for a CPU profile")
	flag.Parse()
	if err := b.run(context.Background(), *profile); err != nil {
		fmt.Fprintln(os.Stderr, "pgsource:", err)
		os.Exit(1)
	}
}

func (b *benchmark) run(ctx context.Context, profile string) (err error) {
	if b.url == "" || b.pairs < 1 || b.perTransaction < 1 || b.changes < 1 || b.changes > b.rows {
		return errors.New("pass -postgres, positive -pairs and -transaction, and -changes from 1 to -rows")
	}
	stopProfile, err := process.Profile(profile)
	if err != nil {
		return err
	}
	defer stopProfile()
	if b.dir, err = os.MkdirTemp("", "pgsource"); err != nil {
		return err
	}
	defer os.RemoveAll(b.dir)
	if b.conn, err = pgx.Connect(ctx, b.url); err != nil {
		return err
	}
	defer b.conn.Close(ctx)
	if err := b.fill(ctx); err != nil {
		return err
	}
	for range b.pairs {
		if err := b.snapshot(ctx); err != nil {
			return err
		}
	}
	return b.log(ctx)
}

func (b *benchmark) exec(ctx context.Context, statements ...string) error {
	for _, sql := range statements {
		if _, err := b.conn.Exec(ctx, sql); err != nil {
			return fmt.Errorf("%s: %w", sql, err)
		}
	}
	return nil
}

func (b *benchmark) fill(ctx context.Context) error {
	return b.exec(ctx, fmt.Sprintf(`CREATE TABLE orders WITH (autovacuum_enabled = off) AS SELECT i id, 'customer-' || i %% 100000 customer, i %% 9973 cents,
		now() + i * interval '1 ms' AS at, md5(i::text) note FROM generate_series(1, %d::bigint) i`, b.rows),
		"ALTER TABLE orders ADD PRIMARY KEY (id), REPLICA IDENTITY FULL", "VACUUM ANALYZE orders", "CHECKPOINT")
}

// snapshot measures from the start of a new job until the source has emitted all rows, and until the first live
// read, which also waits for a checkpoint of all rows.
func (b *benchmark) snapshot(ctx context.Context) error {
	if err := os.RemoveAll(b.dir); err != nil {
		return err
	}
	process.ResetPeakMemory()
	begin := time.Now()
	if _, err := b.conn.PgConn().CopyTo(ctx, io.Discard, "COPY orders TO STDOUT"); err != nil {
		return err
	}
	report := compare("COPY", b.rows, time.Since(begin))
	j, err := b.start(ctx, runner.WithFresh()) // The job replaces the previous slot at once.
	if err != nil {
		return err
	}
	if err := j.poll(5*time.Millisecond, func() bool { return j.Status().RecordsIn >= b.rows }); err != nil {
		return err
	}
	report("snapshot")
	if err = j.await(ctx, b.rows, b.rows%9973, time.Millisecond); err == nil {
		report("snapshot and hand-over")
	}
	return errors.Join(err, j.Stop(ctx))
}

// log measures how fast the restored job reads a backlog, from its first live read on.
func (b *benchmark) log(ctx context.Context) error {
	slots, err := postgres.Slots(ctx, postgres.URL(b.url))
	if len(slots) != 1 {
		return errors.Join(err, fmt.Errorf("the database has %d slots of Weir instead of one", len(slots)))
	}
	slot := slots[0].Name
	err = b.exec(ctx, "SET synchronous_commit = off", fmt.Sprintf(`DO $$ BEGIN FOR i IN 1..%d BY %d LOOP
		UPDATE orders SET cents = -1 WHERE id BETWEEN i AND least(i + %[2]d - 1, %[1]d); COMMIT; END LOOP; END $$`, b.changes, b.perTransaction),
		"RESET synchronous_commit", "CHECKPOINT")
	if err != nil {
		return err
	}
	var end string
	if err := b.conn.QueryRow(ctx, "SELECT pg_current_wal_lsn()::text FROM pg_copy_logical_replication_slot($1, 'baseline')", slot).Scan(&end); err != nil {
		return err
	}
	begin := time.Now()
	output, err := exec.CommandContext(ctx, "pg_recvlogical", "-d", b.url, "-S", "baseline", "--start", "--no-loop", "-E", end, "-F", "0", "-f", os.DevNull,
		"-o", "proto_version=1", "-o", "publication_names="+slot).CombinedOutput()
	if err != nil {
		return fmt.Errorf("pg_recvlogical: %w: %s", err, output)
	}
	baseline := time.Since(begin)
	j, err := b.start(ctx)
	if err != nil {
		return err
	}
	err = j.await(ctx, 1, -1, time.Millisecond)
	report := compare("pg_recvlogical", b.changes, baseline)
	if err = errors.Join(err, j.await(ctx, b.changes, -1, time.Millisecond)); err == nil {
		report("log")
		err = b.delay(ctx, j)
	}
	return errors.Join(err, j.Stop(ctx), b.exec(ctx, "SELECT pg_drop_replication_slot('baseline')", "DROP TABLE orders"), postgres.DropSlot(ctx, slot, postgres.URL(b.url)))
}

// delay measures from the answer to a commit until a live read returns its value.
func (b *benchmark) delay(ctx context.Context, j *job) error {
	delays := make([]time.Duration, 1000)
	for i := range delays {
		time.Sleep(3 * time.Millisecond)
		if _, err := b.conn.Exec(ctx, "UPDATE orders SET cents = $1 WHERE id = 1", i); err != nil {
			return err
		}
		begin := time.Now()
		if err := j.await(ctx, 1, int64(i), 50*time.Microsecond); err != nil {
			return err
		}
		delays[i] = time.Since(begin).Round(10 * time.Microsecond)
	}
	slices.Sort(delays)
	fmt.Printf("commit to live read: p50=%v p99=%v max=%v\n", delays[499], delays[989], delays[999])
	return nil
}

// compare starts a measurement, which the result prints.
func compare(baseline string, rows int64, baselineTime time.Duration) func(phase string) {
	begin, before := time.Now(), process.CPUTime()
	return func(phase string) {
		took, n := time.Since(begin).Seconds(), float64(rows)
		fmt.Printf("%s: %s=%.0f/s weir=%.0f/s ratio=%.2f cpu=%.2fus rss=%dMB\n",
			phase, baseline, n/baselineTime.Seconds(), n/took, baselineTime.Seconds()/took, (process.CPUTime()-before).Seconds()*1e6/n, process.PeakMemory()>>20)
	}
}
