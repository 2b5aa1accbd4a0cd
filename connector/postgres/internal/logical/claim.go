package logical

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/backoff"
)

// A new snapshot replaces the slot, after which the job that has used it cannot continue. The server does not
// show whether that job is gone or is restarting, so the new job watches the slot for signs of life first.

const (
	claimPeriod = 250 * time.Millisecond
	// rivalFactor times the source's SlotPatience exceeds the longest pause of the usual supervisors, which
	// is five minutes in Kubernetes.
	rivalFactor = 20
)

var errSimultaneousClaim = errors.New("another copy of the job is starting at the same moment; give each copy its own postgres.slot-name")

// slotUse is what one look at the server shows of other jobs.
type slotUse struct {
	exists bool
	// process uses the slot, unless it is 0.
	process  uint32
	position string
	// beats has a text for each session of another job that claims to hold the slot.
	beats []string
}

// showsLifeSince reports whether another job has acted. The sessions of a failed machine only stay or end.
func (u slotUse) showsLifeSince(before slotUse) bool {
	slotAdvanced := u.process != 0 && before.exists && u.position != before.position
	isNew := func(beat string) bool { return !slices.Contains(before.beats, beat) }
	return slotAdvanced || slices.ContainsFunc(u.beats, isNew)
}

// slotClaim decides when a job may create or replace its slot.
type slotClaim struct {
	slot     string
	patience time.Duration
	// entitled is true if the job is known to have had the slot, or if the user has asked for a fresh start.
	entitled bool
	// rival is true from a sign of another job's life until the claim succeeds. Checkpoints store it.
	rival atomic.Bool
	// last is the previous look. quietSince is the time of the first look, or of the last sign of life.
	last       slotUse
	quietSince time.Time
}

// observe takes the next look, and returns the reason to wait, or nil.
func (c *slotClaim) observe(u slotUse, now time.Time) error {
	switch {
	case c.quietSince.IsZero():
		c.quietSince = now
	case u.showsLifeSince(c.last):
		c.quietSince = now
		c.rival.Store(true)
	}
	c.last = u
	quiet, rival := now.Sub(c.quietSince), c.rival.Load()
	mayBeOfOtherJob := u.exists && !c.entitled
	switch {
	case u.process != 0:
		return errSlotInUse(c.slot, u.process)
	case u.exists && rival && quiet < rivalFactor*c.patience:
		return fmt.Errorf("replication slot %s belongs to another copy of the job, which runs or may be restarting, so this job replaces it only after %v without a sign of that copy; "+
			"give each copy its own postgres.slot-name, or if the other copy is gone, run: weir postgres-slots drop %[1]s", c.slot, rivalFactor*c.patience)
	case (len(u.beats) > 0 || mayBeOfOtherJob) && quiet < c.patience:
		return fmt.Errorf("replication slot %s may belong to another copy of the job, so this job replaces it only after %v without a sign of that copy; "+
			"give each copy its own postgres.slot-name, or if there is no other copy, start with --fresh", c.slot, c.patience)
	}
	return nil
}

func (c *slotClaim) look(ctx context.Context, conn *Conn) (u slotUse, _ error) {
	others, err := conn.endEarlierAttempts(ctx)
	if err != nil {
		return u, err
	}
	for _, s := range others {
		if s.beats && s.name != conn.name {
			u.beats = append(u.beats, fmt.Sprint(s.process, " ", s.text))
		}
	}
	err = conn.QueryRow(ctx, `SELECT count(*) > 0, coalesce(max(active_pid), 0), coalesce(max(confirmed_flush_lsn::text), '')
		FROM pg_replication_slots WHERE slot_name = $1`, c.slot).Scan(&u.exists, &u.process, &u.position)
	return u, err
}

// await returns when the job may have the slot, and reports whether the slot exists.
func (c *slotClaim) await(ctx context.Context, conn *Conn, report *connector.Retry) (exists bool, _ error) {
	// While the server was out of reach, another job could not show itself either.
	c.quietSince = time.Time{}
	for {
		u, err := c.look(ctx, conn)
		if err != nil {
			return false, err
		}
		known := c.rival.Load()
		reason := c.observe(u, time.Now())
		if !known && c.rival.Load() {
			connector.RequestCheckpoint(ctx)
		}
		if reason == nil {
			break
		}
		report.Failed(conn.Address, reason)
		if !backoff.Sleep(ctx, min(claimPeriod, c.patience)) {
			return false, reason
		}
	}
	// Of two jobs that get here together, at least one sees the other's beat. An error ends the session.
	if err := conn.beat(ctx); err != nil {
		return false, err
	}
	u, err := c.look(ctx, conn)
	if err != nil {
		return false, err
	}
	slotAppeared := u.exists && !c.last.exists
	if u.showsLifeSince(c.last) || slotAppeared {
		return false, errSimultaneousClaim
	}
	c.entitled = true
	c.rival.Store(false)
	report.Succeeded()
	return u.exists, nil
}
