//go:build long

package command

import (
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/weirstream/weir/internal/testutil/expect"
)

const (
	completeCommand = cobra.ShellCompRequestCmd
	// filesDirective is the line that tells the shell to complete a file name.
	filesDirective = ":0"
)

// completions returns the values that a shell offers at the end of line, separated by spaces, or filesDirective.
func completions(t *testing.T, runtimeDirs []string, line string) string {
	t.Helper()
	words := strings.Split(line, " ")
	r := weirIn(t, runtimeDirs, "", append([]string{completeCommand}, words...)...)
	if r.code != exitDone {
		t.Errorf("%q: exit code %d, %s", line, r.code, r.err)
	}
	typed := words[len(words)-1]
	if _, value, isFlag := strings.Cut(typed, "="); isFlag {
		typed = value
	}
	var values []string
	for line := range strings.Lines(r.out) {
		value := strings.Fields(line)[0]
		if value == filesDirective {
			return value
		}
		if value[0] != ':' && strings.HasPrefix(value, typed) {
			values = append(values, value)
		}
	}
	return strings.Join(values, " ")
}

func TestComplete(t *testing.T) {
	run := t.TempDir() + "/run"
	newStatusServer(t, slowReport()).announce(t, run)
	remote := slowReport()
	remote.Name = "remote"
	url := newStatusServer(t, remote).url
	for line, want := range map[string]string{
		"st":                             "status stop",
		"help ver":                       "verify version",
		"completion ":                    "bash zsh fish",
		"kafka-transactions ":            "abort commit list",
		"kafka-transactions list --a":    "--all",
		"kafka-transactions abort --a":   "--accept-duplicates --accept-loss",
		"kafka-transactions list -D ":    "",
		"dev ":                           "consume produce topics",
		"status ":                        "pages",
		"status --watch ":                "pages",
		"status --output json ":          "pages",
		"status pages ":                  "",
		"status --address ":              "",
		"status --address " + url + " ":  "remote",
		"status --address=" + url + " r": "remote",
		"status --output ":               "text json",
		"inspect --output=p":             "parquet",
		"stop pages --type ":             "canonical native",
		"stop pages --savepoint ":        filesDirective,
		"savepoint ":                     "pages",
		"savepoint pages ":               filesDirective,
		"check job -s ":                  filesDirective,
		"verify a b c":                   filesDirective,
		"diff a b ":                      "",
		"check job -- ":                  filesDirective,
	} {
		if got := completions(t, []string{run}, line); got != want {
			t.Errorf("%q: got %q, want %q", line, got, want)
		}
	}
	weir(t, "", completeCommand, "stop", "--det").want(t, exitDone, "--detached\tDo not wait for the result\n")
}

func TestEachFlagHasHelp(t *testing.T) {
	p := new(Program)
	for _, row := range p.commands() {
		f := newFlags(&cobra.Command{})
		row.declare(f)
		f.VisitAll(func(declared *pflag.Flag) {
			if f.rows[declared.Name].description == "" {
				t.Errorf("%s: --%s has no help", row.name, declared.Name)
			}
		})
	}
}

func TestCompleteOffersAllCommands(t *testing.T) {
	want := slices.Sorted(slices.Values(new(Program).subcommands()))
	if got := strings.Fields(completions(t, nil, "")); !slices.Equal(got, want) {
		t.Errorf("commands %q, want %q", got, want)
	}
}

func TestCompletionScriptsOfCobra(t *testing.T) {
	weir(t, "", "completion", "zsh").want(t, exitDone, "compdef _weir weir")
	weir(t, "", "completion", "fish").want(t, exitDone, "complete -c weir")
}

func FuzzComplete(f *testing.F) {
	for _, line := range []string{"", "stop --type=", "kafka-transactions list -D ", "check - -- =", "help  -"} {
		f.Add(line)
	}
	f.Fuzz(func(t *testing.T, line string) {
		if strings.Contains(line, "address") {
			t.Skip("completion would connect to the address")
		}
		weir(t, "", append([]string{completeCommand}, strings.Split(line, " ")...)...).want(t, exitDone)
	})
}

func TestCompletionScriptInBash(t *testing.T) {
	expect.SkipOnWindows(t, "a native bash")
	weir(t, "", "completion", "tcsh").want(t, exitUsage, "must be bash, zsh or fish")
	if _, err := exec.LookPath("bash"); err != nil {
		t.Skip("bash is not installed")
	}
	// The function weir records its arguments and answers as the command would.
	script := weir(t, "", "completion", "bash").out + `
exec 3>&1
weir() { printf '[%s]' "$@" >&3; printf '%b' "$answer"; }
try() { COMP_LINE=$1 COMP_POINT=${#1} answer=$3; _weir weir "$2"; echo " ${COMPREPLY[*]}"; }
try 'weir st' st 'list\nstatus\nstop\n:4\n'
try 'weir stop --address host:8081 ' '' 'two words\n:4\n'
try 'weir inspect a\ b --output=j' j 'text\njson\n:4\n'
try 'weir inspect ' '' ':0\n'
try 'weir stop a:b' b 'a:bc\n:4\n'
`
	out, err := exec.CommandContext(t.Context(), "bash", "--norc", "-c", script).CombinedOutput()
	want := "[__completeNoDesc][st] status stop\n" +
		"[__completeNoDesc][stop][--address][host:8081][] two\\ words\n" +
		"[__completeNoDesc][inspect][a b][--output=j] json\n" +
		"[__completeNoDesc][inspect][] \n" +
		"[__completeNoDesc][stop][a:b] bc\n"
	if err != nil || string(out) != want {
		t.Errorf("%v\ngot\n%swant\n%s", err, out, want)
	}
}
