package command

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/connector/twophase"
	"github.com/weirstream/weir/internal/base/humanize"
	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/jobcontext"
)

const transactionsUsage = `Usage: weir kafka-transactions list|commit|abort [flags]

List the open transactions of exactly-once sinks by lineage, with what each is
waiting for, or commit or abort them manually. Do that when a job will never run
again, or when an abandoned transaction blocks readers. Only transactional ids of
the form <prefix>.<lineage>.<attempt>.<sink>.<subtask>.<slot> are considered.

With --checkpoint-dir, weir determines which transactions a snapshot lists. Commit
those and abort the others, as recovery would. The job must be stopped for commit
and abort, and cannot start while they run. Both commands show the consequences
before they change anything.

Configure brokers, TLS and SASL as for a job: with the kafka.* keys in --config,
in the environment (such as WEIR_KAFKA_SASL_PASSWORD) or with -D.
`

// transactionFlags select transactions and hold the user's confirmations.
type transactionFlags struct {
	servers, dir, job   string
	prefix, lineage, id string
	timeout             time.Duration
	// commit is true for the command commit.
	commit           bool
	all, yes         bool
	acceptLoss       bool
	acceptDuplicates bool
	output           string
}

func (p *Program) transactions(f *flags) action {
	t := transactionFlags{timeout: 30 * time.Second}
	var connection kafkaFlags
	connection.declare(f)
	f.text(&t.dir, "checkpoint-dir", "DIR", "The checkpoint directory, or the directory of one job in it.")
	f.text(&t.job, "job", "NAME", "Select the transactions of this job in the checkpoint directory.")
	f.text(&t.prefix, "prefix", "P", "Select the transactions with this prefix (the argument of kafka.ExactlyOnce or kafka.TwoPhase).")
	f.text(&t.lineage, "lineage", "L", "Select the transactions of this lineage.")
	f.text(&t.id, "id", "ID", "Select the transaction with this transactional id.")
	f.DurationVar(&t.timeout, "timeout", t.timeout, "")
	f.describe("timeout", "D", "How long to wait for all brokers to respond. Default 30s.")
	// The help of kafka-transactions itself lists the flags of all its commands.
	command := f.command.Name()
	isParent := command == "kafka-transactions"
	if isParent || command == "list" {
		f.boolean(&t.all, "all", "For list: include ended transactions that the brokers still remember.")
	}
	if isParent || command != "list" {
		f.boolean(&t.yes, "yes", "For commit and abort: do not ask for confirmation.")
		f.boolean(&t.acceptLoss, "accept-loss", "For abort: also abort transactions that a snapshot lists or may list, and that are not known to have a copy. For commit: also commit transactions that follow an uncommitted one. Output is permanently lost.")
		f.boolean(&t.acceptDuplicates, "accept-duplicates", "For commit: also commit transactions that no snapshot is known to list. If the job is restarted, their output is published twice.")
	}
	return func(ctx context.Context, operands []string) error {
		t.output, t.commit = f.output, command == "commit"
		switch {
		case isParent && len(operands) == 0:
			return misuse("kafka-transactions needs a command: list, commit or abort")
		case isParent:
			return misuse("unknown command kafka-transactions %s; commands are %s", operands[0], p.listSubcommands(command))
		case len(operands) > 0:
			return misuse("unexpected argument %q", operands[0])
		case t.job != "" && t.dir == "":
			return misuse("--job needs --checkpoint-dir")
		}
		settings, err := connection.settings(p.Environ)
		if err != nil {
			return usageError{err}
		}
		ctx, t.servers = jobcontext.With(ctx, func(v *jobcontext.Values) { v.Kafka = settings }), strings.Join(settings.Brokers, ",")
		p = p.redacting()
		if command == "list" {
			return p.listTransactions(ctx, t)
		}
		return p.endTransactions(ctx, t)
	}
}

// txnScan is the result of querying the brokers and reading the checkpoint directory.
type txnScan struct {
	// entries are the transactions that the flags select.
	entries []txnInfo
	listed  []kafka.ListedTransaction
	lines   []*recovery.Timeline
}

// find returns the transactions that the flags select. locked is true if this process holds the
// locks of the jobs.
func (t transactionFlags) find(ctx context.Context, tool *kafka.Transactions, dir *directory, locked bool) (*txnScan, error) {
	p := &txnScan{}
	known := newTxnIndex(nil, nil, nil)
	if dir != nil {
		var err error
		if p.lines, err = dir.inspect(ctx, false); err != nil {
			return nil, err
		}
		claimants, err := dir.claimants(ctx)
		if err != nil {
			return nil, err
		}
		runs := map[string]bool{}
		if !locked {
			if runs, err = dir.running(withCopies(dir.jobs, claimants)); err != nil {
				return nil, err
			}
		}
		known = newTxnIndex(p.lines, claimants, runs)
	}
	selected := func(id, prefix string, n twophase.Name) bool {
		return (t.id == "" || t.id == id) && (t.prefix == "" || t.prefix == prefix || twophase.Unescape(t.prefix) == prefix) && (t.lineage == "" || t.lineage == n.Lineage) &&
			(t.job == "" || known.jobs[n.Lineage] != nil || known.unclaimed[n.Lineage] != nil)
	}
	var err error
	p.listed, err = tool.List(ctx, t.all || t.commit || dir != nil || t.id != "", func(prefix string, n twophase.Name) bool { return selected(t.id, prefix, n) })
	if err != nil {
		return nil, err
	}
	for _, l := range p.listed {
		if selected(l.ID, l.Prefix, l.Name) && (l.Open() || t.all || t.id != "") {
			p.entries = append(p.entries, known.infoOf(l))
		}
	}
	for _, e := range known.ended(p.listed) {
		if selected(e.ID, e.Prefix, e.Name) {
			p.entries = slices.DeleteFunc(p.entries, func(o txnInfo) bool { return o.ID == e.ID && !o.Open() })
			p.entries = append(p.entries, e)
		}
	}
	if t.id != "" && len(p.entries) == 0 {
		return nil, fmt.Errorf("the brokers at %s know no transaction of an exactly-once sink with id %q", t.servers, t.id)
	}
	sortEntries(p.entries)
	for i, e := range p.entries {
		if t.commit && e.Open() {
			p.entries[i].predecessors = known.predecessors(e, p.listed)
		}
	}
	return p, nil
}

func (p *Program) openTransactions(ctx context.Context, t transactionFlags) (*kafka.Transactions, *directory, error) {
	var dir *directory
	if t.dir != "" {
		var err error
		if dir, err = p.openDirectory(ctx, t.dir, t.job); err != nil {
			return nil, nil, err
		}
		if _, ok := dir.blobs.(locker); !ok {
			fmt.Fprintf(p.Stderr, "weir: %s does not support locks, so a running job cannot be detected: make sure that the job is stopped before you commit or abort\n", dir.blobs)
		}
	}
	return kafka.NewTransactions(kafka.StartTimeout(t.timeout)), dir, nil
}

func (p *Program) listTransactions(ctx context.Context, t transactionFlags) error {
	tool, dir, err := p.openTransactions(ctx, t)
	if err != nil {
		return err
	}
	defer tool.Close()
	found, err := t.find(ctx, tool, dir, false)
	if err != nil {
		return err
	}
	if t.output == "json" {
		return p.writeEntries(found.entries)
	}
	p.writeTransactions(found.entries)
	return nil
}

// endTransactions commits or aborts the selected transactions. If any of them needs a flag that is
// missing, the whole command is refused. Otherwise each is tried, even after a failure.
func (p *Program) endTransactions(ctx context.Context, t transactionFlags) error {
	if t.id == "" && t.lineage == "" && t.prefix == "" && t.job == "" {
		return misuse("select transactions with --id, --lineage, --prefix or --job")
	}
	if !t.yes && (!p.Interactive || t.output == "json") {
		return misuse("cannot prompt for confirmation: check the selection with \"list\", then add --yes")
	}
	tool, dir, err := p.openTransactions(ctx, t)
	if err != nil {
		return err
	}
	defer tool.Close()
	found, err := t.find(ctx, tool, dir, false)
	if err != nil {
		return err
	}
	if dir != nil {
		if t.job == "" {
			dir.jobs = jobsOf(found.entries)
		}
		unlock, err := dir.lock(jobsToLock(dir.jobs, found.entries))
		if err != nil {
			return err
		}
		defer unlock()
		// Scan again, because a job may have changed something before the lock was taken.
		if found, err = t.find(ctx, tool, dir, true); err != nil {
			return err
		}
	}
	todo := slices.DeleteFunc(slices.Clone(found.entries), func(e txnInfo) bool { return !e.endable(t.commit) })
	sortForCommit(todo)
	if len(todo) == 0 {
		fmt.Fprintln(p.Stderr, "No matching transaction is open.")
		err = p.results(t, nil)
	} else {
		err = p.confirmAndEnd(ctx, t, tool, todo)
	}
	if t.commit && dir != nil && !errors.Is(err, errNothingDone) {
		err = errors.Join(err, p.writeCommitMarkers(ctx, dir, found, todo))
	}
	return err
}

// errNothingDone means that the command was refused or not confirmed.
var errNothingDone = errors.New("nothing was done")

func (p *Program) confirmAndEnd(ctx context.Context, t transactionFlags, tool *kafka.Transactions, todo []txnInfo) error {
	p.writePlan(todo, t.commit)
	if missing := t.missing(todo); missing != "" {
		return fmt.Errorf("refused, and %w: add %s to accept the consequences, or select other transactions", errNothingDone, missing)
	}
	if !t.yes && !p.confirmed(ctx, verb(t.commit)+" "+humanize.Count(len(todo), "transaction")) {
		return errNothingDone
	}
	return p.end(ctx, t, tool, todo)
}

// endable reports whether the command applies to the transaction. It does if the transaction is
// open. A commit also applies if a snapshot needs the transaction and it is not known to be
// committed; the brokers are then asked, and a lost transaction is reported.
func (e txnInfo) endable(commit bool) bool {
	return e.State == "Ongoing" || commit && e.status == needed && e.outcome != "committed"
}

// writeCommitMarkers writes the commit marker of each snapshot whose transactions are all known to
// be committed. Recovery can then restore the snapshot even if nothing else proves the commits.
func (p *Program) writeCommitMarkers(ctx context.Context, dir *directory, found *txnScan, ended []txnInfo) error {
	committed := map[identity]bool{}
	for _, e := range ended {
		if e.result == "committed" && e.saved != nil {
			committed[identityOf(*e.saved)] = true
		}
	}
	state := map[string]kafka.ListedTransaction{}
	for _, l := range found.listed {
		state[l.ID] = l
	}
	unproven := func(o recovery.OpenCommittable) bool {
		txn, ours, err := transactionOf(o)
		return err != nil || !ours || !committed[identityOf(txn)] && state[txn.ID].Outcome(txn) != "committed"
	}
	for _, t := range found.lines {
		for _, s := range t.Snapshots {
			if !slices.Contains(dir.jobs, t.Job) || s.External || len(s.Open) == 0 || slices.ContainsFunc(s.Open, unproven) {
				continue
			}
			if err := recovery.MarkCommitted(ctx, dir.blobs, s.Ref, p.Now()); err != nil {
				return fmt.Errorf("mark snapshot %s as committed: %w", s.Path, err)
			}
			fmt.Fprintf(p.Stderr, "All transactions of snapshot %s are committed: wrote its commit marker.\n", s.Path)
		}
	}
	return nil
}

func jobsOf(all []txnInfo) (jobs []string) {
	for _, e := range all {
		if e.job != "" && !slices.Contains(jobs, e.job) {
			jobs = append(jobs, e.job)
		}
	}
	return jobs
}

// jobsToLock returns jobs plus every job that claims the lineage of one of the transactions.
func jobsToLock(jobs []string, all []txnInfo) []string {
	jobs = slices.Clone(jobs)
	for _, e := range all {
		jobs = append(jobs, e.claimants...)
	}
	slices.Sort(jobs)
	return slices.Compact(jobs)
}

// withCopies returns jobs plus every job that shares a lineage with another job.
func withCopies(jobs []string, claimants map[string][]string) []string {
	jobs = slices.Clone(jobs)
	for _, twins := range claimants {
		if len(twins) > 1 {
			jobs = append(jobs, twins...)
		}
	}
	return jobs
}

// missing returns the flag that the commit or abort needs and that was not given, or "".
func (t transactionFlags) missing(all []txnInfo) string {
	for _, e := range all {
		if need := e.requiredFlag(t.commit); need == "--accept-loss" && !t.acceptLoss || need == "--accept-duplicates" && !t.acceptDuplicates {
			return need
		}
	}
	return ""
}

// confirmed prompts the user and reports whether the answer is yes. A signal counts as no; the
// goroutine that reads the answer then ends with the process.
func (p *Program) confirmed(ctx context.Context, action string) bool {
	fmt.Fprintf(p.Stderr, "%s? [y/N] ", action)
	answers := make(chan string, 1)
	go func() {
		answer, _ := bufio.NewReader(p.Stdin).ReadString('\n')
		answers <- strings.ToLower(strings.TrimSpace(answer))
	}()
	select {
	case answer := <-answers:
		return answer == "y" || answer == "yes"
	case <-ctx.Done():
		fmt.Fprintln(p.Stderr)
		return false
	}
}

func verb(commit bool) string {
	if commit {
		return "Commit"
	}
	return "Abort"
}

// end commits or aborts each transaction. It uses the producer id and epoch from the snapshot if
// one lists the transaction, and otherwise the values that the brokers listed.
func (p *Program) end(ctx context.Context, t transactionFlags, tool *kafka.Transactions, all []txnInfo) error {
	var errs []error
	act, done := tool.Abort, "aborted"
	if t.commit {
		act, done = tool.Commit, "committed"
	}
	ended := map[identity]bool{}
	for i := range all {
		e := &all[i]
		txn := e.Transaction
		if e.saved != nil {
			txn = *e.saved
		}
		err := e.checkPredecessors(ended)
		if err == nil || t.acceptLoss {
			err = act(ctx, txn)
		}
		e.result = done
		ended[identityOf(txn)] = err == nil
		if err != nil {
			errs = append(errs, err)
			e.result = "failed: " + err.Error()
		}
		if t.output == "text" {
			fmt.Fprintf(p.Stdout, "%s: %s\n", e.ID, e.result)
		}
	}
	return errors.Join(p.results(t, all), errors.Join(errs...))
}

func (p *Program) results(t transactionFlags, all []txnInfo) error {
	if t.output != "json" {
		return nil
	}
	return p.writeEntries(all)
}
