package command

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/connector/twophase"
	"github.com/weirstream/weir/internal/engine/recovery"
)

// txnStatus classifies a transaction by the contents of the job's directory. The values appear in
// the JSON output.
type txnStatus string

const (
	// needed means that a restorable snapshot lists the transaction, so recovery commits it.
	needed txnStatus = "needed"
	// leftover means that no restorable snapshot lists the transaction, so recovery aborts it.
	leftover txnStatus = "leftover"
	// unclear means that the directory does not show which of the two applies.
	unclear txnStatus = "unclear"
)

// txnInfo combines what the brokers and the job's directory report about a transaction.
type txnInfo struct {
	kafka.ListedTransaction
	status txnStatus
	// job is the job that owns the transaction, and runs is true if that job is running. claimants
	// are the jobs whose ledgers claim the transaction's lineage.
	job       string
	claimants []string
	runs      bool
	// snapshot is the snapshot that lists the transaction, or nil. saved is the transaction as that
	// snapshot stores it.
	snapshot *recovery.TimelineSnapshot
	saved    *kafka.Transaction
	// why is the reason if the status is unclear.
	why string
	// outcome is "open", the state on the brokers or, if a snapshot lists the transaction, the
	// result that a commit would find.
	outcome string
	// newest is true if the transaction belongs to the job's newest attempt.
	newest bool
	// predecessors are the transactions that must be committed first; see txnIndex.predecessors.
	predecessors []identity
	// result is "committed", "aborted" or the error if this run tried to end the transaction, and
	// empty otherwise.
	result string
}

// snapshotTxn is a transaction that a snapshot lists.
type snapshotTxn struct {
	txn        kafka.Transaction
	checkpoint int64
	name       twophase.Name
	job        string
	snap       *recovery.TimelineSnapshot
}

// identity distinguishes successive transactions that share a transactional id.
type identity struct {
	id       string
	producer int64
	epoch    int16
}

func identityOf(t kafka.Transaction) identity { return identity{t.ID, t.ProducerID, t.Epoch} }

// txnIndex indexes the ledgers and snapshots of jobs, in order to classify transactions.
type txnIndex struct {
	held map[identity]snapshotTxn
	// jobs maps each lineage with an attempt in the ledger to its job. unclaimed does the same for
	// the lineages that snapshots name; it is used for lineages that jobs lacks.
	jobs, unclaimed map[string]*recovery.Timeline
	// unreadable holds, by job, the reason why some of its snapshots are unknown. uncertain holds
	// the reason why it is unknown which snapshots are restorable.
	unreadable, uncertain map[string]string
	runs                  map[string]bool
	// claimants maps each lineage to the jobs in the checkpoint directory that claim it.
	claimants map[string][]string
	given     bool
}

// newTxnIndex indexes the transactions that snapshots list and that are not known to be committed.
// If several snapshots list a transaction, a restorable snapshot takes precedence, and then the
// newest. runs holds the jobs that are running.
func newTxnIndex(lines []*recovery.Timeline, claimants map[string][]string, runs map[string]bool) *txnIndex {
	r := &txnIndex{
		held: map[identity]snapshotTxn{}, jobs: map[string]*recovery.Timeline{}, unclaimed: map[string]*recovery.Timeline{},
		unreadable: map[string]string{}, uncertain: map[string]string{}, runs: runs, claimants: claimants, given: lines != nil,
	}
	for _, t := range copiesFirst(lines) {
		for _, a := range t.Attempts {
			r.jobs[a.Lineage] = t
		}
		if t.Next.Step == recovery.Undetermined {
			r.unreadable[t.Job] = "the job's restore point cannot be inspected: " + t.Next.Reason
		}
		if t.Next.Step == recovery.IsRefused {
			why, _, _ := strings.Cut(t.Next.Reason, ". ")
			r.unreadable[t.Job] = "recovery of the job is refused: " + why
			if t.Next.Ledger {
				r.uncertain[t.Job] = r.unreadable[t.Job]
			}
		}
		if where := startedElsewhere(t); where != "" {
			r.uncertain[t.Job] = fmt.Sprintf("the job was last started in %s, but this is %s: if this is a copy, use the original directory", where, filepath.Dir(t.Directory))
		}
		if t.WrittenAs != "" {
			r.uncertain[t.Job] = fmt.Sprintf("job %s wrote this directory, %s: if this is a copy, use the original directory", t.WrittenAs, t.Directory)
		}
		for i := range t.Snapshots {
			r.unclaimed[t.Snapshots[i].Lineage] = t
			r.addSnapshot(t.Job, &t.Snapshots[i])
		}
	}
	return r
}

// copiesFirst sorts renamed copies of a job before the other jobs. Later timelines overwrite
// earlier ones in the index, so a lineage maps to the job that wrote it.
func copiesFirst(lines []*recovery.Timeline) []*recovery.Timeline {
	lines = slices.Clone(lines)
	slices.SortStableFunc(lines, func(a, b *recovery.Timeline) int {
		return -cmp.Compare(min(len(a.WrittenAs), 1), min(len(b.WrittenAs), 1))
	})
	return lines
}

// startedElsewhere returns the directory in which the job was last started. It returns "" if that
// is the inspected directory, or if the two cannot be compared.
func startedElsewhere(t *recovery.Timeline) string {
	if len(t.Attempts) == 0 {
		return ""
	}
	there := t.Attempts[len(t.Attempts)-1].Storage
	if !filepath.IsAbs(there) || resolved(there) == resolved(filepath.Dir(t.Directory)) {
		return ""
	}
	return there
}

// resolved returns path with symbolic links resolved, or the cleaned path if that fails.
func resolved(path string) string {
	if r, err := filepath.EvalSymlinks(path); err == nil {
		return r
	}
	return filepath.Clean(path)
}

func (r *txnIndex) addSnapshot(job string, s *recovery.TimelineSnapshot) {
	if s.Corruption != "" && s.Kind == "" {
		r.unreadable[job] = fmt.Sprintf("snapshot %s cannot be read: %s", s.Path, s.Corruption)
	}
	for _, o := range s.Open {
		txn, ours, err := transactionOf(o)
		switch {
		case err != nil:
			r.unreadable[job] = fmt.Sprintf("snapshot %s has a committable of sink %s that cannot be read: %v", s.Path, o.Operator, err)
			continue
		case !ours:
			continue
		}
		h := snapshotTxn{txn: txn, checkpoint: o.Checkpoint, job: job, snap: s}
		_, h.name, _ = kafka.ParseTransactionalID(txn.ID)
		id := identityOf(txn)
		if before, ok := r.held[id]; !ok || s.Restorable || !before.snap.Restorable {
			r.held[id] = h
		}
	}
}

// transactionOf decodes a committable. ours is false if it is not from a Kafka sink.
func transactionOf(o recovery.OpenCommittable) (t kafka.Transaction, ours bool, err error) {
	if o.Format == nil {
		return t, false, nil
	}
	c, ours, err := kafka.DecodeCommittable(*o.Format, o.Data)
	return c.Txn, ours, err
}

// infoOf classifies a transaction that the brokers listed.
func (r *txnIndex) infoOf(l kafka.ListedTransaction) txnInfo {
	e := txnInfo{ListedTransaction: l, outcome: "open"}
	if !l.Open() {
		e.outcome = l.State
	}
	h, listed := r.held[identityOf(l.Transaction)]
	if listed {
		e.snapshot, e.saved = h.snap, &h.txn
	}
	r.classify(&e, listed && h.snap.Restorable)
	return e
}

// classify sets the job and the status of e. alive is true if a restorable snapshot lists the
// transaction.
func (r *txnIndex) classify(e *txnInfo, alive bool) {
	lineage := e.Name.Lineage
	t := r.jobs[lineage]
	e.status = unclear
	switch {
	case t == nil && r.unclaimed[lineage] != nil:
		t = r.unclaimed[lineage]
		e.why = "the ledger has no attempt of its lineage"
	case t == nil && r.given:
		e.why = "its lineage belongs to no job in the directory"
	case t == nil:
		e.why = "--checkpoint-dir was not given"
	}
	if t == nil {
		return
	}
	e.job, e.claimants = t.Job, r.claimants[lineage]
	e.runs = r.runs[t.Job] || slices.ContainsFunc(e.claimants, func(job string) bool { return r.runs[job] })
	newest := int64(0)
	if n := len(t.Attempts); n > 0 {
		newest = t.Attempts[n-1].Attempt
	}
	e.newest = newest <= e.Name.Attempt
	switch {
	case e.why != "":
	case len(e.claimants) > 1:
		e.why = fmt.Sprintf("the directories of jobs %s all claim its lineage, so some are copies: move the copies out of the checkpoint directory", strings.Join(e.claimants, ", "))
	case r.uncertain[t.Job] != "":
		e.why = r.uncertain[t.Job]
	case alive:
		e.status = needed
	case r.unreadable[t.Job] != "":
		e.why = r.unreadable[t.Job]
	case e.Name.Attempt > newest:
		e.why = fmt.Sprintf("this ledger ends with attempt %d, so it is an outdated copy", newest)
	default:
		e.why = notOurs(t, e.Name)
		if e.why == "" {
			e.status = leftover
		}
	}
}

// notOurs returns the reason why the transaction may belong to another directory, of which this
// directory is a copy. It returns "" if the transaction belongs to this job.
func notOurs(t *recovery.Timeline, n twophase.Name) string {
	of := func(a recovery.TimelineAttempt) bool { return a.Lineage == n.Lineage && a.Attempt == n.Attempt }
	i := slices.IndexFunc(t.Attempts, of)
	switch now := filepath.Dir(t.Directory); {
	case i < 0:
		return fmt.Sprintf("this ledger has no attempt %d of its lineage: if this is a copy, use the original directory", n.Attempt)
	case filepath.IsAbs(t.Attempts[i].Storage) && resolved(t.Attempts[i].Storage) != resolved(now):
		return fmt.Sprintf("attempt %d ran in %s, but this is %s: if this is a copy, use the original directory", n.Attempt, t.Attempts[i].Storage, now)
	}
	return ""
}

// ended returns the transactions that restorable snapshots list and that are no longer open. A
// commit finds each of them either committed or lost. listed must include the ended transactions
// that the brokers remember.
func (r *txnIndex) ended(listed []kafka.ListedTransaction) []txnInfo {
	byID, open := map[string]kafka.ListedTransaction{}, map[identity]bool{}
	for _, l := range listed {
		byID[l.ID] = l
		open[identityOf(l.Transaction)] = l.Open()
	}
	var out []txnInfo
	for id, h := range r.held {
		if !h.snap.Restorable || open[id] {
			continue
		}
		e := txnInfo{ListedTransaction: kafka.ListedTransaction{Transaction: h.txn, Name: h.name, State: forgotten}, snapshot: h.snap, saved: &h.txn, outcome: "unknown"}
		e.Prefix, _, _ = kafka.ParseTransactionalID(h.txn.ID)
		if l, ok := byID[id.id]; ok {
			e.State, e.outcome = l.State, l.Outcome(h.txn)
			if e.outcome == "unknown" {
				e.State = replaced
			}
		}
		r.classify(&e, true)
		out = append(out, e)
	}
	return out
}

// forgotten is the state of a transaction that the brokers do not know.
const forgotten = "forgotten"

// replaced is the state of a transaction whose id now belongs to a later transaction.
const replaced = "replaced"

// isCopied reports whether recovery publishes the transaction from its copy if it is aborted.
func (e txnInfo) isCopied() bool { return e.status == needed && e.saved.HasCopy() }

// requiredFlag returns the flag that the commit or abort needs in addition to --yes, or "".
func (e txnInfo) requiredFlag(commit bool) string {
	switch {
	case commit && e.status != needed:
		return "--accept-duplicates"
	case !commit && e.status != leftover && !e.isCopied():
		return "--accept-loss"
	}
	return ""
}

// consequence describes the effect of committing or aborting the transaction.
func (e txnInfo) consequence(commit bool) string {
	switch e.status {
	case needed:
		if commit && !e.Open() {
			return fmt.Sprintf("snapshot %s lists it, but it is not open: the commit is retried, and reported if the transaction is lost", e.snapshot.Path)
		}
		if commit {
			return fmt.Sprintf("snapshot %s lists it: recovery would also commit it. This is safe", e.snapshot.Path)
		}
		if e.isCopied() {
			return fmt.Sprintf("snapshot %s lists it, and recovery publishes its copy. Nothing is lost if the job starts again", e.snapshot.Path)
		}
		return fmt.Sprintf("snapshot %s lists it, so its output is permanently lost: recovery from that snapshot is refused until you pass --accept-loss %d, or rewind with -s PATH --rewind", e.snapshot.Path, e.snapshot.ID)
	case leftover:
		if commit {
			return "no restorable snapshot lists it: a restart reads its input again and publishes the output a second time"
		}
		return "no restorable snapshot lists it: recovery would also abort it and read its input again. Nothing is lost"
	}
	if commit {
		return e.unclearReason() + ". If no restorable snapshot lists it and the job is restarted, its output is published a second time"
	}
	return e.unclearReason() + ". If a restorable snapshot lists it, its output is permanently lost"
}

// unclearReason explains why the status is unclear.
func (e txnInfo) unclearReason() string {
	if e.snapshot != nil {
		return fmt.Sprintf("unclear: snapshot %s lists it, but %s", e.snapshot.Path, e.why)
	}
	return "unclear: " + e.why
}

// waitsFor describes what recovery, or the running job, will do with the transaction.
func (e txnInfo) waitsFor() string {
	who := "recovery"
	if e.runs {
		who = "the running job"
	}
	switch {
	case e.status == unclear:
		return e.unclearReason()
	case e.status == needed && e.outcome == "open":
		return fmt.Sprintf("%s commits it: snapshot %s lists it", who, e.snapshot.Path)
	case e.status == needed && e.outcome == "committed":
		return fmt.Sprintf("committed: snapshot %s lists it, and recovery will detect the commit", e.snapshot.Path)
	case e.isCopied():
		return fmt.Sprintf("%s: snapshot %s lists it, and recovery publishes its copy unless it is committed", e.outcome, e.snapshot.Path)
	case e.status == needed && e.State == forgotten:
		return fmt.Sprintf("%s: snapshot %s lists it, but these brokers do not know it: check that this is the right cluster (--bootstrap-servers). If it is, recovery from that snapshot will be refused until an operator decides how to continue", e.outcome, e.snapshot.Path)
	case e.status == needed:
		return fmt.Sprintf("%s: snapshot %s lists it; recovery from that snapshot will be refused until an operator decides how to continue", e.outcome, e.snapshot.Path)
	case !e.Open():
		return "ended"
	case e.newest && e.runs:
		return "the running job is writing to it; the next checkpoint ends it"
	case e.newest:
		return "left by the newest attempt; recovery aborts it: no restorable snapshot lists it"
	}
	return who + " aborts it: no restorable snapshot lists it"
}

func sortEntries(all []txnInfo) {
	slices.SortFunc(all, func(a, b txnInfo) int {
		return cmp.Or(cmp.Compare(a.Name.Lineage, b.Name.Lineage), cmp.Compare(a.Name.Attempt, b.Name.Attempt), cmp.Compare(a.ID, b.ID))
	})
}
