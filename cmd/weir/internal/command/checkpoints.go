package command

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/base/humanize"
	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/engine/recovery"
)

const checkpointsUsage = `Usage: weir checkpoints DIR [flags]

Show a job's attempts: who started each, what it restored and how it ended. Also
show the job's snapshots: which are superseded and why, which flags restore each,
and with what consequences.

DIR is the directory of one job, or a checkpoint directory with several jobs. It
may be a URL. The command is safe to use while the job is running, and is
read-only without --prune.

A start with -s or --fresh leaves checkpoints that the retention does not delete.
The list marks them as leftovers. --prune deletes them, unless the job, another
job in the checkpoint directory or a running job on this machine needs them.
`

func (p *Program) checkpoints(f *flags) action {
	var job string
	var verify, prune bool
	var address addressFlag
	f.text(&job, "job", "NAME", "Show only this job.")
	f.boolean(&verify, "verify", "Read all data files and verify their checksums. By default only their sizes are checked.")
	f.boolean(&prune, "prune", "Delete the leftover checkpoints that nothing needs, and their shared files.")
	f.text(&address.address, "address", "URL", "With --prune: ask only the job at this address whether it needs a "+
		"leftover. Default: the current user's jobs on this machine.")
	f.text(&address.access.CAFile, "ca", "FILE",
		"With --address https://HOST:PORT: PEM file with the CA certificates to trust.")
	return func(ctx context.Context, operands []string) error {
		if len(operands) != 1 {
			return misuse("checkpoints needs one directory: weir checkpoints DIR")
		}
		if !prune && (address.address != "" || address.access.CAFile != "") {
			return misuse("--address and --ca apply only to --prune")
		}
		dir, err := p.openDirectory(ctx, operands[0], job)
		if err != nil {
			return err
		}
		if prune {
			return p.prune(ctx, dir, address, verify, f.output)
		}
		lines, err := dir.inspect(ctx, verify)
		if err != nil {
			return err
		}
		p = p.redacting()
		if f.output == "json" {
			err = p.writeJSON(struct {
				Jobs []*recovery.Timeline `json:"jobs"`
			}{lines})
		} else {
			for i, t := range lines {
				if i > 0 {
					fmt.Fprintln(p.Stdout)
				}
				writeTimeline(p.Stdout, t)
			}
		}
		if corrupt := corruptPaths(lines); err == nil && verify && len(corrupt) > 0 {
			err = fmt.Errorf("corrupt: %s", strings.Join(corrupt, ", "))
		}
		return err
	}
}

func corruptPaths(lines []*recovery.Timeline) (paths []string) {
	for _, t := range lines {
		for _, s := range t.Snapshots {
			if s.Corruption != "" {
				paths = append(paths, s.Path)
			}
		}
	}
	return paths
}

// attemptEndWording rewords recovery.TimelineAttempt.End for the text output. The JSON
// output keeps the original values, because programs may compare them.
var attemptEndWording = strings.NewReplacer(
	"runs, or ended without a word", "running or crashed, or ended without a record",
	"ended without a word before", "crashed or ended without a record, before",
	"has chosen nothing yet, was refused, or died before", "recovering, or did not run (refused, already finished, or crashed)",
	"chose nothing, was refused, or died before", "did not run (refused, already finished, or crashed), before",
	" came", "",
	"failed, and was restarted in the process as", "failed, restarted in the same process as",
	"was ending: its final snapshot", "was stopping: its final snapshot",
	" stands, not all of its commits are known to have returned", " is durable, but not all of its commits are confirmed",
)

func writeTimeline(w io.Writer, t *recovery.Timeline) {
	sinks := "none in any snapshot"
	if len(t.ExactlyOnceSinks) > 0 {
		sinks = strings.Join(t.ExactlyOnceSinks, ", ")
	}
	printable.Fprintf(w, "Job %s in %s, lineage %s\nExactly-once sinks: %s\n",
		t.Job, t.Directory, orDash(t.Lineage), sinks)
	fmt.Fprintf(w, "A restart %s\n", nextStart(t.Next)) // A refusal can have several lines.

	if t.LedgerCorruption != "" {
		printable.Fprintf(w, "Older attempts are not listed: %s. "+
			"Recovery reads the ledger's summary instead; restore the record from a backup.\n", t.LedgerCorruption)
	}

	fmt.Fprintln(w, "\nAttempts")
	attempts := table{head: []string{"attempt", "started", "process", "flags", "restored from", "status"}}
	lineage := ""
	for _, a := range t.Attempts {
		var notes []string
		if a.Chose && a.Lineage != lineage {
			notes, lineage = []string{"starts lineage " + a.Lineage}, a.Lineage
		}
		if a.Refused != "" {
			notes = append(notes, "refused: "+a.Refused)
		}
		end := attemptEndWording.Replace(a.End)
		if a.Ended != nil {
			end += ", " + stamp(*a.Ended)
		}
		attempts.add(notes, fmt.Sprint(a.Attempt), stamp(a.Claimed), fmt.Sprintf("%s, pid %d", a.Host, a.PID), orDash(a.Flags), restoredFrom(a), end)
	}
	attempts.write(w)

	fmt.Fprintln(w, "\nSnapshots")
	snapshots := table{head: []string{"id", "kind", "completed", "attempt", "size", "committables", "status", "restore with"}}
	for _, s := range t.Snapshots {
		snapshots.add(snapshotNotes(s), fmt.Sprint(s.ID), orDash(string(s.Kind)), stamp(s.Completed), fmt.Sprint(s.Attempt), humanize.BinarySize(s.Bytes), committables(s), snapshotStatus(s), restoreFlags(s))
	}
	snapshots.write(w)
	for _, u := range t.Unfinished {
		printable.Fprintf(w, "  %s: incomplete, it has no _metadata (yet): %s, %s\n",
			u.Path, humanize.Count(u.Files, "file"), humanize.BinarySize(u.Bytes))
	}
	writeLosses(w, t.Losses)
}

func writeLosses(w io.Writer, losses []recovery.AcceptedLoss) {
	if len(losses) == 0 {
		return
	}
	fmt.Fprintln(w, "\nAccepted losses")
	for _, l := range losses {
		printable.Fprintf(w, "  %s, attempt %d, by pid %d on %s, for %s:\n      %s\n",
			stamp(l.Time), l.Attempt, l.PID, l.Host, l.Snapshot, l.Note)
		for _, one := range l.Losses {
			printable.Fprintf(w, "      %s: sink %s, subtask %d, checkpoint %d: %s\n",
				one.Outcome, one.Operator, one.Subtask, one.Checkpoint, one.Reason)
		}
	}
}

// nextStart describes what a restart without flags would do. It completes the sentence "A restart
// …". The values of recovery.NextStep are part of the JSON output, so the text output has its own
// wording for them.
func nextStart(n recovery.NextStart) string {
	switch n.Step {
	case recovery.Resumes:
		if n.Last != 0 {
			return fmt.Sprintf("resumes from %s, where attempt %d was refused (see below): an operator must decide how to continue.", n.From, n.Last)
		}
		return fmt.Sprintf("resumes from %s.", n.From)
	case recovery.IsRefused, recovery.WasCanceled:
		return "is refused: " + n.Reason
	case recovery.Undetermined:
		return fmt.Sprintf("resumes from %s if it can read it; the snapshot cannot be inspected from here: %s", n.From, n.Reason)
	case recovery.HasFinished:
		return "has nothing left to do: " + n.Reason
	case recovery.StartsEmpty:
		return "starts with empty state."
	}
	return string(n.Step) + "."
}

func restoredFrom(a recovery.TimelineAttempt) string {
	switch {
	case !a.Chose:
		return "-"
	case a.From == nil:
		return "nothing"
	}
	return a.From.Path
}

func committables(s recovery.TimelineSnapshot) string {
	switch {
	case s.Committables == 0 && s.Corruption != "" && s.Kind == "":
		return "-"
	case s.Committables == 0:
		return "none"
	case len(s.Open) == 0:
		return fmt.Sprintf("%d, all committed", s.Committables)
	}
	return fmt.Sprintf("%d, %d pending", s.Committables, len(s.Open))
}

func snapshotStatus(s recovery.TimelineSnapshot) string {
	switch {
	case s.Corruption != "":
		return "corrupt"
	case !s.Restorable:
		return "superseded"
	case s.Committed:
		return "restorable, _committed"
	}
	return "restorable"
}

// restoreFlags returns the flags that restore the snapshot, or "-" if it cannot be restored.
func restoreFlags(s recovery.TimelineSnapshot) string {
	switch {
	case s.Next:
		return "no flags needed"
	case s.Restore != "":
		return s.Restore
	}
	return "-"
}

func snapshotNotes(s recovery.TimelineSnapshot) (notes []string) {
	note := func(what, text string) {
		if text != "" {
			notes = append(notes, what+": "+text)
		}
	}
	if s.External {
		note("external", s.Path)
	}
	note("superseded", s.WhyNotRestorable)
	note("corrupt", s.Corruption)
	if s.Corruption == "" {
		note("cannot be restored", s.Refused)
	}
	note("consequence", s.Cost)
	note("leftover, still needed", s.Needed)
	if s.Leftover && s.Needed == "" {
		note("leftover", "the job does not need it, and only --prune deletes it")
	}
	if len(s.Deletes) > 0 {
		note("its completion deletes", strings.Join(s.Deletes, ", "))
	}
	return notes
}

func stamp(t time.Time) string {
	if t.IsZero() {
		return "-"
	}
	return t.UTC().Format("2006-01-02 15:04:05Z")
}

func orDash(s string) string {
	if s == "" {
		return "-"
	}
	return s
}
