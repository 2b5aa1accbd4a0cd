package coord

import (
	"context"
	"fmt"
	"slices"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// Region is a set of tasks that exchanges no records with the rest of the job and can restart
// alone.
type Region struct {
	ID    int
	Tasks []stage.TaskID
}

// RegionFailed reports that a region has failed. Call it before stopping the region's tasks; their
// later answers do not count. The coordinator aborts the snapshots in progress, except for one that
// is being published, and takes no snapshot until RegionRestarted. If the job is already stopping,
// the attempt fails with err.
func (c *Coordinator) RegionFailed(r Region, err error) {
	c.post(func(d *driver) { d.step(RegionFailed{r, err}) })
}

// RegionStopped reports that the tasks of a failed region have ended, and blocks until the region's
// restore point is known. It returns the newest checkpoint that this attempt has completed, or 0
// for the attempt's own restore point.
//
// ctx must end with the attempt, because an attempt that is ending, for this failure or any other
// reason, never answers.
func (c *Coordinator) RegionStopped(ctx context.Context, r Region) (checkpoint int64, err error) {
	answer := make(chan int64, 1)
	c.post(func(d *driver) {
		d.regionStopped(r)
		d.regions[r.ID] = answer
		d.step(RegionStopped{r})
	})
	select {
	case id := <-answer:
		return id, nil
	case <-ctx.Done():
		return 0, context.Cause(ctx)
	}
}

// RegionRestarted reports that a region's tasks take part in checkpoints again. They may call the
// coordinator from then on.
func (c *Coordinator) RegionRestarted(r Region) {
	c.post(func(d *driver) { d.step(RegionRestarted{r}) })
}

// regionStopped stops waiting for answers from the region's tasks. The snapshots that they did not
// answer are already aborted.
func (d *driver) regionStopped(r Region) {
	for _, b := range d.barriers {
		for _, t := range r.Tasks {
			delete(b.missing, t)
		}
		if b.dead {
			d.forget(b)
		}
	}
}

func (d *driver) restoreRegion(a RestoreRegion) {
	d.regions[a.Region] <- a.From
	delete(d.regions, a.Region)
}

// The rest of this file is the Core's handling of regions.

type (
	// RegionFailed reports that a region's tasks are being stopped because of Err.
	RegionFailed struct {
		Region Region
		Err    error
	}
	// RegionStopped reports that a region's tasks have ended. The core answers with a
	// RestoreRegion.
	RegionStopped struct{ Region Region }
	// RegionRestarted reports that a region's tasks are running again.
	RegionRestarted struct{ Region Region }

	// RestoreRegion restores a region from the checkpoint From, or from the attempt's restore point
	// if From is 0.
	RestoreRegion struct {
		Region int
		From   int64
	}
)

func (e RegionFailed) String() string {
	return fmt.Sprintf("region %d failed%s", e.Region.ID, cause(e.Err))
}
func (e RegionStopped) String() string   { return fmt.Sprintf("region %d stopped", e.Region.ID) }
func (e RegionRestarted) String() string { return fmt.Sprintf("region %d restarted", e.Region.ID) }
func (a RestoreRegion) String() string {
	return fmt.Sprintf("restore region %d from %d", a.Region, a.From)
}

// onRegionFailed aborts every pending snapshot that is not being published. A snapshot published
// later must not hold newer state of the region than the state that the region resumes from.
func (c *Core) onRegionFailed(e RegionFailed) {
	if c.isEnding() {
		c.fail(e.Err)
		return
	}
	c.regionFailures = append(c.regionFailures, e)
	for _, t := range e.Region.Tasks {
		if c.tasks[t] {
			c.tasks[t] = false
			c.running++
		}
		c.down[t] = true
		c.openings.forget(t)
	}
	for _, p := range slices.Clone(c.pending) {
		if p != c.publishing {
			c.abort(p, fmt.Errorf("%w: %w", errRegionFailed, e.Err), true)
		}
	}
}

func (c *Core) onRegionRestarted(e RegionRestarted) {
	c.regionFailures = slices.DeleteFunc(c.regionFailures, func(f RegionFailed) bool {
		return f.Region.ID == e.Region.ID
	})
	for _, t := range e.Region.Tasks {
		delete(c.down, t)
	}
	if len(c.down) > 0 {
		return
	}
	held := c.held
	c.held = nil
	for _, r := range held {
		c.onRequested(r)
	}
}

// restoreRegions answers the stopped regions once no Publish is in progress, so that the newest
// checkpoint is known.
func (c *Core) restoreRegions() {
	if c.publishing != nil {
		return
	}
	for _, r := range c.stopped {
		c.do(RestoreRegion{r.ID, c.latest})
	}
	c.stopped = nil
}

// hold defers a request until all regions are running. A suspend does not wait: it ends the
// attempt, and the next attempt resumes from the last checkpoint.
func (c *Core) hold(r Requested) {
	if !r.Stop || r.Kind != snapshot.Final {
		c.held = append(c.held, r)
		return
	}
	c.do(Reply{Token: r.Token, Err: ErrSuspended})
	c.fail(&RegionDownError{Failure: c.regionFailures[len(c.regionFailures)-1].Err})
}

// RegionDownError is the ErrSuspended of a suspend that has found a region down.
type RegionDownError struct {
	// Failure is the newest error of a region that is down. It is not wrapped, because the attempt has not failed.
	Failure error
}

func (*RegionDownError) Error() string { return ErrSuspended.Error() }
func (*RegionDownError) Unwrap() error { return ErrSuspended }
