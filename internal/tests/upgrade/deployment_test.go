//go:build long

package upgrade

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
)

// deployment is a job with a database, an input directory and a checkpoint directory of its own.
type deployment struct {
	t        *testing.T
	scenario scenario
	db       *pgx.Conn
	input    string
	args     []string
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func deploy(t *testing.T, s scenario, c setup) *deployment {
	name := "upgrade_" + strings.ToLower(rand.Text())
	address := createDatabase(t, name)
	d := &deployment{t: t, scenario: s, db: connect(t, address), input: t.TempDir()}
	schema, err := os.ReadFile("testdata/schema.sql")
	check(t, err)
	d.exec(string(schema))
	d.args = []string{
		"run", "--case", s.job, "--input", d.input, "--parallelism", fmt.Sprint(c.parallelism),
		"--checkpoint-dir", t.TempDir(), "--checkpoint-interval", "500ms",
		"-D", "state.backend.type=" + c.backend, "-D", "restart-strategy.type=none", "--http", "off",
		"-D", "state.backend.lsm.dir=" + t.TempDir(), "-D", "state.backend.lsm.memory=1kb", // Only state above the budget is stored as LSM files.
		"-D", "postgres.url=" + address, "-D", "postgres.slot-name=" + name,
	}
	return d
}

func connect(t *testing.T, address string) *pgx.Conn {
	conn, err := pgx.Connect(t.Context(), address)
	check(t, err)
	t.Cleanup(func() { _ = conn.Close(context.WithoutCancel(t.Context())) })
	return conn
}

// createDatabase returns the URL of a new database, which is dropped with its slots when the test ends.
func createDatabase(t *testing.T, name string) string {
	text, err := os.ReadFile(filepath.Join(os.Getenv("WEIR_POSTGRES"), "url"))
	check(t, err)
	address, err := url.Parse(strings.TrimSpace(string(text)))
	check(t, err)
	admin := connect(t, address.String())
	_, err = admin.Exec(t.Context(), "CREATE DATABASE "+name)
	check(t, err)
	t.Cleanup(func() {
		if _, err := admin.Exec(context.WithoutCancel(t.Context()), "DROP DATABASE "+name+" WITH (FORCE)"); err != nil {
			t.Log(err)
		}
	})
	address.Path = "/" + name
	return address.String()
}

func (d *deployment) exec(statements string) {
	d.t.Helper()
	_, err := d.db.Exec(d.t.Context(), statements)
	check(d.t, err)
}

func (d *deployment) start(binary string, args ...string) *process {
	return startProcess(d.t, binary, d.args, args)
}

// await polls until a query returns true. It fails the test if the process ends first.
func (d *deployment) await(p *process, query string) {
	d.t.Helper()
	ticks := time.Tick(50 * time.Millisecond)
	for met := false; !met; {
		select {
		case <-p.done:
			d.t.Fatalf("%s has ended (%v) before this was true: %s", p.name, p.err, query)
		case <-ticks:
			check(d.t, d.db.QueryRow(d.t.Context(), query).Scan(&met))
		}
	}
}

// output returns the rows of each destination as text.
func (d *deployment) output() map[string][]string {
	tables := map[string][]string{}
	for name := range d.scenario.rows {
		rows, err := d.db.Query(d.t.Context(), "SELECT r::text FROM "+name+" r ORDER BY 1")
		check(d.t, err)
		tables[name], err = pgx.CollectRows(rows, pgx.RowTo[string])
		check(d.t, err)
	}
	return tables
}
