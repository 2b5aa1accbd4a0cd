package runner

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/internal/control/config"
)

// invocation is a command with its flags.
type invocation struct {
	command string
	flags   *flag.FlagSet
	own     *flag.FlagSet
	// typed lists the job's own flags in the order of the command line.
	typed []ownFlag

	entries       []config.Entry
	keyErr        error // of the first malformed -D
	configFile    string
	rewind, fresh occurrence
	standby       bool
	acceptLoss    int64
	output        string
	quiet         bool
	strict        bool

	// operand is the URL of flink submit or the FILE of flink jar.
	operand string
	flink   flinkFlags
}

// newInvocation declares the flags of a command, those of the job included.
func newInvocation(command string, own []func(*flag.FlagSet)) (*invocation, error) {
	inv := &invocation{command: command, flags: flag.NewFlagSet(command, flag.ContinueOnError), own: flag.NewFlagSet(command, flag.ContinueOnError)}
	inv.output = "text"
	inv.flags.SetOutput(io.Discard)
	for _, define := range own {
		define(inv.own)
	}
	for _, r := range inv.flagSpecs() {
		for _, name := range []string{r.long, r.short} {
			if name != "" {
				r.declare(name)
			}
		}
	}
	var errs []error
	inv.own.VisitAll(func(f *flag.Flag) {
		if inv.flags.Lookup(f.Name) != nil {
			errs = append(errs, fmt.Errorf("the job's flag --%s conflicts with a built-in flag of %s; rename it", f.Name, command))
			return
		}
		inv.flags.Var(recordedValue{f.Value, f.Name, &inv.typed}, f.Name, f.Usage)
	})
	return inv, errors.Join(errs...)
}

// flagSpec holds the help text of a flag and the function that declares it.
type flagSpec struct {
	long, short, arg, help string
	declare                func(name string)
}

func (inv *invocation) flagSpecs() []flagSpec {
	var rows []flagSpec
	for _, o := range config.Options() {
		if o.Flag == "" || o.FlagYields && inv.own.Lookup(o.Flag) != nil {
			continue
		}
		help := o.Help
		if o.Key == config.Parallelism && inv.shipsJob() {
			help += " Default: the cluster's parallelism.default."
		} else if o.Default != "" {
			help += " Default " + o.Default + "."
		} else {
			help += " Default: " + o.DefaultText + "."
		}
		rows = append(rows, flagSpec{o.Flag, o.Short, o.Arg, help, func(name string) {
			set := func(text string) error {
				inv.entries = append(inv.entries, config.Entry{Key: o.Key, Text: text, Where: dashes(name)})
				return nil
			}
			if o.Arg == "" {
				inv.flags.BoolFunc(name, "", set) // text is "true" if the flag has no value
				return
			}
			inv.flags.Func(name, "", set)
		}})
	}
	text := func(target *string) func(string) {
		return func(n string) { inv.flags.StringVar(target, n, *target, "") }
	}
	boolean := func(target *bool) func(string) { return func(n string) { inv.flags.BoolVar(target, n, false, "") } }
	rows = append(rows,
		flagSpec{"config", "", "FILE", "Read options from this YAML file.", text(&inv.configFile)},
		flagSpec{"", "D", "KEY=VALUE", "Set any option by its key. May be given several times; \"help options\" lists the keys.", func(n string) { inv.flags.Func(n, "", inv.setKey) }})
	if inv.command == "graph" {
		return append(rows, flagSpec{"output", "", "FORMAT", "Output format: text, json or mermaid. Default text.", text(&inv.output)})
	}
	if inv.command == "check" {
		if inv.own.Lookup("strict") == nil {
			rows = append(rows, flagSpec{"strict", "", "", "Also exit with code 1 if the restore would drop state or may misread it.", boolean(&inv.strict)})
		}
		if inv.own.Lookup("strict-restore") == nil {
			rows = append(rows, flagSpec{"strict-restore", "", "", "The same as --strict, for a job that has its own flag of that name.", boolean(&inv.strict)})
		}
		return append(rows, flagSpec{"output", "", "FORMAT", "Output format: text or json. Default text.", text(&inv.output)})
	}
	if inv.shipsJob() {
		rows = append(inv.flinkFlagSpecs(), rows...)
	}
	return append(rows,
		flagSpec{"rewind", "", "", "Allow --restore to use a snapshot that is older than committed output. That output is written again. The job rewinds to a given snapshot only once, so a supervisor can safely repeat the flags. After a start without them they are refused; use --rewind=2 to rewind to it a second time.", inv.declareOccurrence(&inv.rewind)},
		flagSpec{"fresh", "", "", "Start with empty state, ignoring earlier runs. Like --rewind, it applies only once until the job finishes; use --fresh=2 to start from scratch a second time.", inv.declareOccurrence(&inv.fresh)},
		flagSpec{"standby", "", "", "If another process is running the job, wait until that process ends for any reason, then take over. Both processes need the same --checkpoint-dir, on a file system with locks or at a URL.", boolean(&inv.standby)},
		flagSpec{"accept-loss", "", "ID", "Resume from the snapshot with this id even though some of its transactions are lost or have an unknown outcome. Their output is permanently missing. It also allows --restore to use this snapshot although a source has acknowledged later records, which are then lost. It applies only to that snapshot; the error that asks for this flag gives the id.",
			func(n string) { inv.flags.Func(n, "", inv.setAcceptLoss) }},
		flagSpec{"output", "", "FORMAT", "Progress format: text, or json for one object per line on standard output. Default text.", text(&inv.output)},
		flagSpec{"quiet", "q", "", "Hide progress, and log only warnings and errors.", boolean(&inv.quiet)})
}

// occurrence is the value of a flag such as --rewind=2, which applies once per number. It is 1 if
// the flag has no number, and 0 if the flag is not given.
type occurrence int

func (t *occurrence) String() string { return strconv.Itoa(int(*t)) }

// IsBoolFlag allows the flag to be given without a value.
func (t *occurrence) IsBoolFlag() bool { return true }

func (t *occurrence) Set(text string) error {
	if on, err := strconv.ParseBool(text); err == nil && text != "1" && text != "0" {
		*t = 0
		if on {
			*t = 1
		}
		return nil
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 {
		return errors.New("must be a number from 1: 1 for the first time, 2 for the second, and so on")
	}
	*t = occurrence(n)
	return nil
}

func (inv *invocation) declareOccurrence(target *occurrence) func(string) {
	return func(name string) { inv.flags.Var(target, name, "") }
}

// setKey keeps its error for parse, because package flag would quote the whole argument.
func (inv *invocation) setKey(text string) error {
	entry, err := config.ParseAssignment(text)
	if err == nil {
		inv.entries = append(inv.entries, entry)
	} else if inv.keyErr == nil {
		inv.keyErr = err
	}
	return nil
}

func (inv *invocation) setAcceptLoss(text string) error {
	id, err := strconv.ParseInt(text, 10, 64)
	if err != nil || id < 1 {
		return fmt.Errorf("%q is not a snapshot id; use the id from the error that asks for this flag", text)
	}
	inv.acceptLoss = id
	return nil
}

func (inv *invocation) parse(args []string) error {
	args = splitD(args)
	err := inv.flags.Parse(args)
	if err == nil && inv.shipsJob() && inv.flags.NArg() > 0 {
		inv.operand, args = inv.flags.Arg(0), inv.flags.Args()[1:]
		err = inv.flags.Parse(args)
	}
	if inv.keyErr != nil {
		return inv.keyErr
	}
	if err != nil {
		if errors.Is(err, flag.ErrHelp) {
			return err
		}
		return flagError(err)
	}
	if inv.flags.NArg() > 0 {
		if i := len(args) - inv.flags.NArg(); i >= 2 && args[i-2] == "-D" && len(inv.entries) > 0 { // It may be a part of a password.
			return fmt.Errorf("unexpected argument after -D %s; quote a value that contains spaces, and put no space after =", inv.entries[len(inv.entries)-1].Key)
		}
		return fmt.Errorf("unexpected argument %q; flags that follow it were not read", inv.flags.Arg(0))
	}
	allowed := []string{"text", "json"}
	if inv.command == "graph" {
		allowed = append(allowed, "mermaid")
	}
	if !slices.Contains(allowed, inv.output) {
		return fmt.Errorf("--output %q: must be one of %s", inv.output, strings.Join(allowed, ", "))
	}
	return nil
}

// flagError rewords an error of package flag.
func flagError(err error) error {
	return errors.New(strings.Replace(err.Error(), "flag provided but not defined: -", "unknown flag -", 1))
}

// splitD turns -Dkey.name=value, as Flink's command line writes it, into two
// arguments.
func splitD(args []string) []string {
	var out []string
	for i, a := range args {
		if a == "--" {
			return append(out, args[i:]...)
		}
		key, _, _ := strings.Cut(a, "=")
		if strings.HasPrefix(a, "-D") && strings.Contains(key, ".") {
			out = append(out, "-D", a[2:])
			continue
		}
		out = append(out, a)
	}
	return out
}

func dashes(name string) string {
	if len(name) == 1 {
		return "-" + name
	}
	return "--" + name
}

func writeHelp(w io.Writer, name string) {
	fmt.Fprintf(w, `%[1]s is a stream processing job.

Usage:
  %[1]s run [flags]      run the job until its input ends or it is stopped
  %[1]s graph [flags]    show the plan and every option with its value and origin
  %[1]s check -s PATH    check that the job can restore a snapshot (read-only)
  %[1]s flink COMMAND    run the job on an Apache Flink cluster
  %[1]s version          print the versions of the job and of Weir
  %[1]s help [topic]     help on run, graph, check, flink, version or options

A signal (Ctrl-C, SIGTERM) stops the job with a final snapshot; run the same
command to resume from it. A second signal exits immediately, which is also safe.
Exit codes: 0 finished or stopped, 1 failed, 2 usage error, 130 second signal.
`, name)
}

func (inv *invocation) writeHelp(w io.Writer, name string) {
	what := "run the job until its input ends or it is stopped"
	usage := inv.command
	switch inv.command {
	case flinkSubmit:
		usage += " URL"
		what = "submit the job to the Flink session cluster at URL, print its id and follow it. A signal only ends this command; the job continues. Options and flags are shipped with the job, but other environment variables and local files are not"
	case flinkJar:
		usage += " FILE"
		what = "write the job with its options and flags as a jar, for Flink's application mode or its Kubernetes operator. Other environment variables and local files are not included"
	case "graph":
		what = "show the plan and every option with its value and origin"
	case "check":
		what = "check whether the job, with these flags, can restore the snapshot given by -s. If it cannot, list all reasons and exit with code 1. The check opens no connector, claims nothing and writes nothing"
	}
	fmt.Fprintf(w, "Usage: %s %s [flags]\n\n%s\nFlags:\n", name, usage, wrap(strings.ToUpper(what[:1])+what[1:]+".", ""))
	for _, r := range inv.flagSpecs() {
		// These flags are declared only so that they can be refused with a reason, or ignored.
		if inv.shipsJob() && slices.Contains([]string{"standby", "http", "metrics", "log-format", "dry-run", "until-caught-up"}, r.long) ||
			inv.command == flinkJar && (r.long == "output" || r.long == "quiet") {
			continue
		}
		left := "    "
		if r.short != "" {
			left = "-" + r.short
			if r.long != "" {
				left += ", "
			}
		}
		if r.long != "" {
			left += "--" + r.long
		}
		fmt.Fprintf(w, "  %s\n%s", strings.TrimRight(left+" "+r.arg, " "), wrap(r.help, "        "))
	}
	first := true
	inv.own.VisitAll(func(f *flag.Flag) {
		if first {
			fmt.Fprintf(w, "\nFlags of this job:\n")
			first = false
		}
		arg, usage := flag.UnquoteUsage(f)
		if f.DefValue != "" && f.DefValue != "false" {
			usage += " (default " + f.DefValue + ")"
		}
		fmt.Fprintf(w, "  %s\n%s", strings.TrimRight("    "+dashes(f.Name)+" "+arg, " "), wrap(usage, "        "))
	})
}

// wrap breaks text into lines of at most 80 columns, each indented.
func wrap(text, indent string) string {
	var b strings.Builder
	line := indent
	for _, word := range strings.Fields(text) {
		if len(line) > len(indent) && len(line)+1+len(word) > 80 {
			b.WriteString(line + "\n")
			line = indent
		}
		if len(line) > len(indent) {
			line += " "
		}
		line += word
	}
	if line != indent {
		b.WriteString(line + "\n")
	}
	return b.String()
}

// writeOptions lists all options by key.
func writeOptions(w io.Writer) {
	fmt.Fprint(w, `Options are read from these sources, and later ones take precedence: defaults,
the file given by --config, the environment (WEIR_ and the key in upper case, with
underscores for dots and hyphens), code, and flags (-D KEY=VALUE or the option's
own flag).

`)
	for _, o := range config.Options() {
		def := "default " + o.Default
		if o.Default == "" {
			def = "default: " + o.DefaultText
		}
		places := config.Env(o.Key)
		if o.Flag != "" {
			places = dashes(o.Flag) + ", " + places
		}
		fmt.Fprintf(w, "%s (%s, %s)\n%s%s", o.Key, o.Kind.Name, def, wrap(o.Help, "    "), wrap(places, "    "))
	}
}
