//go:build long

package tables

import (
	"context"
	"database/sql"
	"encoding/json"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector/postgres"
	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
)

const partitioned = `
CREATE TABLE original (at timestamptz, meter int, tags text[], grid int[], data bytea, doc jsonb, source json, labels jsonb,
	until timestamptz, day date, endless timestamptz, real float8, maybe float8, amount numeric, PRIMARY KEY (at, meter)) PARTITION BY RANGE (at);
CREATE TABLE original_rest PARTITION OF original DEFAULT;
ALTER TABLE original_rest REPLICA IDENTITY FULL;
CREATE TABLE copy (LIKE original INCLUDING ALL);
INSERT INTO original (at, meter, real) VALUES ('2026-03-01 10:00+00', 1, 0);
INSERT INTO original VALUES ('0044-03-15 12:00+00 BC', 1, '{}', '{}', '', 'null', '{"a":  "<"}', '{}',
	'4713-01-01 00:00+00 BC', '4713-01-01 BC', '-infinity', 'NaN', 'NaN', 'NaN')`

type everyColumn struct {
	Tags        []string
	Grid        [][]*int32
	Data        []byte
	Doc, Source json.RawMessage
	Labels      map[string]string
	Until       *time.Time
	Day         *date
	Endless     pgtype.Timestamptz
	Real        float64
	Maybe       sql.Null[float64]
	Amount      pgtype.Numeric
}

// wantCopies copies the table original to the table copy, and compares them after each change.
func wantCopies[K comparable, V any](t *testing.T, setup string, changes ...string) {
	s := newServer(t, setup)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	o := local.Options{Restart: checkpoint.None{}, Checkpoint: checkpoint.Options{Dir: t.TempDir(), Interval: 50 * time.Millisecond}}
	job, done := jobtest.Job(t, o, func(j *stream.Job) {
		rows := postgres.Table[K, V](postgres.Open(j, "db", postgres.URL(s.url)), "original")
		table.To(rows, "out", postgres.TableSink[K, V]("copy", postgres.URL(s.url)))
	}), make(chan error, 1)
	go func() {
		done <- job.Run(ctx)
		cancel()
	}()
	defer func() {
		cancel()
		t.Log("the job ended with: ", <-done)
		s.dropSlots()
	}()
	for _, change := range changes {
		s.exec(change)
		for want := s.content("original"); s.content("copy") != want; {
			if !backoff.Sleep(ctx, 10*time.Millisecond) {
				t.Fatalf("after %s\ngot  %s\nwant %s", change, s.content("copy"), want)
			}
		}
	}
}

func TestRealCopyEqualsItsOriginal(t *testing.T) {
	wantCopies[instantKey, everyColumn](t, partitioned,
		"SELECT",
		`INSERT INTO original VALUES ('9999-12-31 23:59:59-05', 1, '{a}', '{{1,NULL}}', '\x00', '[1.10]', '1', '{"a": "b"}',
			'294276-12-31 23:59:59.999999+00', '5874897-12-31', 'infinity', '-Infinity', 1, 1.10)`,
		"UPDATE original SET tags = CASE WHEN tags IS NULL THEN '{}'::text[] END",
		"UPDATE original SET real = '-0'",
		"DELETE FROM original WHERE at > now() + interval '1000 years'",
	)
}

func TestRealUniqueValuePassesToAnotherRow(t *testing.T) {
	const setup = `CREATE TABLE original (id bigint PRIMARY KEY, name text NOT NULL UNIQUE);
		CREATE TABLE copy (LIKE original INCLUDING ALL);
		INSERT INTO original SELECT i, 'name' || i FROM generate_series(1, 50) i`
	wantCopies[int64, struct{ Name string }](t, setup,
		"SELECT",
		"UPDATE original SET name = name || '-retired'; INSERT INTO original SELECT 100 + i, 'name' || i FROM generate_series(1, 50) i",
		"UPDATE original SET name = 'spare' || id WHERE id > 100; UPDATE original SET name = 'name' || (151 - id) WHERE id > 100",
	)
}
