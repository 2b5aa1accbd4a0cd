package recovery

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/state/snapshot"
)

// Some sources acknowledge their input after each checkpoint and cannot read it again. The effect of such
// records exists only in the job's newest snapshot, so a restore of any other snapshot is a loss.

// acknowledging returns the ids of the sources in f that acknowledge their input. f may be unreadable.
func acknowledging(f *found) (sources []string) {
	if f.meta == nil {
		return nil
	}
	for _, op := range f.meta.Operators {
		if op.Acknowledgments != "" {
			sources = append(sources, op.ID)
		}
	}
	return sources
}

// acknowledgedLoss describes the acknowledged records that a restore of s may lose, or returns "".
func (v *view) acknowledgedLoss(s *found) string {
	sources, behind := acknowledging(s), v.rolledBackBy(s)
	for i := range v.found {
		if f := &v.found[i]; slices.ContainsFunc(behind, f.ref.Same) {
			sources = append(sources, acknowledging(f)...)
		}
	}
	slices.Sort(sources)
	names := strings.Join(slices.Compact(sources), ", ")
	continues := func(op snapshot.Operator) bool { return op.Acknowledgments == snapshot.AcknowledgmentsContinue }
	switch {
	case len(sources) > 0 && len(behind) > 0:
		return fmt.Sprintf("source %s cannot read the records again that it has acknowledged after %s, so they are permanently lost", names, s.ref)
	case !v.wrote(s.ref) && slices.ContainsFunc(s.meta.Operators, continues):
		return fmt.Sprintf("the job that wrote %s kept running, and the records that its source %s has acknowledged since then are permanently lost "+
			"(the snapshot of a stop has them all)", s.ref, names)
	}
	return ""
}

// andAcknowledgedLoss returns the loss as a clause to append to the consequences of restoring s, or "".
func (v *view) andAcknowledgedLoss(s *found) string {
	if loss := v.acknowledgedLoss(s); loss != "" {
		return "; " + loss
	}
	return ""
}
