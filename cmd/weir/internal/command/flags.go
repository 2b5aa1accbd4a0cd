package command

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"slices"
	"strings"
)

// flags is the flag set of one command, with its help text.
type flags struct {
	*flag.FlagSet
	usage string
	// rows holds the help of each flag, by name. A short form has no row.
	rows map[string]flagHelp
	// long holds the long form of each short form.
	long   map[string]string
	output string
	// forms are the valid values of --output.
	forms []string
	// choices holds, by flag name, the values that completion offers for other flags.
	choices map[string][]string
}

// flagHelp describes a flag. placeholder stands for its value, and is empty for a boolean.
type flagHelp struct{ placeholder, description string }

// dashed returns a flag as the help spells it.
func dashed(name string) string {
	if len(name) == 1 {
		return "-" + name
	}
	return "--" + name
}

func (f *flags) describe(name, placeholder, description string) {
	f.rows[name] = flagHelp{placeholder, description}
}

func (f *flags) printHelp(out io.Writer) {
	var rows []string
	for name, h := range f.rows {
		rows = append(rows, fmt.Sprintf("  %s\n        %s\n", strings.TrimSpace(dashed(name)+" "+h.placeholder), h.description))
	}
	slices.Sort(rows)
	fmt.Fprint(out, f.usage)
	if len(rows) > 0 {
		fmt.Fprintf(out, "\nFlags:\n%s", strings.Join(rows, ""))
	}
}

func newFlags(usage string) *flags {
	f := &flags{FlagSet: flag.NewFlagSet("", flag.ContinueOnError), usage: usage, output: "text", forms: []string{"text", "json"}}
	f.choices, f.rows = map[string][]string{}, map[string]flagHelp{}
	f.SetOutput(io.Discard)
	f.text(&f.output, "output", "FORMAT", "Output format: text or json. Default text.")
	return f
}

func (f *flags) text(target *string, name, arg, help string) {
	f.StringVar(target, name, *target, "")
	f.describe(name, arg, help)
}

func (f *flags) boolean(target *bool, name, help string) {
	f.BoolVar(target, name, false, "")
	f.describe(name, "", help)
}

// parse reads flags and operands in any order. If help was requested, it prints the help and
// returns false for proceed. A command must have no effect before it calls parse, because completion
// runs it up to this point.
func (f *flags) parse(out io.Writer, args []string) (operands []string, proceed bool, err error) {
	if c, ok := out.(*flagCollector); ok {
		c.flags = f
		return nil, false, nil
	}
	for {
		if err := f.Parse(args); errors.Is(err, flag.ErrHelp) {
			f.printHelp(out)
			return nil, false, nil
		} else if err != nil {
			return nil, false, misuse("%s", strings.Replace(err.Error(), "flag provided but not defined: -", "unknown flag -", 1))
		}
		if f.NArg() == 0 {
			break
		}
		operands, args = append(operands, f.Arg(0)), f.Args()[1:]
	}
	if !slices.Contains(f.forms, f.output) {
		return nil, false, misuse("--output %q: must be one of %s", f.output, strings.Join(f.forms, ", "))
	}
	return operands, true, nil
}
