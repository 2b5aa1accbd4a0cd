//go:build unix && (long || killpoints)

package killmatrix

import (
	"context"
	"flag"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
)

var postgresDir = flag.String("postgres", "", "directory of a server that scripts/postgres/postgres.sh has started")

// numberedRow and totalRow are the rows of the tables numbered and totals.
type (
	numberedRow struct{ Index, Key, Value, At, Number int64 }
	totalRow    struct{ Key, Start, Sum int64 }
)

// tableOutput is a PostgreSQL database with two tables.
type tableOutput struct {
	*campaign
	url string
}

func newTableOutput(c *campaign) output {
	c.Helper()
	text, err := os.ReadFile(filepath.Join(*postgresDir, "url"))
	if err != nil {
		c.Fatalf("-sink %s needs -postgres DIR: %v", *sinkName, err)
	}
	o := tableOutput{c, strings.TrimSpace(string(text))}
	o.exec("CREATE DATABASE " + pgx.Identifier{c.names.numbered}.Sanitize())
	address, err := url.Parse(o.url)
	if err != nil {
		c.Fatal(err)
	}
	address.Path = c.names.numbered
	o.url = address.String()
	o.exec(`CREATE TABLE numbered (index bigint, key bigint, value bigint, at bigint, number bigint);
		CREATE TABLE totals (key bigint, start bigint, sum bigint)`)
	// The other modes get no keys, so that a duplicate reaches the checker.
	if *sinkName == postgresUpsert {
		o.exec("ALTER TABLE numbered ADD PRIMARY KEY (index); ALTER TABLE totals ADD PRIMARY KEY (key, start)")
	}
	return o
}

// with passes a new connection to fn, because the server may have been restarted.
func (o tableOutput) with(fn func(context.Context, *pgx.Conn) error) {
	o.Helper()
	conn, err := pgx.Connect(o.Context(), o.url)
	if err != nil {
		o.Fatal(err)
	}
	defer conn.Close(o.Context())
	if err := fn(o.Context(), conn); err != nil {
		o.Fatal(err)
	}
}

func (o tableOutput) exec(sql string) {
	o.Helper()
	o.with(func(ctx context.Context, conn *pgx.Conn) error {
		_, err := conn.Exec(ctx, sql)
		return err
	})
}

func query[T any](o tableOutput, sql string, scan pgx.RowToFunc[T]) (all []T) {
	o.Helper()
	o.with(func(ctx context.Context, conn *pgx.Conn) error {
		rows, err := conn.Query(ctx, sql)
		if err == nil {
			all, err = pgx.CollectRows(rows, scan)
		}
		return err
	})
	return all
}

func (o tableOutput) target() string { return o.url }
func (tableOutput) observe()         {}

func (o tableOutput) read() (ns []numbered, ts []total) {
	o.Helper()
	if left := query(o, "SELECT gid FROM pg_prepared_xacts WHERE database = current_database()", pgx.RowTo[string]); len(left) > 0 {
		o.Errorf("prepared transactions are left: %v", left)
	}
	for _, r := range query(o, "SELECT * FROM numbered", pgx.RowToStructByPos[numberedRow]) {
		ns = append(ns, numbered{reading{r.Index, r.Key, r.Value, r.At}, r.Number})
	}
	return ns, query(o, "SELECT * FROM totals", pgx.RowToStructByPos[total])
}

// The server stops without a checkpoint while the job runs. In half of the outages, the job is
// killed and restarted, too.
func TestServerCrashes(t *testing.T) {
	needSink(t, postgresWriteAhead, postgresTwoPhase, postgresUpsert)
	server := func(t *testing.T, command string) {
		t.Helper()
		script := filepath.Join("..", "..", "..", "scripts", "postgres", "postgres.sh")
		if out, err := exec.Command(script, command, *postgresDir).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", command, err, out)
		}
	}
	eachSeed(t, func(t *testing.T, seed uint64) {
		c := newCampaign(t, seed, 30_000)
		p := c.start("")
		for i := range 6 {
			drain(p)
			if !p.awaitCompleted(t, 5+c.random.IntN(5)) {
				t.Fatalf("the job has ended\n%s", p.tail())
			}
			server(t, "crash")
			all.serverCrashes.Add(1)
			if i%2 == 1 {
				c.want(p, p.kill(t), -1)
				all.kills.Add(1)
				p = c.start("")
			}
			server(t, "restart")
		}
		c.want(p, p.kill(t), -1)
		c.conclude()
	})
}
