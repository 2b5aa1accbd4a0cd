// Command views serves a large table of PostgreSQL. It measures a page of rows, the delay from a commit to a
// subscriber, and Sync after a commit. "bench/runtime/views/run.sh" starts a server for it.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"iter"
	"math/rand/v2"
	"os"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/weirstream/weir/bench/internal/process"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector/postgres"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
)

const samples, pageRows = 1000, 100

type order struct {
	Customer string
	Cents    int64
}

type benchmark struct {
	url, backend string
	rows         int64
	conn         *pgx.Conn
	view         *table.View[int64, order]
}

func main() {
	b := benchmark{view: table.NewView[int64, order]()}
	flag.StringVar(&b.url, "postgres", "", "URL of an empty database")
	flag.StringVar(&b.backend, "backend", "heap", "heap or lsm")
	flag.Int64Var(&b.rows, "rows", 1e6, "rows of the view")
	flag.Parse()
	if err := b.run(context.Background()); err != nil {
		fmt.Fprintln(os.Stderr, "views:", err)
		os.Exit(1)
	}
}

func (b *benchmark) run(ctx context.Context) error {
	if b.url == "" || b.rows <= pageRows {
		return errors.New("pass -postgres, and more than 100 -rows")
	}
	dir, err := os.MkdirTemp("", "views")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if b.conn, err = pgx.Connect(ctx, b.url); err != nil {
		return err
	}
	defer b.conn.Close(ctx)
	_, err = b.conn.Exec(ctx, fmt.Sprintf(`DROP TABLE IF EXISTS orders; CREATE TABLE orders WITH (autovacuum_enabled = off) AS
		SELECT i id, 'customer-' || i %% 100000 customer, i cents FROM generate_series(1, %d::bigint) i; ALTER TABLE orders ADD PRIMARY KEY (id); ANALYZE orders`, b.rows))
	if err != nil {
		return err
	}
	for _, start := range []string{"load", "restore"} {
		begin := time.Now()
		job, err := runner.Start(ctx, "views-"+b.backend, func(j *stream.Job) {
			j.Parallelism(2)
			j.StateBackend(stream.StateBackend(b.backend))
			j.Checkpoints(checkpoint.Options{Dir: dir, Interval: 5 * time.Second})
			table.Serve(postgres.Table[int64, order](postgres.Open(j, "db", postgres.URL(b.url)), "orders"), "view", b.view)
		})
		if err != nil {
			return err
		}
		if err = b.view.Sync(ctx); err == nil {
			fmt.Printf("%s: %s of %d rows: %v, rss=%dMB\n", b.backend, start, b.rows, time.Since(begin).Round(time.Millisecond), process.PeakMemory()>>20)
		}
		if err == nil && start == "restore" {
			err = b.measureAll(ctx)
		}
		if err := errors.Join(err, job.Stop(ctx)); err != nil {
			return err
		}
	}
	return nil
}

func (b *benchmark) measureAll(ctx context.Context) error {
	next, stop := iter.Pull2(b.view.Watch(ctx, table.Range[int64]{To: new(int64(2))}))
	defer stop()
	if _, err, _ := next(); err != nil {
		return err
	}
	commit := func() error {
		time.Sleep(3 * time.Millisecond)
		_, err := b.conn.Exec(ctx, "UPDATE orders SET cents = cents + 1 WHERE id = 1")
		return err
	}
	return errors.Join(
		b.measure("page of 100 rows", func() error { return nil }, func() error {
			rows, err := b.view.Scan(ctx, table.Range[int64]{After: new(rand.Int64N(b.rows - pageRows)), Limit: pageRows})
			if err == nil && len(rows) != pageRows {
				err = fmt.Errorf("a page has %d rows", len(rows))
			}
			return err
		}),
		b.measure("commit to subscriber", commit, func() error {
			_, err, _ := next()
			return err
		}),
		b.measure("Sync after a commit", commit, func() error { return b.view.Sync(ctx) }),
	)
}

// measure prints the time of step, which follows prepare.
func (b *benchmark) measure(what string, prepare, step func() error) error {
	took := make([]time.Duration, samples)
	for i := range took {
		if err := prepare(); err != nil {
			return err
		}
		begin := time.Now()
		if err := step(); err != nil {
			return err
		}
		took[i] = time.Since(begin).Round(time.Microsecond)
	}
	slices.Sort(took)
	fmt.Printf("%s: %s: p50=%v p99=%v max=%v\n", b.backend, what, took[samples/2], took[samples*99/100], took[samples-1])
	return nil
}
