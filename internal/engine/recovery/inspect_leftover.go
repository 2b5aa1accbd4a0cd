package recovery

import (
	"context"
	"fmt"
	"slices"

	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/storage/location"
)

// A leftover is a checkpoint in the job's directory that the retention will never delete, because it is superseded or
// belongs to the user. For example, each deployment with -s leaves the three retained checkpoints of the run before it.

// isLeftover reports whether f is a leftover. The checkpoint of an attempt that began after the ledger was read is
// none, although it looks superseded.
func (h *history) isLeftover(f *found) bool {
	if f.meta == nil || f.meta.Kind == snapshot.Savepoint {
		return false
	}
	return h.wrote(f.ref) && f.ref.Attempt <= h.running && !h.engineOwns(f.ref)
}

// lastRequest returns the newest restored record that has applied -s or --fresh. It is zero if there is none.
func (h *history) lastRequest() (last Record) {
	for _, r := range h.restored {
		if r.Explicit && r.Attempt > last.Attempt {
			last = r
		}
	}
	return last
}

// stoppedAfter reports whether the job has stopped with a descendant of s, which has committed the output of s.
// After a stop with a savepoint and --fresh, no snapshot in the job's directory proves that for the last checkpoint.
func (h *history) stoppedAfter(s Ref) bool {
	return slices.ContainsFunc(h.finals(), func(last Ref) bool {
		return h.provesCommitted(last) && h.descends(last.Attempt, last.ID, s)
	})
}

// reportLeftovers logs the leftovers at the first attempt of a process. Call it after appending the restored record.
func (s *starter) reportLeftovers(from origin) {
	if s.After > 0 {
		return
	}
	now, count := s.ledger.history(), 0
	for i := range s.view.found {
		f := &s.view.found[i]
		isRestored := from.found != nil && from.ref.Same(f.ref)
		if now.isLeftover(f) && !isRestored {
			count++
		}
	}
	if count > 0 {
		s.Logger.Info("earlier runs have left checkpoints that the retention does not delete; "+
			"weir checkpoints DIR lists them, and --prune deletes those that nothing needs",
			"checkpoints", count, "dir", location.Join(s.Blobs.String(), s.Job))
	}
}

// markLeftovers sets Leftover and Needed in the snapshots of t.
func (s *starter) markLeftovers(t *Timeline) {
	for i := range t.Snapshots {
		one := &t.Snapshots[i]
		one.Leftover = !one.External && slices.ContainsFunc(s.view.found, func(f found) bool {
			return f.ref.Path == one.Path && s.view.isLeftover(&f)
		})
		if one.Leftover {
			one.Needed = s.whyNeeded(one, t.Next)
		}
	}
}

// whyNeeded returns the reason why the job itself may need a leftover, or "".
func (s *starter) whyNeeded(leftover *TimelineSnapshot, next NextStart) string {
	v := s.view
	request := v.claims[v.claimed].Request
	switch {
	case leftover.Next:
		return "a restart resumes from it"
	case len(leftover.Open) > 0 && !v.stoppedAfter(leftover.Ref):
		return "it holds output that is not known to be committed"
	case v.claimed > v.running && request != nil && SameLocation(request.Path, s.userPath(leftover.Ref)):
		return fmt.Sprintf("attempt %d was started with it, and may be restoring it", v.claimed)
	case next.Step == HasFinished, next.Step == WasCanceled:
		return ""
	case next.Step == IsRefused, next.Step == Undetermined, next.Last != 0:
		return "the job is not known to be able to restart, and a repair may need it"
	case next.From == nil, !v.wrote(*next.From), next.From.Attempt < v.lastRequest().Attempt,
		next.From.ID < leftover.ID: // The largest id must stay in the directory, or it would be used again.
		return "the job has completed no checkpoint since it left this one behind"
	}
	return ""
}

// Pruned is the result of Prune for one job.
type Pruned struct {
	Job string `json:"job"`
	// Deleted has the paths of the deleted leftovers, and Kept has the other leftovers.
	Deleted []string       `json:"deleted"`
	Kept    []KeptLeftover `json:"kept"`
	// SharedFiles is the number of shared files that were deleted with them.
	SharedFiles int `json:"shared_files"`
}

// KeptLeftover is a leftover that Prune has not deleted.
type KeptLeftover struct {
	Path   string `json:"path"`
	Reason string `json:"reason"`
}

// Prune deletes the leftovers that the job does not need, with the shared files that only they refer to. It may run
// while the job does. neededElsewhere returns the reason why another job needs the checkpoint at a path, or "".
//
// The result is valid even with an error. If Prune is interrupted, the job's next attempt deletes the remaining files
// of the checkpoint that was being deleted.
func Prune(ctx context.Context, o InspectOptions, neededElsewhere func(path string) (string, error)) (Pruned, error) {
	result := Pruned{Job: o.Job, Deleted: []string{}, Kept: []KeptLeftover{}}
	s, t, err := o.inspect(ctx)
	if err != nil {
		return result, err
	}
	refs := s.countSharedRefs(ctx)
	// The oldest goes first, because a later checkpoint may be the proof that its output is committed.
	for _, one := range t.Snapshots {
		if !one.Leftover {
			continue
		}
		path, reason := s.userPath(one.Ref), one.Needed
		if reason == "" {
			if reason, err = neededElsewhere(path); err != nil {
				return result, err
			}
		}
		if reason != "" {
			result.Kept = append(result.Kept, KeptLeftover{path, reason})
			continue
		}
		if err := s.checkNoNewAttempt(ctx); err != nil {
			return result, err
		}
		if err := DeleteDirectory(ctx, s.Blobs, one.Path); err != nil {
			return result, fmt.Errorf("delete %s: %w", path, err)
		}
		result.Deleted = append(result.Deleted, path)
		shared := slices.DeleteFunc(refs.Drop(one.Path), s.view.mayReuse)
		if err := storage.DeleteAll(ctx, s.Blobs, shared); err != nil {
			return result, fmt.Errorf("delete the shared files of %s: %w", path, err)
		}
		result.SharedFiles += len(shared)
	}
	return result, nil
}

// checkNoNewAttempt fails if an attempt has claimed the job since the scan, because its -s may name a leftover.
func (s *starter) checkNoNewAttempt(ctx context.Context) error {
	if err := s.ledger.load(ctx); err != nil {
		return err
	}
	if newest := s.ledger.history().claimed; newest != s.view.claimed {
		return fmt.Errorf("attempt %d has started meanwhile, and may need other checkpoints: run the command again",
			newest)
	}
	return nil
}

// mayReuse reports whether a checkpoint in progress may refer to a shared file that no stored snapshot refers to. Such
// a file is left to the job's next attempt. After --fresh, or -s without a claim, the job reuses no earlier file.
func (h *history) mayReuse(name string) bool {
	lineage, attempt, ok := snapshot.SharedWriter(name)
	if !ok || h.lineageOf(attempt) != lineage {
		return true // The job of another ledger has written it.
	}
	if h.final[h.claimed].Kind == StoppedRecord {
		return false
	}
	last := h.lastRequest()
	return last.Claim || attempt >= last.Attempt
}
