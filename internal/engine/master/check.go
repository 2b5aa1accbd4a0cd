package master

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/engine/worker"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
)

// Findings are the human-readable results of CheckRestore.
type Findings struct {
	// Refusals are all reasons for which recovery would refuse the snapshot.
	Refusals []string
	// Notes are effects of the restore that the user may not expect, as change.Note.String prints them.
	Notes []string
}

// CheckRestore finds out whether the job can restore the snapshot m, which is stored in
// dir. It reads the snapshot's files, writes nothing, and opens no source or sink. It
// returns an error only if the job cannot be planned.
func CheckRestore(ctx context.Context, g *graph.Graph, m *snapshot.Metadata, blobs storage.Blobs, dir string, o PlanOptions) (*Findings, error) {
	c := &Findings{}
	c.refuse(snapshot.Verify(ctx, blobs, dir, m))
	if err := c.checkState(g, m, o); err != nil {
		return nil, err
	}
	c.checkSinks(ctx, g, m, blobs, dir)
	c.noteDifferences(g, m)
	return c, nil
}

// refuse adds err to the refusals, one refusal for each joined error. It ignores nil.
func (c *Findings) refuse(err error) {
	if err == nil {
		return
	}
	if many, ok := err.(interface{ Unwrap() []error }); ok && err.Error() == errors.Join(many.Unwrap()...).Error() {
		for _, e := range many.Unwrap() {
			c.refuse(e)
		}
		return
	}
	c.Refusals = append(c.Refusals, err.Error())
}

// checkState runs the checks of Plan, and collects their results instead of failing.
func (c *Findings) checkState(g *graph.Graph, m *snapshot.Metadata, o PlanOptions) error {
	if err := refuseNewer(m); err != nil {
		c.refuse(err)
		return nil
	}
	r, err := worker.NewRestored(m, g, o.RestoreOptions)
	c.refuse(err)
	if r == nil {
		return nil
	}
	for _, d := range r.Dropped() {
		c.Notes = append(c.Notes, change.WarningLabel+d+" is dropped because --allow-non-restored-state is set")
	}
	c.refuse(checkOperators(r, g))
	c.refuse(checkLookups(r, g, o.RestoreOptions))
	c.refuse(refuseRenames(r, g, o.RestoreOptions))
	for _, n := range slices.Concat(restoreNotes(r, g, m), tableNotes(r, g)) {
		if isRefused := n.Kind == change.Renamed && !o.AllowNonRestoredState; !isRefused {
			c.Notes = append(c.Notes, n.String())
		}
	}
	plan, err := o.stages(g, m)
	if err != nil {
		return err
	}
	c.refuse(adoptMaxParallelism(r, plan, o.MaxParallelism))
	return nil
}

// checkSinks finds uncommitted output of sinks that the job no longer has.
func (c *Findings) checkSinks(ctx context.Context, g *graph.Graph, m *snapshot.Metadata, blobs storage.Blobs, dir string) {
	sinks := map[string]bool{}
	for _, n := range withRemovedSinks(g, m) {
		_, sinks[n.ID] = n.Body.(stage.SinkFactory)
	}
	for _, op := range m.Operators {
		if len(op.Committables) == 0 || sinks[op.ID] {
			continue
		}
		if committed, err := recovery.IsCommitted(ctx, blobs, dir, m); err != nil {
			c.refuse(err)
		} else if !committed {
			c.refuse(fmt.Errorf("operator %q: the snapshot holds %d committables of this sink, which the job no longer has; the restore is refused unless they are known to be committed: start the job with the sink once and suspend it, then remove the sink",
				op.ID, len(op.Committables)))
		}
	}
}

func (c *Findings) noteDifferences(g *graph.Graph, m *snapshot.Metadata) {
	if m.Job != g.Job {
		c.Notes = append(c.Notes, fmt.Sprintf("the snapshot was written by job %q, but this job is %q", m.Job, g.Job))
	}
	stored := map[string]bool{}
	for _, op := range m.Operators {
		stored[op.ID] = true
		if op.Acknowledgments == snapshot.AcknowledgmentsContinue {
			c.Notes = append(c.Notes, fmt.Sprintf("source %q cannot read acknowledged records again: unless this snapshot is the job's newest, its restore loses records and needs --accept-loss", op.ID))
		}
	}
	for _, n := range g.Nodes {
		switch {
		case stored[n.ID]:
		case n.Role == graph.Source:
			c.Notes = append(c.Notes, fmt.Sprintf("source %q is not in the snapshot: it reads from its start", n.ID))
		case n.Stateful && !missesRecords(n, m): // restoreNotes describes the other operators.
			c.Notes = append(c.Notes, fmt.Sprintf(newOperatorNote, n.ID))
		}
	}
}
