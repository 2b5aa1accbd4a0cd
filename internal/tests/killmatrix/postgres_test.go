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
	// url leads directly to the server. jobURL may lead through a pooler or a proxy.
	url, jobURL string
}

func newTableOutput(c *campaign) output {
	c.Helper()
	urlOf := func(file, database string) string {
		text, err := os.ReadFile(filepath.Join(*postgresDir, file))
		if err != nil {
			c.Fatalf("-sink %s needs -postgres DIR, and -pooled needs postgres.sh pool: %v", *sinkName, err)
		}
		return strings.Replace(strings.TrimSpace(string(text)), "/postgres?", "/"+url.PathEscape(database)+"?", 1)
	}
	o := tableOutput{campaign: c, url: urlOf("url", "postgres")}
	o.exec("CREATE DATABASE " + pgx.Identifier{c.names.numbered}.Sanitize())
	o.url = urlOf("url", c.names.numbered)
	o.jobURL = o.url
	if *pooled {
		o.jobURL = urlOf("pool-url", c.names.numbered)
		o.runNeighbors()
	}
	o.exec(`CREATE TABLE numbered (index bigint, key bigint, value bigint, at bigint, number bigint);
		CREATE TABLE totals (key bigint, start bigint, sum bigint)`)
	// The other modes get no keys, so that a duplicate reaches the checker.
	if *sinkName == postgresUpsert {
		o.exec("ALTER TABLE numbered ADD PRIMARY KEY (index); ALTER TABLE totals ADD PRIMARY KEY (key, start)")
	}
	if *sinkName == postgresMulti {
		c.flags = append(c.flags, "-retain", "2s") // Segments expire between the kills.
		o.exec(`CREATE TABLE keys (key bigint PRIMARY KEY); ALTER TABLE numbered ADD FOREIGN KEY (key) REFERENCES keys;
			CREATE TABLE latest (key bigint REFERENCES keys, number bigint, PRIMARY KEY (key, number))`)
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

func (o tableOutput) target() string { return o.jobURL }
func (tableOutput) observe()         {}

func (o tableOutput) read() (ns []numbered, ts []total) {
	o.Helper()
	if left := query(o, "SELECT gid FROM pg_prepared_xacts WHERE database = current_database()", pgx.RowTo[string]); len(left) > 0 {
		o.Errorf("prepared transactions are left: %v", left)
	}
	if *sinkName == postgresMulti {
		const differences = `SELECT key FROM latest l FULL JOIN (SELECT key, max(number) AS number FROM numbered GROUP BY key) n USING (key, number)
			WHERE l.key IS NULL OR n.key IS NULL`
		if keys := query(o, differences, pgx.RowTo[int64]); len(keys) > 0 {
			o.Errorf("the table latest is wrong for the keys %v", keys)
		}
	}
	for _, r := range query(o, "SELECT * FROM numbered", pgx.RowToStructByPos[numberedRow]) {
		ns = append(ns, numbered{reading{r.Index, r.Key, r.Value, r.At}, r.Number})
	}
	return ns, query(o, "SELECT * FROM totals", pgx.RowToStructByPos[total])
}

func postgresScript(t *testing.T, args ...string) {
	t.Helper()
	if out, err := exec.Command(filepath.Join("..", "..", "..", "scripts", "postgres", "postgres.sh"), args...).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", args[0], err, out)
	}
}

// The server stops without a checkpoint while the job runs. In half of the outages, the job is
// killed and restarted, too.
func TestServerCrashes(t *testing.T) {
	needSink(t, postgresWriteAhead, postgresMulti, postgresTwoPhase, postgresUpsert)
	eachSeed(t, func(t *testing.T, seed uint64) {
		c := newCampaign(t, seed, 30_000)
		p := c.start("")
		for i := range 6 {
			drain(p)
			if !p.awaitCompleted(t, 5+c.random.IntN(5)) {
				t.Fatalf("the job has ended\n%s", p.tail())
			}
			postgresScript(t, "crash", *postgresDir)
			all.serverCrashes.Add(1)
			if i%2 == 1 {
				c.want(p, p.kill(t), -1)
				all.kills.Add(1)
				p = c.start("")
			}
			postgresScript(t, "restart", *postgresDir)
		}
		c.want(p, p.kill(t), -1)
		c.conclude()
	})
}
