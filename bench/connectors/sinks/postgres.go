package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/weirstream/weir/connector/postgres"
)

// withTable passes write a new table without indexes, and counts its rows afterwards.
func withTable(ctx context.Context, s settings, write func(conn *pgx.Conn, table string) (time.Duration, error)) (took time.Duration, err error) {
	if s.postgres == "" {
		return 0, errors.New("pass the URL of a database with -postgres")
	}
	conn, err := pgx.Connect(ctx, s.postgres)
	if err != nil {
		return 0, err
	}
	defer conn.Close(ctx)
	table := fmt.Sprintf("weir_bench_%d", time.Now().UnixNano())
	// Neither a vacuum nor the writes of the previous run must compete with this run.
	if _, err := conn.Exec(ctx, "CREATE TABLE "+table+" (id bigint, customer text, amount float8, at timestamptz, note text) WITH (autovacuum_enabled = off); CHECKPOINT"); err != nil {
		return 0, err
	}
	defer func() {
		_, dropErr := conn.Exec(ctx, "DROP TABLE "+table)
		err = errors.Join(err, dropErr)
	}()
	if took, err = write(conn, table); err != nil {
		return 0, err
	}
	var rows int64
	if err := conn.QueryRow(ctx, "SELECT count(*) FROM "+table).Scan(&rows); err != nil {
		return 0, err
	}
	return took, checkCount(rows, s)
}

// bareCopy sends all rows in one binary COPY.
func bareCopy(ctx context.Context, s settings, _ string) (time.Duration, error) {
	return withTable(ctx, s, func(conn *pgx.Conn, table string) (time.Duration, error) {
		order, row := orders(s), make([]any, 5)
		begin := time.Now()
		_, err := conn.CopyFrom(ctx, pgx.Identifier{table}, []string{"id", "customer", "amount", "at", "note"},
			pgx.CopyFromSlice(int(s.records), func(i int) ([]any, error) {
				o := order(int64(i))
				row[0], row[1], row[2], row[3], row[4] = o.ID, o.Customer, o.Amount, o.At, o.Note
				return row, nil
			}))
		return time.Since(begin), err
	})
}

func postgresSink(ctx context.Context, s settings, dir string) (time.Duration, error) {
	return withTable(ctx, s, func(_ *pgx.Conn, table string) (time.Duration, error) {
		return runJob(ctx, s, dir, postgres.Sink[Order](table, postgres.URL(s.postgres)))
	})
}
