package runner

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/base/redact"
	"github.com/weirstream/weir/stream"
)

// Exit codes.
const (
	exitDone        = 0
	exitFailed      = 1
	exitUsage       = 2
	exitInterrupted = 130
)

// program is one run of a job's binary. Its external dependencies are fields, so that tests can
// replace them.
type program struct {
	name           string
	build          func(*stream.Job)
	opts           options
	environ        []string
	stdout, stderr io.Writer
	signals        <-chan os.Signal
	// width returns the width of the terminal on stderr, or 0 if stderr is not a terminal.
	width     func() int
	newEngine engineMaker
	// http is the default address of the HTTP server. If it is empty, there is no server by
	// default.
	http string
	// runtimeDirs are the directories in which the job registers for discovery.
	runtimeDirs []string
	// stdin is read only by a child on Flink.
	stdin io.Reader
	// leadingArgs precede the command on the original command line.
	leadingArgs []string
	// flinkPoll is the time between two requests to a cluster. 0 selects the default.
	flinkPoll time.Duration
	// jsonLog is true once the options have selected JSON for all lines on stderr.
	jsonLog bool
	// redirectLogs, if not nil, sends the default logs of the process to a writer as JSON.
	redirectLogs func(io.Writer)
}

// run executes the command in args and returns the exit code.
func (p *program) run(args []string) int {
	p.stdout = printable.Writer(p.stdout)
	if len(args) == 0 {
		writeHelp(p.stderr, p.name)
		return exitUsage
	}
	command, rest := args[0], args[1:]
	switch command {
	case "run":
		return p.withFlags(command, rest, p.runJob)
	case "graph":
		return p.withFlags(command, rest, p.showGraph)
	case "check":
		return p.withFlags(command, rest, p.checkRestore)
	case "flink":
		return p.flink(rest)
	case "version", "-version", "--version":
		return p.version(rest)
	case "help", "-h", "-help", "--help":
		return p.help(rest)
	}
	if strings.HasPrefix(command, "-") {
		return p.misuse("", "flag %s must come after the command; write: %s %s", command, p.name, strings.Join(commandFirst(args), " "))
	}
	return p.misuse("", "unknown command %q; commands are run, graph, check, flink, version and help", command)
}

// commandFirst moves the command to the front of args, or adds "run" if args have no command.
func commandFirst(args []string) []string {
	i := slices.IndexFunc(args, func(arg string) bool { return arg == "run" || arg == "graph" || arg == "check" })
	if i < 0 {
		return slices.Concat([]string{"run"}, args)
	}
	return slices.Concat(args[i:i+1], args[:i], args[i+1:])
}

func (p *program) help(args []string) int {
	topic := ""
	if len(args) > 0 {
		topic = args[0]
	}
	switch topic {
	case "":
		writeHelp(p.stdout, p.name)
	case "run", "graph", "check":
		inv, err := newInvocation(topic, p.opts.flags)
		if err != nil {
			return p.misuse("", "%v", err)
		}
		inv.writeHelp(p.stdout, p.name)
	case "flink":
		return p.flink(slices.Concat(args[1:min(2, len(args))], []string{"--help"}))
	case "version":
		return p.version([]string{"--help"})
	case "options":
		writeOptions(p.stdout)
	default:
		return p.misuse("", "unknown help topic %q; topics are run, graph, check, flink, version and options", topic)
	}
	return exitDone
}

// withFlags parses the flags of a command and then calls do.
func (p *program) withFlags(command string, args []string, do func(*invocation) int) int {
	inv, err := newInvocation(command, p.opts.flags)
	if err != nil {
		return p.misuse(command, "%v", err)
	}
	if err = inv.parse(args); err != nil {
		inv.entries = logFormatFlags(args)
	}
	p.chooseLogFormat(p.settingsOf(inv))
	switch {
	case errors.Is(err, flag.ErrHelp):
		inv.writeHelp(p.stdout, p.name)
		return exitDone
	case err != nil:
		return p.misuse(command, "%v", err)
	}
	return do(inv)
}

// misuse reports an invalid command line and returns exitUsage.
func (p *program) misuse(command, format string, args ...any) int {
	p.newConsole().say(p.name, slog.LevelError, redact.Message(fmt.Sprintf(format, args...)))
	p.advise("Try: " + strings.TrimSpace(p.name+" help "+command) + "\n")
	return exitUsage
}

// advise prints the line that follows an error. An empty line prints nothing.
func (p *program) advise(line string) {
	switch {
	case line == "":
	case p.jsonLog:
		p.newConsole().logJSON(p.name, slog.LevelInfo, strings.TrimSpace(line))
	default:
		fmt.Fprint(p.stderr, line)
	}
}

// prepare builds and configures the job. On failure it reports the error and returns an exit code
// other than exitDone.
func (p *program) prepare(inv *invocation) (*job, int) {
	j, code := p.prepareWith(p.settingsOf(inv))
	if code == exitDone {
		p.setLogFormat(j.values)
	}
	return j, code
}

func (p *program) settingsOf(inv *invocation) settings {
	return settings{
		configFile: cmp.Or(inv.configFile, p.opts.configFile), environ: p.environment(), calls: p.opts.entries, flags: inv.entries, http: p.http,
		onFlink: inv.shipsJob(), atSubmit: inv.shipsJob(), schemes: p.opts.schemes, ownFlags: p.flagsChecksum(inv.typed),
	}
}

// prepareWith is like prepare, with any sources of options.
func (p *program) prepareWith(s settings) (*job, int) {
	j, err := prepare(p.name, p.build, s)
	var wrongJob buildError
	switch {
	case errors.As(err, &wrongJob):
		p.report("the job cannot be built", err)
		return nil, exitFailed
	case err != nil:
		p.report("invalid configuration", err)
		return nil, exitUsage
	}
	return j, exitDone
}

// environment returns the variables from which options are read.
func (p *program) environment() []string {
	if p.opts.environ != nil {
		return p.opts.environ
	}
	return p.environ
}

// report prints an error to stderr. A multi-line error is indented below the heading.
func (p *program) report(what string, err error) {
	text := strings.TrimSpace(redact.Message(err.Error()))
	if p.jsonLog {
		p.newConsole().logJSON(p.name, slog.LevelError, what, "error", text)
		return
	}
	text = printable.Text(text)
	if strings.Contains(text, "\n") {
		text = "\n  " + strings.ReplaceAll(text, "\n", "\n  ")
	} else {
		text = " " + text
	}
	fmt.Fprintf(p.stderr, "%s: %s:%s\n", p.name, what, text)
}
