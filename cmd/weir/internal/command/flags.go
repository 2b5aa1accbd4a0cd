package command

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// flags is the flag set of one command.
type flags struct {
	*pflag.FlagSet
	command *cobra.Command
	// rows holds the help of each flag, by name.
	rows   map[string]flagHelp
	output string
	// choices holds, by flag name, the values that completion offers. Those of --output are also its valid values.
	choices map[string][]string
}

// flagHelp describes a flag. placeholder stands for its value, and is empty for a boolean.
type flagHelp struct{ placeholder, description string }

func newFlags(c *cobra.Command) *flags {
	f := &flags{FlagSet: c.Flags(), command: c, output: "text", rows: map[string]flagHelp{}}
	f.choices = map[string][]string{"output": {"text", "json"}}
	f.text(&f.output, "output", "FORMAT", "Output format: text or json. Default text.")
	return f
}

// omitOutput hides --output, for a command that prints only text.
func (f *flags) omitOutput() {
	f.choices["output"] = []string{"text"}
	f.Lookup("output").Hidden = true
}

// describe sets the help of a declared flag. Completion shows its first sentence.
func (f *flags) describe(name, placeholder, description string) {
	f.rows[name] = flagHelp{placeholder, description}
	f.Lookup(name).Usage, _, _ = strings.Cut(description+" ", ". ")
}

func (f *flags) text(target *string, name, arg, help string) {
	f.StringVar(target, name, *target, "")
	f.describe(name, arg, help)
}

func (f *flags) boolean(target *bool, name, help string) {
	f.BoolVar(target, name, false, "")
	f.describe(name, "", help)
}

func (f *flags) printHelp(out io.Writer, usage string) {
	var rows []string
	for name, h := range f.rows {
		if !f.Lookup(name).Hidden {
			rows = append(rows, fmt.Sprintf("  %s\n        %s\n", strings.TrimSpace(dashed(name)+" "+h.placeholder), h.description))
		}
	}
	slices.Sort(rows)
	fmt.Fprint(out, usage)
	if len(rows) > 0 {
		fmt.Fprintf(out, "\nFlags:\n%s", strings.Join(rows, ""))
	}
}

// dashed returns a flag as the help spells it.
func dashed(name string) string {
	if len(name) == 1 {
		return "-" + name
	}
	return "--" + name
}

// normalizeDashes gives each long flag in args two dashes. Like a job, the tool accepts one dash,
// whereas cobra would silently read -strict as -s trict.
func normalizeDashes(declared *pflag.FlagSet, args []string) []string {
	args = slices.Clone(args)
	for i := 0; i < len(args) && args[i] != "--"; i++ {
		word, isFlag := strings.CutPrefix(args[i], "-")
		if !isFlag {
			continue
		}
		name, _, hasValue := strings.Cut(strings.TrimPrefix(word, "-"), "=")
		if len(name) > 1 && word[0] != '-' {
			args[i] = "-" + args[i]
		}
		flag := declared.Lookup(name)
		if len(name) == 1 {
			flag = declared.ShorthandLookup(name)
		}
		if flag != nil && flag.NoOptDefVal == "" && !hasValue {
			i++ // The flag's value may begin with a dash too.
		}
	}
	return args
}
