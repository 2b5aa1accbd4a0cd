package runner

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"

	"github.com/weirstream/weir/internal/base/redact"
)

// The commands that ship a job to Flink. They accept the flags of run.
const (
	flinkSubmit = "flink submit"
	flinkJar    = "flink jar"
)

// startArgs is the command line with which the process started. It is copied during package
// initialization, because a program may remove its own words from os.Args before it calls Main.
var startArgs = slices.Clone(os.Args)

// leadingArgs returns the words of the original command line, without the program, that select the
// job within its program: those that precede the flink command. args are the arguments of Main.
func leadingArgs(original, args []string) []string {
	if len(original) > 0 {
		original = original[1:]
	}
	if n := len(original) - len(args); n >= 0 && slices.Equal(original[n:], args) {
		return original[:n]
	}
	return original[:max(0, slices.Index(original, "flink"))]
}

// flink executes a subcommand of the flink command.
func (p *program) flink(args []string) int {
	if len(args) == 0 {
		writeFlinkHelp(p.stderr, p.name)
		return exitUsage
	}
	switch command, rest := args[0], args[1:]; command {
	case "submit":
		return p.withFlags(flinkSubmit, rest, p.submit)
	case "jar":
		return p.withFlags(flinkJar, rest, p.writeJar)
	case "savepoint", "stop", "cancel":
		return p.controlOnFlink(command, rest)
	case "child":
		return p.child(rest)
	case "help", "-h", "-help", "--help":
		writeFlinkHelp(p.stdout, p.name)
		return exitDone
	}
	return p.misuse("flink", "unknown command %q; the commands of flink are submit, jar, savepoint, stop and cancel", redact.URL(args[0]))
}

func writeFlinkHelp(w io.Writer, name string) {
	fmt.Fprintf(w, `Run the job on an Apache Flink cluster.

Usage:
  %[1]s flink submit URL [flags]
        Submit the job to a session cluster and follow it.
  %[1]s flink jar FILE [flags]
        Write the job as a jar, for application mode or the Kubernetes operator.
  %[1]s flink savepoint URL [DIR] [--native]
        Take a savepoint under DIR and print its path.
  %[1]s flink stop URL [DIR] [--native] [--drain]
        Stop the job with a savepoint under DIR and print its path.
  %[1]s flink cancel URL
        End the job without a snapshot. Its checkpoints are kept.

URL is the address of Flink's dashboard, such as http://HOST:8081. The commands
find the job by its name. "help flink COMMAND" lists the flags of a command.
`, name)
}

// untilSignal returns a context that ends at the first signal. The caller must call stop.
func (p *program) untilSignal() (ctx context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		select {
		case s := <-p.signals:
			cancel(fmt.Errorf("signal: %v", s))
		case <-ctx.Done():
		}
	}()
	return ctx, func() {
		cancel(nil)
		<-done
	}
}

func (p *program) warn(text string) {
	text = redact.Text(text)
	if !p.jsonLog {
		text = "warning: " + text
	}
	p.newConsole().say(p.name, slog.LevelWarn, text)
}
