package recovery

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/base/humanize"
)

// lossReport describes the losses that recovery found and the user's choices.
type lossReport struct {
	// where is the job and its directory.
	where     string
	snapshot  Ref
	losses    []Loss
	committed []string
	// before is the snapshot to roll back to, or nil if no snapshot is usable. exact is true if
	// that rollback duplicates no output.
	before *Ref
	exact  bool
	// flags are the command-line flags that restore before.
	flags string
	// acknowledged describes the input that this rollback loses, or is empty.
	acknowledged string
	// input describes the input that was read between before and snapshot.
	input []string
	// asked is the snapshot id given to --accept-loss, or 0.
	asked int64
}

func (a *Attempt) report(ctx context.Context, losses []Loss) lossReport {
	r := lossReport{where: fmt.Sprintf("job %s in %s", a.starter.Job, a.starter.Blobs), snapshot: a.from.ref, losses: losses, asked: a.starter.AcceptLoss}
	lost := map[lossKey]bool{}
	oldest := losses[0].Checkpoint
	unknown := false
	for _, l := range losses {
		lost[l.key()] = true
		oldest = min(oldest, l.Checkpoint)
		unknown = unknown || l.Outcome == Unknown
	}
	for _, op := range sortedKeys(a.open) {
		for _, c := range a.open[op] {
			if lost[keyOf(op, c)] {
				continue
			}
			text := fmt.Sprintf("sink %s, subtask %d, checkpoint %d", op, c.Subtask, c.Checkpoint)
			if name := a.starter.committableName(op, c); name != "" {
				text += ": " + name
			}
			r.committed = append(r.committed, text)
		}
	}
	v := a.view()
	before := a.starter.rollbackTarget(ctx, v, a.from.found, oldest)
	if before == nil {
		r.input = inputBetween(a.starter.Describer, nil, a.Restored)
		return r
	}
	r.before = &before.ref
	r.exact = !unknown && v.nothingPublishedSince(a.from.found, before.ref, lost)
	r.flags, r.acknowledged = v.restoreFlags(before, true), v.acknowledgedLoss(before)
	r.input = inputBetween(a.starter.Describer, before.meta, a.Restored)
	return r
}

// rollbackTarget returns the newest ancestor of from that is older than checkpoint, that -s
// accepts, and whose files all exist. It does not verify checksums. It returns nil if there is no
// such snapshot.
func (s *starter) rollbackTarget(ctx context.Context, v *view, from *found, checkpoint int64) *found {
	for i := len(v.found) - 1; i >= 0; i-- {
		f := &v.found[i]
		if f.meta == nil || f.ref.ID >= checkpoint || !v.isAncestor(f.ref, from.ref) {
			continue
		}
		if _, err := v.checkExplicit(f, true); err != nil {
			continue
		}
		if checkFiles(ctx, s.Blobs, f.ref.Path, f.meta) == nil {
			return f
		}
	}
	return nil
}

// nothingPublishedSince reports whether no output was published between before and s: every
// committable since before, in s or in a snapshot between the two, is lost. It returns false unless
// all of these committables are known.
func (v *view) nothingPublishedSince(s *found, before Ref, lost map[lossKey]bool) bool {
	if v.hasUnknownBetween(s.ref, before) {
		return false
	}
	between := []*found{s}
	for i := range v.found {
		if f := &v.found[i]; f.meta != nil && f.ref.ID > before.ID && v.isAncestor(f.ref, s.ref) {
			between = append(between, f)
		}
	}
	for _, f := range between {
		for _, op := range f.meta.Operators {
			for _, c := range op.Committables {
				if c.Checkpoint > before.ID && !lost[keyOf(op.ID, c)] {
					return false
				}
			}
		}
		// A checkpoint is deleted only after its commits were resolved, so it may have published
		// output.
		if slices.ContainsFunc(f.meta.Deletes, func(dir string) bool { return checkpointID(dir) > before.ID }) {
			return false
		}
	}
	return true
}

// hasUnknownBetween reports whether a snapshot with unknown committables may exist between before
// and s: an unreadable snapshot, or a restored snapshot that is not in the job's directory.
func (v *view) hasUnknownBetween(s, before Ref) bool {
	if slices.ContainsFunc(v.found, func(f found) bool { return f.meta == nil && f.ref.ID > before.ID }) {
		return true
	}
	for attempt := s.Attempt; attempt > before.Attempt; {
		from := v.restored[attempt].Snapshot
		switch {
		case from == nil || from.Same(before):
			return false
		case from.Attempt >= attempt || !slices.ContainsFunc(v.found, func(f found) bool { return f.meta != nil && f.ref.Same(*from) }):
			return true
		}
		attempt = from.Attempt
	}
	return false
}

func (r lossReport) text() string {
	var b strings.Builder
	lost, unknown := r.counts()
	fmt.Fprintf(&b, "%s: snapshot %s holds transactions that cannot be committed any more: %d lost, %d of unknown outcome, %d committed", r.where, r.snapshot, lost, unknown, len(r.committed))
	for _, l := range r.losses {
		fmt.Fprintf(&b, "\n%s: sink %s, subtask %d, checkpoint %d: %s", l.Outcome, l.Operator, l.Subtask, l.Checkpoint, l.Reason)
	}
	for _, c := range r.committed {
		fmt.Fprintf(&b, "\ncommitted: %s", c)
	}
	fmt.Fprintf(&b, "\naffected input (of these transactions and of those committed with them): %s", r.inputText())
	if unknown > 0 {
		b.WriteString("\nbefore you choose: check whether the output for this input exists in the sink")
	}
	fmt.Fprintf(&b, "\nto roll back: %s", r.rollbackText())
	fmt.Fprintf(&b, "\nto continue without the lost output: rerun the command with --accept-loss %d: %s. The decision is recorded in the ledger and applies to this snapshot only", r.snapshot.ID, r.cost())
	if r.asked != 0 {
		fmt.Fprintf(&b, "\n--accept-loss %d was for another snapshot: new losses need a new decision", r.asked)
	}
	return b.String()
}

func (r lossReport) counts() (lost, unknown int) {
	for _, l := range r.losses {
		if l.Outcome == Lost {
			lost++
		} else {
			unknown++
		}
	}
	return lost, unknown
}

func (r lossReport) rollbackText() string {
	switch {
	case r.before == nil:
		return "no earlier snapshot remains that is an ancestor of this one and that -s accepts; a new checkpoint directory starts from scratch: all input is read again and all output is published again"
	case r.acknowledged != "":
		return fmt.Sprintf("rerun the command with %s, but this does not bring all output back: %s", r.flags, r.acknowledged)
	case r.exact:
		return fmt.Sprintf("rerun the command with %s: this is exact. All output written since that snapshot is lost, so nothing is published twice; "+
			"the warning about duplicate output does not apply", r.flags)
	}
	return fmt.Sprintf("rerun the command with %s: no output is lost, but output committed since that snapshot is published twice", r.flags)
}

func (r lossReport) inputText() string {
	since := "the beginning"
	if r.before != nil {
		since = r.before.String()
	}
	if len(r.input) == 0 {
		return fmt.Sprintf("all input read between %s and %s", since, r.snapshot)
	}
	return fmt.Sprintf("read between %s and %s: %s", since, r.snapshot, strings.Join(r.input, "; "))
}

// cost describes the consequence of accepting the losses.
func (r lossReport) cost() string {
	lost, unknown := r.counts()
	var parts []string
	if lost > 0 {
		parts = append(parts, fmt.Sprintf("the output of %s is permanently lost", humanize.Count(lost, "lost transaction")))
	}
	if unknown > 0 {
		parts = append(parts, fmt.Sprintf("the output of %s of unknown outcome is permanently lost unless it was committed", humanize.Count(unknown, "transaction")))
	}
	return strings.Join(parts, ", ")
}

// note returns the text for the Note of an accepted-loss record.
func (r lossReport) note() string { return r.cost() + ": " + r.inputText() }
