package command

import (
	"context"
	"flag"
	"fmt"
	"io"
	"reflect"
	"regexp"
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
// Commands and operands come from the synopses in the help, and flags from the commands' own flag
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
		return p.commandCandidates(ctx), false
	}
	if slices.Contains(before, "--") {
		return nil, true // The remaining arguments belong to another program.
	}
	path := before[:1]
	if len(before) > 1 && slices.Contains(nextInSynopses(help, path), before[1]) {
		path = before[:2]
	}
	f := p.flagsOf(ctx, path)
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
	for _, next := range nextInSynopses(help+f.usage, operands) {
		switch {
		case next == "JOB":
			all = append(all, p.jobCandidates(ctx, values)...)
		case next == "COMMAND":
			all = append(all, p.commandCandidates(ctx)...)
		case isPath(next):
			files = true
		case !isPlaceholder(next):
			all = append(all, candidate{value: next})
		}
	}
	return all, files
}

// flagCollector takes the place of Stdout, and receives the flags of a command from flags.parse.
type flagCollector struct {
	io.Writer
	flags *flags
}

// flagsOf returns the flags of a command or subcommand without running it. The result has no
// documented flags if the command is unknown.
func (p *Program) flagsOf(ctx context.Context, path []string) *flags {
	collector := &flagCollector{Writer: io.Discard, flags: newFlags("")}
	collector.flags.rows = nil
	silent := *p
	silent.Stdout, silent.Stderr = collector, io.Discard
	if do := silent.command(path[0]); do != nil {
		// A command that fails has no flags to offer.
		_ = do(ctx, slices.Concat(path[1:], []string{"--help"}))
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

// splitRow returns the parts of a flag's help: the flag with its dashes, the placeholder of its value,
// and the description.
func splitRow(row string) (name, placeholder, description string) {
	head, description, _ := strings.Cut(strings.TrimSpace(row), "\n")
	name, placeholder, _ = strings.Cut(head, " ")
	return name, placeholder, description
}

func (f *flags) flagCandidates() []candidate {
	all := []candidate{{"--help", "Show the help"}}
	for _, row := range f.rows {
		name, _, description := splitRow(row)
		all = append(all, candidate{name, firstSentence(description)})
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
	declared := f.Lookup(name)
	for _, row := range f.rows {
		// A short form has no row, and shares its variable with the long form.
		long, placeholder, _ := splitRow(row)
		other := f.Lookup(strings.TrimLeft(long, "-"))
		files = files || isPath(placeholder) && declared != nil && other != nil && sameVariable(declared.Value, other.Value)
	}
	return all, files
}

// sameVariable reports whether two flag values are pointers to one variable.
func sameVariable(a, b flag.Value) bool {
	return reflect.TypeOf(a).Comparable() && a == b
}

func (p *Program) commandCandidates(ctx context.Context) (all []candidate) {
	for _, name := range nextInSynopses(help, nil) {
		_, description, _ := strings.Cut(p.flagsOf(ctx, []string{name}).usage, "\n\n")
		description, _, _ = strings.Cut(firstSentence(description), ": ")
		all = append(all, candidate{name, description})
	}
	return all
}

// jobCandidates returns the names of the local jobs, or of the jobs at --address if values has that
// flag. It ignores errors, because completion has no place to show them.
func (p *Program) jobCandidates(ctx context.Context, values map[string]string) (all []candidate) {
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

// synopsis matches a line of help that shows a command line. Its group holds the words up to the end
// of the line or the gap before a description.
var synopsis = regexp.MustCompile(`(?m)^(?:Usage:)? +weir((?: \S+)+)`)

// nextInSynopses returns the keywords and placeholders that follow operands in the synopses in text.
// operands begins with the command.
func nextInSynopses(text string, operands []string) (next []string) {
	for _, match := range synopsis.FindAllStringSubmatch(text, -1) {
		next = append(next, nextInSynopsis(strings.Fields(match[1]), operands)...)
	}
	return next
}

func nextInSynopsis(terms, operands []string) []string {
	for _, term := range terms {
		repeats := strings.Contains(term, "...")
		term = strings.Trim(term, "[].")
		alternatives := strings.Split(term, "|")
		switch {
		case term == "flags" || strings.HasPrefix(term, "-"):
			return nil
		case len(operands) == 0 || repeats:
			return alternatives
		case !isPlaceholder(term) && !slices.Contains(alternatives, operands[0]):
			return nil
		}
		operands = operands[1:]
	}
	return nil
}

func isPlaceholder(term string) bool { return term == strings.ToUpper(term) }

func isPath(placeholder string) bool {
	return slices.Contains([]string{"PATH", "DIR", "FILE", "PROGRAM"}, placeholder)
}

// firstSentence returns the first sentence of a description on one line, without its full stop.
func firstSentence(text string) string {
	sentence, _, _ := strings.Cut(strings.Join(strings.Fields(text), " ")+" ", ". ")
	return strings.TrimSpace(sentence)
}
