//go:build long

package postgres

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/jobcontext"
	"github.com/weirstream/weir/internal/testutil/expect"
)

func TestRealParametersOfLibpq(t *testing.T) {
	t.Parallel()
	db := newDB(t, itemsTable)
	url := db.url + "&connect_timeout=20&keepalives=1&keepalives_idle=30&gssencmode=disable&hostaddr=127.0.0.1&ssl_min_protocol_version=TLSv1.2&fallback_application_name=a"
	j := newJob(t)
	wantWarnings := j.recordWarnings()
	expect.NoError(t, mustStart(j, Sink[item]("items", URL(url+"&tcp_user_timeout=5000&load_balance_hosts=random"))).write(items(1)...))
	wantWarnings("tcp_user_timeout", "load_balance_hosts")
	db.expect(itemIDs, "1")
}

func TestRealRotatedPassword(t *testing.T) {
	t.Parallel()
	for _, source := range []string{"passfile", "url-file", "function", "fixed"} {
		t.Run(source, func(t *testing.T) {
			t.Parallel()
			db := newDB(t, itemsTable)
			j := newJob(t)
			file := filepath.Join(t.TempDir(), "secret")
			role := db.schema
			db.exec("CREATE ROLE " + role + " LOGIN SUPERUSER PASSWORD 'first'")
			t.Cleanup(func() { db.exec("DROP OWNED BY " + role + "; DROP ROLE " + role) })
			url := strings.Replace(db.url, "weir:weir-secret", role, 1)
			var prefix string
			var opts []Option
			switch source {
			case "passfile":
				prefix, opts = "*:*:*:*:", []Option{URL(url + "&passfile=" + file)}
			case "url-file":
				prefix, j.base.Ctx = url+"&password=", jobcontext.With(j.base.Ctx, func(v *jobcontext.Values) { v.Postgres = jobcontext.Postgres{URLFile: file} })
				_, err := start(j, Sink[item]("items"))
				wantFatal(t, err, "postgres.url-file", file)
			case "function":
				opts = []Option{URL(url), Password(func(context.Context) (string, error) {
					data, err := os.ReadFile(file)
					return strings.TrimSpace(string(data)), err
				})}
			default:
				opts = []Option{URL(url + "&password=first")}
			}
			expect.NoError(t, os.WriteFile(file, []byte(prefix+"first\n"), 0o600))
			a := mustStart(j, Sink[item]("items", opts...))
			db.exec("ALTER ROLE " + role + " PASSWORD 'second'")
			await(t, "the end of the sessions", func() bool {
				return len(db.texts("SELECT pg_terminate_backend(pid)::text FROM pg_stat_activity WHERE usename = '"+role+"'")) == 0
			})
			wait := inBackground(func() error { return a.write(items(1)...) })
			if source == "fixed" {
				wantFatal(t, wait(), "password authentication failed")
				return
			}
			j.awaitProblem("password authentication failed")
			expect.NoError(t, os.WriteFile(file, []byte(prefix+"second\n"), 0o600))
			expect.NoError(t, wait())
			db.expect(itemIDs, "1")
		})
	}
}
