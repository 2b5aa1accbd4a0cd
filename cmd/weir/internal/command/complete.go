package command

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/control/discovery"
)

const (
	// completeCommand is the hidden command that the completion scripts call.
	completeCommand = "__complete"
	// filesDirective is the line that tells the shell to complete a file name.
	filesDirective = ":files"
	// completeTimeout limits the query of --address, during which the shell does not respond.
	completeTimeout = 2 * time.Second
)

// candidate is a word that completion offers. description may be empty.
type candidate struct{ value, description string }

// complete prints the candidates for the last of words, which are the arguments up to the cursor. It
// prints one per line, with a description after a tab if there is one, or filesDirective alone.
//
// Commands and operands come from the table of commands, and flags from the commands' own flag
// sets, so a new command or flag needs no change here.
func (p *Program) complete(ctx context.Context, words []string) error {
	if len(words) == 0 {
		return misuse("%s needs the word to complete, which may be empty", completeCommand)
	}
	current := words[len(words)-1]
	candidates, files := p.candidates(ctx, words[:len(words)-1], current)
	if files {
		_, err := fmt.Fprintln(p.Stdout, filesDirective)
		return err
	}
	var out strings.Builder
	seen := map[string]bool{}
	for _, c := range candidates {
		if strings.HasPrefix(c.value, current) && !seen[c.value] && c.value == printable.Line(c.value) {
			seen[c.value] = true
			fmt.Fprintln(&out, strings.TrimSuffix(c.value+"\t"+c.description, "\t"))
		}
	}
	_, err := io.WriteString(p.Stdout, out.String())
	return err
}

// candidates returns the words that may follow before, or reports that a file name follows.
func (p *Program) candidates(ctx context.Context, before []string, current string) (all []candidate, files bool) {
	if len(before) == 0 {
		return subcommands(), false
	}
	if slices.Contains(before, "--") {
		return nil, true // The remaining arguments belong to another program.
	}
	f := p.flagsOf(ctx, before)
	operands, values, open := f.scan(before)
	if name, _, ok := strings.Cut(current, "="); open == "" && ok && strings.HasPrefix(name, "-") {
		return f.valueCandidates(strings.TrimLeft(name, "-"), name+"=")
	}
	switch {
	case open != "":
		return f.valueCandidates(open, "")
	case strings.HasPrefix(current, "-"):
		return f.flagCandidates(), false
	}
	c, given, _ := findCommand(operands)
	for i, o := range c.operands {
		switch {
		case i != len(given) && !o.repeats:
		case o.candidates != nil:
			return o.candidates(ctx, p, values), false
		default:
			return nil, o.isPath
		}
	}
	return subcommands(operands...), false
}

// flagCollector takes the place of Stdout, and receives the flags of a command from flags.parse.
type flagCollector struct {
	io.Writer
	flags *flags
}

// flagsOf returns the flags of the command that args begin with, without running it. The result has no
// documented flags if the command is unknown.
func (p *Program) flagsOf(ctx context.Context, args []string) *flags {
	collector := &flagCollector{Writer: io.Discard, flags: newFlags("")}
	collector.flags.rows = nil
	silent := *p
	silent.Stdout, silent.Stderr = collector, io.Discard
	if c, rest, ok := findCommand(args); ok && c.name != "help" {
		// A command that fails has no flags to offer.
		_ = c.run(&silent, ctx, slices.Concat(rest, []string{"--help"}))
	}
	return collector.flags
}

// scan separates operands from flags, and accepts any input. open is the name of the last flag if its
// value is still missing.
func (f *flags) scan(words []string) (operands []string, values map[string]string, open string) {
	values = map[string]string{}
	for _, word := range words {
		name, value, hasValue := strings.Cut(strings.TrimLeft(word, "-"), "=")
		switch {
		case open != "":
			values[open], open = word, ""
		case !strings.HasPrefix(word, "-"):
			operands = append(operands, word)
		case hasValue:
			values[name] = value
		case f.takesValue(name):
			open = name
		}
	}
	return operands, values, open
}

func (f *flags) takesValue(name string) bool {
	declared := f.Lookup(name)
	if declared == nil {
		return false
	}
	b, ok := declared.Value.(interface{ IsBoolFlag() bool })
	return !ok || !b.IsBoolFlag()
}

func (f *flags) flagCandidates() []candidate {
	all := []candidate{{"--help", "Show the help"}}
	for name, h := range f.rows {
		all = append(all, candidate{dashed(name), firstSentence(h.description)})
	}
	slices.SortFunc(all, func(a, b candidate) int { return strings.Compare(a.value, b.value) })
	return all
}

// valueCandidates returns the values of a flag, each after prefix.
func (f *flags) valueCandidates(name, prefix string) (all []candidate, files bool) {
	choices := f.choices[name]
	if name == "output" {
		choices = f.forms
	}
	for _, choice := range choices {
		all = append(all, candidate{value: prefix + choice})
	}
	return all, slices.Contains([]string{"PATH", "DIR", "FILE"}, f.rows[cmp.Or(f.long[name], name)].placeholder)
}

func topicCandidates(context.Context, *Program, map[string]string) []candidate { return subcommands() }

func shellCandidates(context.Context, *Program, map[string]string) []candidate {
	return []candidate{{value: "bash"}, {value: "zsh"}, {value: "fish"}}
}

// jobCandidates returns the names of the local jobs, or of the jobs at --address if values has that
// flag. It ignores errors, because completion has no place to show them.
func jobCandidates(ctx context.Context, p *Program, values map[string]string) (all []candidate) {
	f := newFlags("")
	var where addressFlag
	where.declare(f)
	for name, value := range values {
		_ = f.Set(name, value) // It fails for the command's other flags.
	}
	if where.address == "" {
		entries, _ := discovery.List(p.RuntimeDirs)
		for _, e := range entries {
			all = append(all, candidate{value: e.Job})
		}
		return all
	}
	ctx, cancel := context.WithTimeout(ctx, completeTimeout)
	defer cancel()
	jobs, _ := p.jobs(ctx, where)
	for _, j := range jobs {
		all = append(all, candidate{value: j.Name})
	}
	return all
}

// firstSentence returns the first sentence of a description on one line, without its full stop.
func firstSentence(text string) string {
	sentence, _, _ := strings.Cut(strings.Join(strings.Fields(text), " ")+" ", ". ")
	return strings.TrimSpace(sentence)
}
