//go:build long

package command

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
)

func wantSlotsOutput(t *testing.T, environ []string, args string, code int, part string) {
	t.Helper()
	var out strings.Builder
	p := &Program{Stdout: &out, Stderr: &out, Environ: environ}
	if got := p.Run(t.Context(), strings.Fields("postgres-slots "+args)); got != code || !strings.Contains(out.String(), part) {
		t.Errorf("%s: exit code %d, want %d with %q:\n%s", args, got, code, part, &out)
	}
}

func TestSlotsMisuse(t *testing.T) {
	for args, part := range map[string]string{"list": "--url", "remove": "list and drop", "drop": "one slot", "drop weir_a": "--yes"} {
		wantSlotsOutput(t, nil, args, 2, part)
	}
}

func TestRealSlots(t *testing.T) {
	dir := os.Getenv("WEIR_POSTGRES")
	if dir == "" {
		t.Skip("WEIR_POSTGRES is not set: no real server")
	}
	data, err := os.ReadFile(filepath.Join(dir, "url"))
	if err != nil {
		t.Fatal(err)
	}
	url := strings.TrimSpace(string(data))
	conn, err := pgx.Connect(t.Context(), url)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(t.Context())
	if _, err := conn.Exec(t.Context(), `SELECT pg_create_logical_replication_slot('weir_command', 'pgoutput'),
		pg_create_logical_replication_slot('other', 'pgoutput', true); CREATE PUBLICATION weir_command`); err != nil {
		t.Fatal(err)
	}
	environ := []string{"WEIR_POSTGRES_URL=" + url}
	wantSlotsOutput(t, environ, "list", 0, "inactive")
	wantSlotsOutput(t, nil, "list --output json --url "+url, 0, `"weir_command"`)
	wantSlotsOutput(t, environ, "drop other --yes", 1, "no replication slot of Weir")
	wantSlotsOutput(t, environ, "drop weir_command --yes", 0, "dropped")
	wantSlotsOutput(t, environ, "drop weir_command --yes", 1, "no replication slot of Weir")
}
