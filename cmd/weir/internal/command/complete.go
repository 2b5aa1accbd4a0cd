package command

import (
	"context"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/control/discovery"
)

// completeTimeout limits the query of --address, during which the shell does not respond.
const completeTimeout = 2 * time.Second

var completePath = cobra.FixedCompletions(nil, cobra.ShellCompDirectiveDefault)

func oneOf(values ...string) cobra.CompletionFunc {
	return cobra.FixedCompletions(values, cobra.ShellCompDirectiveNoFileComp)
}

// inOrder completes each operand with its own function, and offers nothing after the last.
func inOrder(operands ...cobra.CompletionFunc) cobra.CompletionFunc {
	return func(c *cobra.Command, given []string, prefix string) ([]string, cobra.ShellCompDirective) {
		if len(given) >= len(operands) {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return operands[len(given)](c, given, prefix)
	}
}

// registerCompletions makes completion offer the choices of each flag, or file names.
func (f *flags) registerCompletions() {
	for name, h := range f.rows {
		complete := oneOf(f.choices[name]...)
		if slices.Contains([]string{"PATH", "DIR", "FILE"}, h.placeholder) {
			complete = completePath
		}
		_ = f.command.RegisterFlagCompletionFunc(name, complete) // It fails only for an unknown or repeated name.
	}
}

func (p *Program) completeTopic(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
	return p.subcommands(), cobra.ShellCompDirectiveNoFileComp
}

// completeJob offers the names of the local jobs, or of the jobs at --address. It ignores errors, because
// completion has no place to show them.
func (p *Program) completeJob(c *cobra.Command, _ []string, _ string) (names []string, _ cobra.ShellCompDirective) {
	f := newFlags(&cobra.Command{})
	var where addressFlag
	where.declare(f)
	c.Flags().Visit(func(given *pflag.Flag) {
		_ = f.Set(given.Name, given.Value.String()) // It fails for the command's other flags.
	})
	if where.address == "" {
		entries, _ := discovery.List(p.RuntimeDirs)
		for _, e := range entries {
			names = append(names, e.Job)
		}
	} else {
		ctx, cancel := context.WithTimeout(c.Context(), completeTimeout)
		defer cancel()
		jobs, _ := p.jobs(ctx, where)
		for _, j := range jobs {
			names = append(names, j.Name)
		}
	}
	// A line end or a tab in a name would be read as part of cobra's protocol.
	names = slices.DeleteFunc(names, func(name string) bool { return name != printable.Line(name) })
	slices.Sort(names)
	return slices.Compact(names), cobra.ShellCompDirectiveNoFileComp
}
