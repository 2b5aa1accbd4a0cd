package command

import (
	"context"
	"fmt"
	"slices"
	"strings"
)

// command is a row of the table from which dispatch, help and completion work.
type command struct {
	// name has two words for a subcommand.
	name     string
	operands []operand
	// mainFlags follows the operands in the overview.
	mainFlags string
	summary   string
	// run receives the arguments after the name. If it is nil, the parent command runs the subcommand.
	run func(*Program, context.Context, []string) error
}

// operand is an argument that is not a flag.
type operand struct {
	// text stands for the operand in the overview.
	text string
	// Completion offers file names if isPath is true, and otherwise the result of candidates, which may be
	// nil. flags holds the flags before the cursor.
	isPath     bool
	candidates func(ctx context.Context, p *Program, flags map[string]string) []candidate
	// repeats is true for a last operand that may be given several times.
	repeats bool
}

// commands returns the table. A subcommand follows its parent.
func commands() []command {
	job := func(text string) operand { return operand{text: text, candidates: jobCandidates} }
	path := func(text string) operand { return operand{text: text, isPath: true} }
	return []command{
		{"list", nil, "", "list the running jobs on this machine", (*Program).list},
		{"status", []operand{job("[JOB]")}, "[--watch]", "show a job's health, rates and lag", (*Program).status},
		{"dashboard", []operand{job("JOB")}, "", "print a dashboard's link; on Flink, serve it", (*Program).dashboard},
		{"savepoint", []operand{job("JOB"), path("[DIR]")}, "", "take a savepoint; --dispose PATH deletes one", (*Program).savepoint},
		{"checkpoint", []operand{job("JOB")}, "", "trigger an additional checkpoint", (*Program).checkpoint},
		{"stop", []operand{job("JOB")}, "[--drain]", "stop a job with a savepoint", (*Program).stop},
		{"cancel", []operand{job("JOB")}, "", "cancel a job without a snapshot", (*Program).cancel},
		{"checkpoints", []operand{path("DIR")}, "", "show a job's attempts and snapshots", (*Program).checkpoints},
		{"inspect", []operand{path("PATH")}, "[--state S]", "show a snapshot, or the entries of one state", (*Program).inspect},
		{"diff", []operand{path("PATH"), path("PATH")}, "", "compare two snapshots", (*Program).diff},
		{"verify", []operand{{text: "PATH...", isPath: true, repeats: true}}, "", "check whole snapshots for corruption", (*Program).verify},
		{"regroup", []operand{path("PATH"), path("DIR")}, "", "copy a snapshot with another max parallelism", (*Program).regroup},
		{"check", []operand{path("PROGRAM")}, "-s PATH", "check that a job can restore a snapshot", (*Program).check},
		{"kafka-transactions", nil, "", "work on the open Kafka transactions of jobs", (*Program).transactions},
		{"kafka-transactions list", nil, "", "list transactions and what each waits for", nil},
		{"kafka-transactions commit", nil, "", "show the consequences, then commit", nil},
		{"kafka-transactions abort", nil, "", "show the consequences, then abort", nil},
		{"postgres-slots", nil, "", "work on the replication slots of jobs", (*Program).listSlots},
		{"postgres-slots list", nil, "", "list slots and the WAL that each retains", (*Program).listSlots},
		{"postgres-slots drop", []operand{{text: "SLOT"}}, "", "drop a slot and its publication", (*Program).dropSlot},
		{"dev", nil, "", "run a local Kafka broker for development", (*Program).devServe},
		{"dev produce", []operand{{text: "TOPIC"}}, "", "write lines to a topic of that broker", (*Program).devProduce},
		{"dev consume", []operand{{text: "TOPIC"}}, "", "print a topic of that broker", (*Program).devConsume},
		{"dev topics", nil, "", "list the topics of that broker", (*Program).devTopics},
		{"completion", []operand{{text: "bash|zsh|fish", candidates: shellCandidates}}, "", "print a script for shell completion", (*Program).completion},
		{"version", nil, "", "print the Weir version and its storages", (*Program).version},
		{"help", []operand{{text: "[COMMAND]", candidates: topicCandidates}}, "", "show the help of a command", (*Program).help},
	}
}

// findCommand returns the command that runs args, and the arguments after its name.
func findCommand(args []string) (c command, rest []string, ok bool) {
	for _, c := range slices.Backward(commands()) {
		if words := strings.Fields(c.name); c.run != nil && slices.Equal(words, args[:min(len(words), len(args))]) {
			return c, args[len(words):], true
		}
	}
	return command{}, nil, false
}

// subcommands returns the words that may follow parent, or the commands if parent is empty.
func subcommands(parent ...string) (all []candidate) {
	for _, c := range commands() {
		if words := strings.Fields(c.name); slices.Equal(words[:len(words)-1], parent) {
			all = append(all, candidate{words[len(words)-1], c.summary})
		}
	}
	return all
}

// listSubcommands returns the result of subcommands as "a, b and c".
func listSubcommands(parent ...string) string {
	var names []string
	for _, c := range subcommands(parent...) {
		names = append(names, c.value)
	}
	return strings.Join(names[:len(names)-1], ", ") + " and " + names[len(names)-1]
}

func (p *Program) dispatch(ctx context.Context, args []string) error {
	if len(args) == 0 {
		fmt.Fprint(p.Stderr, overview())
		return misuse("no command")
	}
	switch args[0] {
	case "-h", "-help", "--help":
		return p.help(ctx, args[1:])
	case "-version", "--version":
		return p.version(ctx, args[1:])
	case completeCommand:
		return p.complete(ctx, args[1:])
	}
	if c, rest, ok := findCommand(args); ok {
		return c.run(p, ctx, rest)
	}
	return misuse("unknown command %q; commands are %s", args[0], listSubcommands())
}

func (p *Program) help(ctx context.Context, args []string) error {
	switch c, _, ok := findCommand(args); {
	case len(args) == 0 || c.name == "help":
		fmt.Fprint(p.Stdout, overview())
		return nil
	case ok:
		return c.run(p, ctx, []string{"--help"})
	}
	return misuse("unknown help topic %q", args[0])
}

// overview returns the help of the program.
func overview() string {
	var rows strings.Builder
	for _, c := range commands() {
		synopsis := c.name
		for _, o := range c.operands {
			synopsis += " " + o.text
		}
		fmt.Fprintf(&rows, "  weir %-27s %s\n", synopsis+" "+c.mainFlags, c.summary)
	}
	return `weir controls running jobs and inspects their snapshots, ledgers and Kafka
transactions.

Usage:
` + rows.String() + `
Exit codes: 0 success, 1 failed or refused, 2 usage error. verify and
checkpoints --verify also exit with 1 if a snapshot is corrupt, and diff if the
snapshots differ.
`
}
