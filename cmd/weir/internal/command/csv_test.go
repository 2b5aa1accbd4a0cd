package command

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestCSVCellsAreNotFormulas(t *testing.T) {
	row := []any{"=1+1", " @SUM(A1)", "-5", int64(-5), json.RawMessage("-1e3"), "a=b", "\x1b[2J"}
	for _, c := range []struct {
		raw, terminal bool
		want          string
	}{
		{false, false, "'+name\n'=1+1,' @SUM(A1),'-5,-5,-1e3,a=b,\x1b[2J\n"},
		{false, true, "'+name\n'=1+1,' @SUM(A1),'-5,-5,-1e3,a=b,\\x1b[2J\n"},
		{true, true, "+name\n=1+1,\" @SUM(A1)\",-5,-5,-1e3,a=b,\x1b[2J\n"},
	} {
		var out strings.Builder
		w, err := newCSV(&out, []column{{name: "+name"}}, c.raw, c.terminal)
		if err != nil || w.write(row) != nil || w.close(true) != nil || out.String() != c.want {
			t.Errorf("raw %t, terminal %t: got %q, %v; want %q", c.raw, c.terminal, out.String(), err, c.want)
		}
	}
}

func TestControlCharactersOfAPathAreEscaped(t *testing.T) {
	var out strings.Builder
	p := Program{Stdout: &out, Stderr: &out}
	p.Run(t.Context(), []string{"inspect", t.TempDir() + "/\x1b[2Jgone"})
	if !strings.Contains(out.String(), `\x1b[2Jgone`) || strings.Contains(out.String(), "\x1b") {
		t.Errorf("got %q", out.String())
	}
}
