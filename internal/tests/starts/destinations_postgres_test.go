//go:build long

package starts

import (
	"context"
	"crypto/rand"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/weirstream/weir/connector/postgres"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
)

type nameRow struct{ Name string }

func toRow(name string) nameRow { return nameRow{name} }

// useSchema gives the job a new schema with the tables one and two, and returns the option that connects to it.
func useSchema(f *destinationJob, columns string) postgres.Option {
	dir := os.Getenv("WEIR_POSTGRES")
	if dir == "" {
		f.Skip("WEIR_POSTGRES is not set: no real server")
	}
	server, err := os.ReadFile(filepath.Join(dir, "url"))
	f.must(err)
	schema := "test_" + strings.ToLower(rand.Text()[:12])
	url := strings.TrimSpace(string(server)) + "&search_path=" + schema
	ctx := context.WithoutCancel(f.Context())
	conn, err := pgx.Connect(ctx, url)
	f.must(err)
	f.exec = func(sql string) {
		_, err := conn.Exec(ctx, sql)
		f.must(err)
	}
	f.exec("CREATE SCHEMA " + schema + "; CREATE TABLE one (" + columns + "); CREATE TABLE two (" + columns + ")")
	f.Cleanup(func() {
		f.exec("DROP SCHEMA " + schema + " CASCADE")
		f.must(conn.Close(ctx))
	})
	f.out = "one"
	f.read = func() []string {
		found, _ := conn.Query(ctx, "SELECT name FROM "+f.out)
		names, err := pgx.CollectRows(found, pgx.RowTo[string])
		f.must(err)
		return names
	}
	return postgres.URL(url)
}

func TestRealPostgres(t *testing.T) {
	t.Parallel()
	cases := maps.Clone(streamCases)
	cases["another table"] = func(f *destinationJob) {
		f.put(f.in, "a")
		f.run(f.TempDir(), has("a"))
		f.out = "two"
		f.exec("INSERT INTO two VALUES ('foreign')")
		f.run(f.TempDir(), has("a", "foreign"))
	}
	cases["emptied table"] = func(f *destinationJob) {
		f.put(f.in, "a")
		f.run(f.TempDir(), has("a"))
		f.exec("DELETE FROM one")
		f.run(f.TempDir(), has("a"))
	}
	cases["no target rows, as up to 0e1bc81a"] = func(f *destinationJob) {
		dir := f.TempDir()
		f.put(f.in, "a")
		f.run(dir, has("a"))
		f.exec("DELETE FROM weir_markers WHERE key LIKE 'weir:target:%'")
		f.refusal(f.TempDir(), unknownOutput)
		f.put(f.in, "b")
		f.run(dir, has("a", "b"))
	}
	for name, write := range map[string]func(rows stream.Stream[nameRow], table string, url postgres.Option){
		"write-ahead": func(rows stream.Stream[nameRow], table string, url postgres.Option) {
			stream.To(rows, "out", postgres.Sink[nameRow](table, url))
		},
		"two-phase": func(rows stream.Stream[nameRow], table string, url postgres.Option) {
			stream.To(rows, "out", postgres.TwoPhaseSink[nameRow](table, url))
		},
		"multi": func(rows stream.Stream[nameRow], table string, url postgres.Option) {
			target := postgres.InsertInto(table, func(r nameRow, emit func(nameRow)) { emit(r) })
			stream.To(rows, "out", postgres.MultiSink([]postgres.Target[nameRow]{target}, url))
		},
	} {
		t.Run(name, func(t *testing.T) {
			runDestinationCases(t, cases, inProcessBroker, func(f *destinationJob) {
				url := useSchema(f, "name text")
				f.build = func(j *stream.Job) { write(stream.Map(f.source(j), toRow), f.out, url) }
			})
		})
	}
}

func TestRealPostgresTable(t *testing.T) {
	t.Parallel()
	cases := tableCases(tableRows{
		empty:  func(f *destinationJob) { f.exec("TRUNCATE one") },
		insert: func(f *destinationJob, key string) { f.exec("INSERT INTO one VALUES ('" + key + "', '" + key + "')") },
		deleteOwn: func(f *destinationJob, key, refusal string) {
			f.exec("DELETE FROM one WHERE key = '" + key + "'")
			f.exec(regexp.MustCompile(`UPDATE .*\)`).FindString(refusal))
		},
	})
	runDestinationCases(t, cases, inProcessBroker, func(f *destinationJob) {
		url := useSchema(f, "key text PRIMARY KEY, name text")
		f.in = f.newTopic("compact")
		f.build = func(j *stream.Job) {
			rows := table.Map(f.table(j), func(_, name string) nameRow { return nameRow{name} })
			table.To(rows, "out", postgres.TableSink[string, nameRow](f.out, url))
		}
	})
}
