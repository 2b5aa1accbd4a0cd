package remote

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/weirstream/weir/internal/base/redact"
	"github.com/weirstream/weir/internal/engine/coord"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/host/remote/frame"
	"github.com/weirstream/weir/internal/state/snapshot"
)

const (
	// wantPause is the delay before the master asks again for a carrier that was unavailable.
	wantPause = 200 * time.Millisecond
	// warnEvery is the number of unavailable carriers in a row that causes a warning. A few are
	// normal, because the cluster may still be starting its tasks when the attempt begins.
	warnEvery = 50
)

// carrier is a checkpoint or savepoint of the cluster.
type carrier struct {
	id      int64
	purpose frame.Purpose
	native  bool
	// path is the directory of Weir's savepoint. location and dir are its parent and its name, which
	// are set before the savepoint is requested.
	path, location, dir string
	// barrier is the ID of the barrier that the carrier follows, or 0 before it is loaded.
	barrier int64
}

func (c *carrier) stops() bool { return c.purpose == frame.Stop || c.purpose == frame.Drain }

// carrierHost is the part of the attempt that carriers needs. Its methods do not block.
type carrierHost interface {
	// request asks the coordinator for the snapshot of a carrier that the cluster has begun, and
	// then calls carriers.answered. For a savepoint it first calls carriers.requesting.
	request(c *carrier)
	withdraw(barrier int64)
	broadcast(command)
	flushCommands()
}

// carriers pairs Weir's barriers with the cluster's checkpoints. Either side may come first. It is safe
// for concurrent use.
type carriers struct {
	host carrierHost
	out  *frame.Writer
	log  *slog.Logger

	mu      sync.Mutex
	running bool
	// held is true from hold to resume.
	held bool
	// waiting holds the barriers of checkpoints that have no carrier yet, in order.
	waiting []heldBarrier
	// open is the carrier that waits for a barrier, or nil.
	open *carrier
	// loaded holds the carriers that wait for Release.
	loaded []*carrier
	// savepoint is the newest carrier whose savepoint was requested and has not been answered.
	savepoint *carrier
	// stop is the carrier of the stop that is in progress, or nil.
	stop *carrier
	// asked is true from Want until its answer.
	asked bool
	retry *time.Timer
	// unanswered counts the Unavailable frames since the last carrier.
	unanswered int
	// completed is the newest completed checkpoint.
	completed int64
}

// heldBarrier is a barrier with the function that sends it; see master.Config.Dispatch.
type heldBarrier struct {
	*stage.Barrier
	send func(sent func())
}

// start begins to accept carriers.
func (c *carriers) start() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.running = true
}

// hold postpones all carriers during a restore. The cluster's timeout would not wait for the restore, and behind a
// loaded carrier the cluster would hold back the command that announces its end.
func (c *carriers) hold() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.held = true
}

// resume ends hold.
func (c *carriers) resume() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.held = false
	if c.running && c.open != nil {
		c.serve(c.open)
	}
	c.ask()
}

// close refuses all further carriers. When it returns, host.request is not called any more.
func (c *carriers) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.running = false
	if c.retry != nil {
		c.retry.Stop()
	}
}

// dispatch implements master.Config.Dispatch.
func (c *carriers) dispatch(b *stage.Barrier, send func(sent func())) {
	c.mu.Lock()
	defer c.mu.Unlock()
	held := heldBarrier{b, send}
	if b.Kind == snapshot.Savepoint {
		s := c.stop
		if !b.Stop {
			s = c.savepoint
		}
		if s == nil || s.dir != b.Target.Dir || !b.Stop && s != c.open {
			c.host.withdraw(b.ID) // The cluster has aborted this savepoint.
			return
		}
		b.Target.Location = s.location
	}
	switch {
	case b.Stop || b.Kind == snapshot.Final:
		c.withdrawWaiting()
		b.Completed = c.completed
		send(func() {})
	case b.Kind == snapshot.Savepoint:
		c.withdrawWaiting()
		c.load(held)
	case c.stop != nil:
		// The barrier would be sent after a drain, whose output only the savepoint may commit.
		c.host.withdraw(b.ID)
	case !c.held && c.open != nil && c.open.purpose == frame.Checkpoint:
		c.load(held)
	default:
		c.waiting = append(c.waiting, held)
		c.ask()
	}
}

// load sends a barrier ahead of the open carrier.
func (c *carriers) load(b heldBarrier) {
	carrier := c.open
	c.open, carrier.barrier = nil, b.ID
	c.loaded = append(c.loaded, carrier)
	b.Carrier, b.Completed = carrier.id, c.completed
	b.send(func() {
		c.host.flushCommands() // The host holds back the commands that follow Loaded.
		c.out.Send(frame.Loaded, frame.Body{}.Int(carrier.id))
	})
}

func (c *carriers) withdrawWaiting() {
	for _, b := range c.waiting {
		c.host.withdraw(b.ID)
	}
	c.waiting = nil
}

func (c *carriers) ask() {
	if c.running && !c.held && !c.asked && len(c.waiting) > 0 {
		c.asked = true
		c.out.Send(frame.Want, nil)
	}
}

// unavailable handles frame.Unavailable. The timeout of the waiting barrier bounds the retries.
func (c *carriers) unavailable(reason string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.asked || !c.running {
		return
	}
	c.unanswered++
	if c.unanswered%warnEvery == 0 {
		c.log.Warn("the cluster does not begin a checkpoint; asking again", "tries", c.unanswered, "error", reason)
	}
	if c.retry != nil {
		c.retry.Stop()
	}
	c.retry = time.AfterFunc(wantPause, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.asked = false
		c.ask()
	})
}

// arrived handles frame.Carrier.
func (c *carriers) arrived(arrival *carrier) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.running {
		c.refuse(arrival, coord.ErrNotRunning)
		return
	}
	c.open = arrival
	if !c.held {
		c.serve(arrival)
	}
}

// serve finds a barrier for the open carrier.
func (c *carriers) serve(arrival *carrier) {
	if arrival.purpose == frame.Checkpoint {
		c.asked, c.unanswered = false, 0
		if len(c.waiting) > 0 {
			c.load(c.waiting[0])
			c.waiting = c.waiting[1:]
			c.ask()
			return
		}
	}
	c.host.request(arrival)
}

// requesting is called just before the savepoint of a carrier is requested. If it returns an error,
// the request must not be made.
func (c *carriers) requesting(s *carrier, location, dir string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.open != s:
		return errors.New("the cluster has aborted the savepoint")
	case c.stop != nil:
		return coord.ErrStopping
	}
	s.location, s.dir = location, dir
	if s.stops() {
		c.stop = s
		c.withdrawWaiting()
	} else {
		c.savepoint = s
	}
	return nil
}

// answered handles the result of the request of a carrier.
func (c *carriers) answered(a *carrier, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.savepoint == a {
		c.savepoint = nil
	}
	switch {
	case a.stops() && err == nil: // frame.Finished completes the carrier.
	case c.open == a:
		if err == nil {
			err = errors.New("another checkpoint has taken its place")
		}
		c.open = nil
		c.refuse(a, err)
	case a.purpose == frame.Savepoint:
		c.release(func(l *carrier) bool { return l == a }, err)
	}
	if c.stop == a && err != nil {
		c.stop = nil
	}
}

func (c *carriers) refuse(a *carrier, err error) {
	c.out.Send(frame.Refused, frame.Body{}.Int(a.id).Text(redact.Message(err.Error())))
}

// ended handles the end of a snapshot. A savepoint ends only with the answer to its request, which
// waits for the commits.
func (c *carriers) ended(n coord.Notice) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if i := slices.IndexFunc(c.waiting, func(b heldBarrier) bool { return b.ID == n.ID }); i >= 0 {
		c.waiting = slices.Delete(c.waiting, i, i+1)
		c.host.withdraw(n.ID)
	}
	if n.Kind == snapshot.Savepoint {
		return
	}
	c.release(func(l *carrier) bool { return l.barrier == n.ID }, n.Err)
	if n.Err == nil {
		c.completed = n.ID
		c.release(func(l *carrier) bool { return l.barrier < n.ID && l.purpose == frame.Checkpoint }, coord.ErrSubsumed)
	}
}

// release completes the loaded carriers that match, or fails them with err.
func (c *carriers) release(match func(*carrier) bool, err error) {
	c.loaded = slices.DeleteFunc(c.loaded, func(l *carrier) bool {
		if !match(l) {
			return false
		}
		message := ""
		if err != nil {
			message = redact.Message(fmt.Sprintf("Weir's snapshot %d: %v", l.barrier, err))
		}
		c.out.Send(frame.Release, frame.Body{}.Int(l.id).Text(message))
		return true
	})
}

// aborted handles frame.Aborted. The barrier of a loaded carrier may still complete.
func (c *carriers) aborted(id int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.open != nil && c.open.id == id {
		c.open = nil
	} else if c.running {
		c.host.broadcast(command{Abandon: id})
	}
	c.loaded = slices.DeleteFunc(c.loaded, func(l *carrier) bool { return l.id == id })
}

// finish is called when the job has ended. It fails the carriers whose snapshots the last snapshot has
// subsumed, and returns the carrier of the stop if that still waits, or else 0.
func (c *carriers) finish() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.release(func(*carrier) bool { return true }, coord.ErrSubsumed)
	if c.stop != nil && c.stop == c.open {
		return c.stop.id
	}
	return 0
}
