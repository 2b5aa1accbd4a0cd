package config

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
)

var rewrite = flag.Bool("rewrite", false, "rewrite the table in the documentation")

const page = "../../../docs/reference/configuration.md"

func TestDocumentation(t *testing.T) {
	data, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	const begin, end = "-rewrite -->\n", "<!-- end of options -->"
	head, rest, ok1 := strings.Cut(string(data), begin)
	got, tail, ok2 := strings.Cut(rest, end)
	if !ok1 || !ok2 {
		t.Fatalf("%s lacks the markers around the table of options", page)
	}
	want := tables(t)
	if *rewrite {
		if err := os.WriteFile(page, []byte(head+begin+want+end+tail), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	if got != want {
		t.Errorf("%s differs from the option table in table.go; accept it with: go test ./internal/control/config -run TestDocumentation -rewrite", page)
	}
}

// subjects are the sections of the page. An option belongs to the first subject with a prefix of its key.
var subjects = []struct {
	title    string
	prefixes []string
}{
	{"Execution", []string{"parallelism.", "pipeline.", "execution.runtime-mode", "execution.buffer-timeout."}},
	{"Checkpoints", []string{"execution.checkpointing."}},
	{"Restores", []string{"execution.state-recovery."}},
	{"Stops, rebuilds and scheduled runs", []string{"execution."}},
	{"State", []string{"state."}},
	{"Restarts", []string{"restart-strategy.", "jobmanager."}},
	{"HTTP, metrics and the log", []string{"http.", "metrics.", "log."}},
	{"Bad records", []string{"bad-records."}},
	{"Kafka", []string{"kafka."}},
	{"PostgreSQL", []string{"postgres."}},
}

// withoutSyntax shortens the allowed values of the types whose syntax the page explains once.
var withoutSyntax = strings.NewReplacer(
	" such as 500 ms, 10 s, 1 min or 1 h (a plain number is milliseconds)", "",
	" such as 512 mb or 4 gb (a plain number is bytes)", "",
	" with a zone and at most milliseconds, such as 2026-03-01T09:00:00Z or 2026-03-01T10:00+01:00, or a date in UTC such as 2026-03-01", "",
	"a non-empty string", "text",
)

// tables returns a section for each subject.
func tables(t *testing.T) string {
	t.Helper()
	var b strings.Builder
	remaining := Options()
	for _, s := range subjects {
		var own, others []*Option
		for _, o := range remaining {
			if slices.ContainsFunc(s.prefixes, func(p string) bool { return strings.HasPrefix(o.Key, p) }) {
				own = append(own, o)
			} else {
				others = append(others, o)
			}
		}
		fmt.Fprintf(&b, "\n### %s\n\n%s", s.title, table(own))
		remaining = others
	}
	if len(remaining) > 0 {
		t.Fatalf("option %s has no subject; add its prefix to subjects", remaining[0].Key)
	}
	return b.String()
}

func table(options []*Option) string {
	var b strings.Builder
	b.WriteString("| key, flag, environment | values | default | meaning |\n|---|---|---|---|\n")
	for _, o := range options {
		names := "`" + o.Key + "`"
		if o.Flag != "" {
			names += "<br>`--" + o.Flag + "`"
		}
		if o.Short != "" {
			names += ", `-" + o.Short + "`"
		}
		names += "<br>`" + Env(o.Key) + "`"
		for _, old := range o.Old {
			names += "<br>old: `" + old + "`"
		}
		def := o.DefaultText
		if o.Default != "" {
			def = "`" + o.Default + "`"
		}
		fmt.Fprintf(&b, "| %s | %s | %s | %s |\n", names, withoutSyntax.Replace(o.Kind.Allowed), def, o.Help)
	}
	return b.String()
}
