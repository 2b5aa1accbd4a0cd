package writeahead_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/writeahead"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

// Sink inserts lines exactly once. It needs the tables lines (line text) and
// markers (name text PRIMARY KEY, marker bigint NOT NULL).
func Sink(db *sql.DB) *writeahead.Sink[string] {
	open := func(ctx context.Context, _ connector.CommitterContext) (writeahead.Publisher[string], error) {
		return publisher{db}, db.PingContext(ctx)
	}
	return writeahead.New(codec.String(), open)
}

type publisher struct{ db *sql.DB }

func (p publisher) Marker(ctx context.Context, key writeahead.Key) (m writeahead.Marker, err error) {
	err = p.db.QueryRowContext(ctx, "SELECT marker FROM markers WHERE name = $1", key.String()).Scan(&m)
	if errors.Is(err, sql.ErrNoRows) {
		return 0, nil
	}
	return m, err
}

func (p publisher) Publish(ctx context.Context, b *writeahead.Batch[string]) error {
	tx, err := p.db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback()

	// Compare and set the marker. If two processes publish the same batch, only one succeeds.
	name := b.Key.String()
	if _, err := tx.ExecContext(ctx, "INSERT INTO markers VALUES ($1, 0) ON CONFLICT DO NOTHING", name); err != nil {
		return err
	}
	result, err := tx.ExecContext(ctx, "UPDATE markers SET marker = $1 WHERE name = $2 AND marker = $3",
		int64(b.Marker), name, int64(b.Previous))
	if err != nil {
		return err
	}
	if n, err := result.RowsAffected(); err != nil || n != 1 {
		return errors.Join(errors.New("the marker has changed"), err)
	}

	err = b.Records(ctx, func(line string, _ int64) error {
		_, err := tx.ExecContext(ctx, "INSERT INTO lines VALUES ($1)", line)
		return err
	})
	if err != nil {
		return err
	}
	return tx.Commit()
}

func (p publisher) Close() error { return nil }

// This job needs a PostgreSQL server, and a driver that is registered as "pgx".
func ExampleNew() {
	db, err := sql.Open("pgx", os.Getenv("DATABASE_URL"))
	if err != nil {
		fmt.Println(err)
		return
	}
	runner.Main("lines", func(job *stream.Job) {
		stream.To(stream.FromSlice(job, "in", []string{"a", "b"}), "lines", Sink(db))
	})
}
