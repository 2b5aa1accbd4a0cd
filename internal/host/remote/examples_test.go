//go:build long

package remote_test

import (
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/testhost"
)

var runExamples = flag.Bool("examples", false, "build the examples and run them on the test host, in child processes")

// exampleFlags has the flags of each example that needs no server. $data is the example's test data,
// and $dir is the directory of the run.
var exampleFlags = map[string]string{
	"archive":       "--records 1000 --out $dir/out --parallelism 2",
	"bootstrap":     "-s $dir/savepoint --parallelism 2",
	"buffering":     "",
	"cardtesting":   "--input $data/attempts.jsonl",
	"enrich":        "",
	"keyedhistory":  "",
	"logfiles":      "--input $data/logs",
	"orderpayments": "--orders $data/orders.jsonl --payments $data/payments.jsonl",
	"orderprices":   "",
	"ownmeters":     "",
	"ownsink":       "--out $dir/out",
	"ownsource":     "--input $data",
	"sessions":      "--input $data/clicks.jsonl",
}

var examplesWithServers = []string{
	"ingest", "jetstream", "kafkaexactlyonce", "metering", "quickstart", "revenue", "webhooks",
}

func TestExamplesGiveTheirEmbeddedOutput(t *testing.T) {
	if !*runExamples {
		t.Skip("needs -examples")
	}
	entries, err := os.ReadDir("../../../examples")
	if err != nil {
		t.Fatal(err)
	}
	bin := t.TempDir()
	for _, entry := range entries {
		name := entry.Name()
		if !entry.IsDir() || name == "internal" || slices.Contains(examplesWithServers, name) {
			continue
		}
		t.Run(name, func(t *testing.T) {
			if _, ok := exampleFlags[name]; !ok {
				t.Fatal("add the example to exampleFlags or to examplesWithServers")
			}
			program := filepath.Join(bin, name)
			command(t, "go", "build", "-ldflags=-w", "-o", program, "../../../examples/"+name)
			want := exampleOutput(t, program, runEmbedded)
			if got := exampleOutput(t, program, runOnHost); len(want) == 0 || !slices.Equal(got, want) {
				t.Errorf("on the test host:\n%s\nembedded:\n%s", strings.Join(got, ""), strings.Join(want, ""))
			}
		})
	}
}

// subtaskPrefix matches the part of a printed line that depends on the distribution of records.
var subtaskPrefix = regexp.MustCompile(`:\d+> `)

// exampleOutput returns the sorted lines that an example prints or writes to $dir/out.
func exampleOutput(t *testing.T, program string, run func(t *testing.T, program string, flags []string) string) []string {
	name, dir := filepath.Base(program), t.TempDir()
	data, err := filepath.Abs(filepath.Join("../../../examples", name, "testdata"))
	expect.NoError(t, err)
	if name == "bootstrap" {
		command(t, program, "seed", filepath.Join(data, "balances.csv"), filepath.Join(dir, "savepoint"))
	}
	flags := strings.Fields(exampleFlags[name] + " --checkpoint-dir $dir/checkpoints")
	for i := range flags {
		flags[i] = strings.NewReplacer("$data", data, "$dir", dir).Replace(flags[i])
	}
	output := subtaskPrefix.ReplaceAllString(run(t, program, flags), "> ")
	files, err := filepath.Glob(filepath.Join(dir, "out", "*.jsonl"))
	expect.NoError(t, err)
	texts, err := filepath.Glob(filepath.Join(dir, "out", "*.txt"))
	expect.NoError(t, err)
	for _, file := range append(files, texts...) {
		content, err := os.ReadFile(file)
		expect.NoError(t, err)
		output += string(content)
	}
	return slices.Sorted(strings.Lines(output))
}

func runEmbedded(t *testing.T, program string, flags []string) string {
	return command(t, program, append([]string{"run", "--http", "off"}, flags...)...)
}

func runOnHost(t *testing.T, program string, flags []string) string {
	dir := t.TempDir()
	jar, printed := filepath.Join(dir, "job.jar"), filepath.Join(dir, "stdout")
	command(t, program, append([]string{"flink", "jar", jar}, flags...)...)
	stdout, err := os.OpenFile(printed, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	expect.NoError(t, err)
	defer stdout.Close()
	c, err := testhost.FromJar(jar, stdout, t.Output())
	expect.NoError(t, err)
	c.JobID, c.MaxDelay = "example", 5*time.Millisecond
	expect.NoError(t, testhost.New(c).Run(t.Context()))
	output, err := os.ReadFile(printed)
	expect.NoError(t, err)
	return string(output)
}

// command runs a program and returns its standard output.
func command(t *testing.T, program string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Stderr = t.Output()
	output, err := cmd.Output()
	expect.NoError(t, err)
	return string(output)
}
