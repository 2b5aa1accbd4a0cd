//go:build long

package tables

import (
	"flag"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
)

// The variables of a process that runs runRange.
const rangeDirVariable, rangeEmbedsVariable = "RANGE_DIR", "RANGE_EMBEDS"

// runRange is a scheduled run that prints the changes of the numbers between its flags min and max.
func runRange(t *testing.T, dir string) {
	var least, most int
	define := func(flags *flag.FlagSet) {
		flags.IntVar(&least, "min", 0, "")
		flags.IntVar(&most, "max", 9, "")
	}
	build := func(j *stream.Job) {
		in := stream.From(j, "in", file.Source(filepath.Join(dir, "in"), file.JSONLines[int](), file.Watch(time.Hour)))
		numbers := table.Latest(stream.KeyBy(in, func(n int) int { return n }), "numbers")
		within := table.Filter(numbers, func(_, n int) bool { return least <= n && n <= most })
		stream.Print(stream.Map(table.Changes(within, "changes"), func(c table.Change[int, int]) string {
			if c.New == nil {
				return fmt.Sprint("row-", c.Key)
			}
			return fmt.Sprint("row+", c.Key)
		}), "out")
	}
	opts := []runner.Option{
		runner.WithOption("execution.until-caught-up", "true"), runner.WithOption("execution.checkpointing.dir", filepath.Join(dir, "state")),
		runner.WithLogger(slog.Default()), runner.WithOption("http.address", "off"),
	}
	os.Args = append(os.Args[:1:1], flag.Args()...) // Main does not know the flags of the test.
	if os.Getenv(rangeEmbedsVariable) != "true" {
		runner.Main("range", build, append(opts, runner.Flags(define))...)
	}
	flags := flag.NewFlagSet("range", flag.ContinueOnError)
	define(flags)
	expect.NoError(t, flags.Parse(flag.Args()[1:]))
	expect.NoError(t, runner.Run(t.Context(), "range", build, opts...))
}

func TestTableFollowsItsFlags(t *testing.T) {
	if dir := os.Getenv(rangeDirVariable); dir != "" {
		runRange(t, dir)
		return
	}
	t.Parallel()
	type start struct {
		args, changes string
		computes      bool
	}
	for embeds, starts := range map[bool][]start{
		false: {
			{"run --min 2 --max 3", "row+2 row+3", false},
			{"run --max=3 -p 3 -min 2", "", false},
			{"run --min 1 --max 2", "row+1 row-3", true},
			{"run", "row+3 row+4", true},
		},
		true: {
			{"run --min 2 --max 3", "row+2 row+3", false},
			{"run --min 2 --max 3", "", false},
			{"run --min 1 --max 2", "row+1 row-3", true},
		},
	} {
		dir := t.TempDir()
		expect.NoError(t, os.Mkdir(filepath.Join(dir, "in"), 0o700))
		expect.NoError(t, os.WriteFile(filepath.Join(dir, "in", "numbers"), []byte("1\n2\n3\n4\n"), 0o600))
		for _, s := range starts {
			cmd := exec.CommandContext(t.Context(), os.Args[0], append([]string{"-test.run=^TestTableFollowsItsFlags$"}, strings.Fields(s.args)...)...)
			cmd.Env = append(os.Environ(), rangeDirVariable+"="+dir, fmt.Sprint(rangeEmbedsVariable, "=", embeds))
			output, err := cmd.CombinedOutput()
			changes := regexp.MustCompile(`row[+-]\d`).FindAllString(string(output), -1)
			slices.Sort(changes)
			computes := strings.Contains(string(output), "are computed again, because the job's flags")
			if got := (start{s.args, strings.Join(changes, " "), computes}); err != nil || got != s {
				t.Fatalf("embedded: %v: got %+v and %v, want %+v:\n%s", embeds, got, err, s, output)
			}
		}
	}
}
