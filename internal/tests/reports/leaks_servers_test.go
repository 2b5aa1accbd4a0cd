//go:build long

package reports

import (
	"context"
	"crypto/rand"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	natsjs "github.com/nats-io/nats.go/jetstream"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/jetstream"
	"github.com/weirstream/weir/connector/postgres"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/natstest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
)

// newStream starts a server with the stream S, which has the values.
func newStream(t *testing.T, values ...string) jetstream.ClientOption {
	url := natstest.Start(t).URL()
	client := natstest.Connect(t, url)
	client.Create(natsjs.StreamConfig{Name: "S", Subjects: []string{"s.>"}, AllowAtomicPublish: true})
	client.Put("s.in", values...)
	return jetstream.URL(url)
}

func TestRealJetStream(t *testing.T) {
	t.Parallel()
	bad := badJSON["time"]
	read := func(opts ...jetstream.SourceOption) func(*testing.T) func(*stream.Job) {
		return func(t *testing.T) func(*stream.Job) {
			source := jetstream.Source("S", codec.JSON[payment](), append(opts, newStream(t, bad.value))...)
			return func(j *stream.Job) { discard(stream.From(j, "op", source), "out") }
		}
	}
	write := func(opts ...jetstream.SinkOption) func(*testing.T) func(*stream.Job) {
		return onBadLogin(func(t *testing.T, s stream.Stream[login]) {
			stream.To(s, "op", jetstream.Sink("S", "s.out", codec.JSON[login](), append(opts, newStream(t))...))
		})
	}
	searchForMarker(t, map[string]leakScenario{
		"source":       {read(), bad.cause, true},
		"source skips": {read(jetstream.SkipUndecodable()), bad.cause, false},
		"sink":         {write(), "NaN", true},
		"sink skips":   {write(jetstream.SkipUnwritable()), "NaN", false},
	})
}

// newSchema runs statements in a new schema, and returns the option that connects to it. The URL has a password.
func newSchema(t *testing.T, statements string) postgres.Option {
	dir := os.Getenv("WEIR_POSTGRES")
	if dir == "" {
		t.Skip("WEIR_POSTGRES is not set: no real server")
	}
	server, err := os.ReadFile(filepath.Join(dir, "url"))
	expect.NoError(t, err)
	schema := "test_" + strings.ToLower(rand.Text()[:12])
	url := strings.TrimSpace(string(server)) + "&search_path=" + schema
	ctx := context.WithoutCancel(t.Context())
	conn, err := pgx.Connect(ctx, url)
	expect.NoError(t, err)
	_, err = conn.Exec(ctx, "CREATE SCHEMA "+schema+"; "+statements)
	expect.NoError(t, err)
	t.Cleanup(func() {
		_, err := conn.Exec(ctx, "DROP SCHEMA "+schema+" CASCADE")
		expect.NoError(t, err)
		expect.NoError(t, conn.Close(ctx))
	})
	return postgres.URL(url)
}

func TestRealPostgres(t *testing.T) {
	t.Parallel()
	type row struct{ Name string }
	write := func(column string, opts ...postgres.Option) func(*testing.T) func(*stream.Job) {
		return func(t *testing.T) func(*stream.Job) {
			sink := postgres.Sink[row]("users", append(opts, newSchema(t, "CREATE TABLE users (name "+column+")"))...)
			return func(j *stream.Job) {
				stream.To(stream.FromSlice(j, "in", []row{{markedText}, {markedText}}), "op", sink)
			}
		}
	}
	read := func(t *testing.T) func(*stream.Job) {
		url := newSchema(t, "CREATE TABLE payments (id text PRIMARY KEY, cents bigint); INSERT INTO payments VALUES ('"+markedText+"', "+marker+")")
		return func(j *stream.Job) {
			table.Serve(postgres.Table[string, struct{ Cents int8 }](postgres.Open(j, "op", url), "payments"), "view", nil)
		}
	}
	searchForMarker(t, map[string]leakScenario{
		"duplicate":   {write("text UNIQUE"), `constraint "users_name_key"`, true},
		"check":       {write("text CHECK (name = '')"), `constraint "users_name_check"`, true},
		"type":        {write("inet"), "inet", true},
		"dead letter": {write("text UNIQUE", postgres.DeadLetterTable("dead")), `constraint "users_name_key"`, false},
		"source":      {read, `column "cents"`, false},
	})
}
