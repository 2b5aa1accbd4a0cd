package command

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// command is a row of the table from which dispatch, help and completion work.
type command struct {
	// name has two words for a subcommand.
	name string
	// synopsis and summary follow the name in the overview. usage precedes the flags in the command's help.
	synopsis, summary, usage string
	// declare declares the command's flags. It must have no other effect, because each run calls it for all commands.
	declare func(*flags) action
	// complete completes the operands. It may be nil.
	complete cobra.CompletionFunc
}

// action runs a command after its flags are parsed. operands are the arguments that are not flags.
type action func(ctx context.Context, operands []string) error

// commands returns the table. A subcommand follows its parent.
func (p *Program) commands() []command {
	job, path := inOrder(p.completeJob), completePath
	return []command{
		{"list", "", "list the running jobs on this machine", listUsage, p.list, nil},
		{"status", "[JOB] [--watch]", "show a job's health, rates and lag", statusUsage, p.status, job},
		{"dashboard", "JOB", "print a dashboard's link; on Flink, serve it", dashboardUsage, p.dashboard, job},
		{"savepoint", "JOB [DIR]", "take a savepoint; --dispose PATH deletes one", savepointUsage, p.savepoint, inOrder(job, path)},
		{"checkpoint", "JOB", "trigger an additional checkpoint", checkpointUsage, p.checkpoint, job},
		{"stop", "JOB [--drain]", "stop a job with a savepoint", stopUsage, p.stop, job},
		{"cancel", "JOB", "cancel a job without a snapshot", cancelUsage, p.cancel, job},
		{"checkpoints", "DIR", "show a job's attempts and snapshots", checkpointsUsage, p.checkpoints, inOrder(path)},
		{"inspect", "PATH [--state S]", "show a snapshot, or the entries of one state", inspectUsage, p.inspect, inOrder(path)},
		{"diff", "PATH PATH", "compare two snapshots", diffUsage, p.diff, inOrder(path, path)},
		{"verify", "PATH...", "check whole snapshots for corruption", verifyUsage, p.verify, path},
		{"regroup", "PATH DIR", "copy a snapshot with another max parallelism", regroupUsage, p.regroup, inOrder(path, path)},
		{"check", "PROGRAM -s PATH", "check that a job can restore a snapshot", checkUsage, p.check, path},
		{"kafka-transactions", "", "work on the open Kafka transactions of jobs", transactionsUsage, p.transactions, nil},
		{"kafka-transactions list", "", "list transactions and what each waits for", transactionsUsage, p.transactions, nil},
		{"kafka-transactions commit", "", "show the consequences, then commit", transactionsUsage, p.transactions, nil},
		{"kafka-transactions abort", "", "show the consequences, then abort", transactionsUsage, p.transactions, nil},
		{"postgres-slots", "", "work on the replication slots of jobs", listSlotsUsage, p.listSlots, nil},
		{"postgres-slots list", "", "list slots and the WAL that each retains", listSlotsUsage, p.listSlots, nil},
		{"postgres-slots drop", "SLOT", "drop a slot and its publication", dropSlotUsage, p.dropSlot, nil},
		{"dev", "", "run a local Kafka broker for development", devUsage, p.devServe, nil},
		{"dev produce", "TOPIC", "write lines to a topic of that broker", devProduceUsage, p.devProduce, nil},
		{"dev consume", "TOPIC", "print a topic of that broker", devConsumeUsage, p.devConsume, nil},
		{"dev topics", "", "list the topics of that broker", devTopicsUsage, p.devTopics, nil},
		{"completion", "bash|zsh|fish", "print a script for shell completion", completionUsage, p.completion, inOrder(oneOf("bash", "zsh", "fish"))},
		{"version", "", "print the Weir version and its storages", versionUsage, p.version, nil},
		{"help", "[COMMAND]", "show the help of a command", helpUsage, p.help, inOrder(p.completeTopic)},
	}
}

// subcommands returns the words that may follow parent, or the commands if parent is empty.
func (p *Program) subcommands(parent ...string) (names []string) {
	for _, c := range p.commands() {
		if words := strings.Fields(c.name); slices.Equal(words[:len(words)-1], parent) {
			names = append(names, words[len(words)-1])
		}
	}
	return names
}

// listSubcommands returns the result of subcommands as "a, b and c".
func (p *Program) listSubcommands(parent ...string) string {
	names := p.subcommands(parent...)
	return strings.Join(names[:len(names)-1], ", ") + " and " + names[len(names)-1]
}

const helpUsage = "Usage: weir help [COMMAND]\n"

func (p *Program) help(f *flags) action {
	f.omitOutput()
	return func(_ context.Context, operands []string) error {
		topic, _, err := f.command.Root().Find(operands)
		switch {
		case len(operands) == 0, topic == f.command:
			fmt.Fprint(p.Stdout, p.overview())
			return nil
		case err != nil, !topic.HasParent():
			return misuse("unknown help topic %q", operands[0])
		}
		return topic.Help()
	}
}

// overview returns the help of the program.
func (p *Program) overview() string {
	var rows strings.Builder
	for _, c := range p.commands() {
		fmt.Fprintf(&rows, "  weir %-27s %s\n", c.name+" "+c.synopsis, c.summary)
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
