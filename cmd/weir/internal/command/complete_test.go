//go:build long

package command

import (
	"flag"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testutil/expect"
)

// completions returns the values that completion offers at the end of line, separated by spaces.
func completions(t *testing.T, runtimeDirs []string, line string) string {
	t.Helper()
	r := weirIn(t, runtimeDirs, "", append([]string{completeCommand}, strings.Split(line, " ")...)...)
	if r.code != exitDone || r.err != "" {
		t.Errorf("%q: exit code %d, %s", line, r.code, r.err)
	}
	var values []string
	for line := range strings.Lines(r.out) {
		values = append(values, strings.Fields(line)[0])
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
		"kafka-transactions ":            "list commit abort",
		"kafka-transactions list --a":    "--all",
		"kafka-transactions abort --a":   "--accept-duplicates --accept-loss",
		"kafka-transactions list -D ":    "",
		"dev ":                           "produce consume topics",
		"status ":                        "pages",
		"status --watch ":                "pages",
		"status --output json ":          "pages",
		"status pages ":                  "",
		"status --address ":              "",
		"status --address " + url + " ":  "remote",
		"status --address=" + url + " r": "remote",
		"status --output ":               "text json",
		"inspect --output=p":             "--output=parquet",
		"stop pages --type ":             "canonical native",
		"stop pages --savepoint ":        filesDirective,
		"savepoint ":                     "pages",
		"savepoint pages ":               filesDirective,
		"check job -s ":                  filesDirective,
		"verify a b c":                   filesDirective,
		"diff a b ":                      "",
		"unknown ":                       "",
	} {
		if got := completions(t, []string{run}, line); got != want {
			t.Errorf("%q: got %q, want %q", line, got, want)
		}
	}
	weir(t, "", completeCommand, "stop", "--det").want(t, exitDone, "--detached\tDo not wait for the result\n")
}

func TestCompleteCoversAllFlags(t *testing.T) {
	_, known, _ := strings.Cut(strings.Split(weir(t, "", "unknown").err, "\n")[0], "commands are ")
	commands := strings.Fields(completions(t, nil, ""))
	if want := strings.Fields(strings.NewReplacer(",", "", " and", "").Replace(known)); !slices.Equal(commands, want) {
		t.Errorf("commands %q, want %q", commands, want)
	}
	for _, command := range slices.DeleteFunc(commands, func(c string) bool { return c == "help" || c == "completion" }) {
		paths := [][]string{{command}}
		for _, sub := range subcommands(command) {
			paths = append(paths, []string{command, sub.value})
		}
		for _, path := range paths {
			f := new(Program).flagsOf(t.Context(), path)
			if f.usage == "" {
				t.Errorf("%s does not reach flags.parse with --help", path)
			}
			offered := strings.Fields(completions(t, nil, strings.Join(path, " ")+" --"))
			f.VisitAll(func(declared *flag.Flag) {
				if len(declared.Name) > 1 && !slices.Contains(offered, "--"+declared.Name) {
					t.Errorf("%s: --%s is not offered", path, declared.Name)
				}
			})
		}
	}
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
try 'weir st' st 'status\tShow\nstop\n'
try 'weir stop --address host:8081 ' '' 'two words\n'
try 'weir inspect a\ b --output=j' j '--output=json\n'
try 'weir inspect ' '' ':files\n'
`
	out, err := exec.CommandContext(t.Context(), "bash", "--norc", "-c", script).CombinedOutput()
	want := "[__complete][st] status stop\n" +
		"[__complete][stop][--address][host:8081][] two\\ words\n" +
		"[__complete][inspect][a b][--output=j] json\n" +
		"[__complete][inspect][] \n"
	if err != nil || string(out) != want {
		t.Errorf("%v\ngot\n%swant\n%s", err, out, want)
	}
}
