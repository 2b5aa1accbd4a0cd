package command

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// dispatch runs the command that args name.
func (p *Program) dispatch(ctx context.Context, args []string) error {
	if len(args) == 0 {
		fmt.Fprint(p.Stderr, p.overview())
		return misuse("no command")
	}
	switch args[0] {
	case "-h", "-help", "--help":
		args = append([]string{"help"}, args[1:]...)
	case "-version", "--version":
		args = append([]string{"version"}, args[1:]...)
	}
	root := p.newRoot()
	if args[0] != cobra.ShellCompRequestCmd && args[0] != cobra.ShellCompNoDescRequestCmd {
		found, _, err := root.Find(args)
		if err != nil || found == root {
			return misuse("unknown command %q; commands are %s", args[0], p.listSubcommands())
		}
		args = normalizeDashes(found.Flags(), args)
	}
	root.SetArgs(args)
	return root.ExecuteContext(ctx)
}

// newRoot returns the table of commands as cobra's tree. Errors are left to Program.run, which redacts them.
func (p *Program) newRoot() *cobra.Command {
	root := &cobra.Command{Use: "weir", SilenceErrors: true, SilenceUsage: true}
	root.SetOut(p.Stdout)
	root.SetErr(p.Stderr)
	root.SetFlagErrorFunc(func(_ *cobra.Command, err error) error { return usageError{err} })
	root.CompletionOptions.SetDefaultShellCompDirective(cobra.ShellCompDirectiveNoFileComp)
	byName := map[string]*cobra.Command{"": root}
	for _, row := range p.commands() {
		words := strings.Fields(row.name)
		parent := strings.Join(words[:len(words)-1], " ")
		byName[row.name] = p.newCommand(words[len(words)-1], row)
		byName[parent].AddCommand(byName[row.name])
	}
	root.SetHelpCommand(byName["help"])
	return root
}

func (p *Program) newCommand(word string, row command) *cobra.Command {
	c := &cobra.Command{Use: word, Short: row.summary, ValidArgsFunction: row.complete}
	f := newFlags(c)
	run := row.declare(f)
	f.registerCompletions()
	c.SetHelpFunc(func(*cobra.Command, []string) { f.printHelp(p.Stdout, row.usage) })
	c.RunE = func(c *cobra.Command, operands []string) error {
		if formats := f.choices["output"]; !slices.Contains(formats, f.output) {
			return misuse("--output %q: must be one of %s", f.output, strings.Join(formats, ", "))
		}
		return run(c.Context(), operands)
	}
	return c
}
