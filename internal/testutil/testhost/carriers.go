package testhost

import (
	"errors"
	"slices"

	"github.com/weirstream/weir/internal/host/remote/frame"
)

var errSubsumed = errors.New("a newer checkpoint has subsumed the carrier")

// carrier is a checkpoint or savepoint of the cluster.
type carrier struct {
	id      int64
	purpose frame.Purpose
	path    string
	// ended is called once, with the result.
	ended func(error)
	// flushed counts the subtasks that have received all earlier control messages, and passed those
	// that have acknowledged the carrier.
	flushed, passed int
	released        bool
	// last is true if the job ends with this carrier.
	last bool
}

// carriers is the state of Flink's checkpoint coordinator. The methods that take a carrier ignore nil,
// which stands for a carrier that has ended.
type carriers struct {
	// sources holds the channel of each source subtask.
	sources []*channel
	// requested holds the carriers that wait for their turn, and pending those that have begun.
	requested, pending []*carrier
	// triggering is the pending carrier that has not left, or nil.
	triggering *carrier
}

func (c *carriers) find(id int64) *carrier {
	if i := slices.IndexFunc(c.pending, func(p *carrier) bool { return p.id == id }); i >= 0 {
		return c.pending[i]
	}
	return nil
}

// want handles frame.Want. As in the shim, a failure in any phase is reported as Unavailable.
func (a *attempt) want() {
	c := &carrier{ended: func(err error) {
		if err != nil {
			a.master.Send(frame.Unavailable, frame.Body{}.Text(err.Error()))
		}
	}}
	if a.denied(Wanted, address{}) {
		c.ended(errInjected)
		return
	}
	a.begin(c)
}

func (a *attempt) begin(c *carrier) {
	a.requested = append(a.requested, c)
	a.offerNext()
}

func (a *attempt) offerNext() {
	for a.triggering == nil && len(a.requested) > 0 {
		c := a.requested[0]
		a.requested = a.requested[1:]
		if a.finished {
			c.ended(errNotRunning)
			continue
		}
		a.host.update(func() {
			a.host.carriers++
			c.id = a.host.carriers
		})
		a.triggering, a.pending = c, append(a.pending, c)
		a.master.Send(frame.Carrier, frame.Body{}.Int(c.id).Int(int64(c.purpose)).Bool(false).Text(c.path))
		a.survives(c, Offered, address{})
	}
}

// survives reports whether a carrier is still pending after the event of a phase.
func (a *attempt) survives(c *carrier, phase Point, at address) bool {
	if c != nil && a.denied(phase, at) {
		a.abort(c, errInjected)
		return false
	}
	return c != nil
}

// load closes the gateways. The carrier leaves when they have delivered the earlier messages.
func (a *attempt) load(c *carrier) {
	if !a.survives(c, Loaded, address{}) {
		return
	}
	for _, s := range a.all {
		s.closeGateway(c.id, func() { a.flushed(a.find(c.id)) })
	}
}

func (a *attempt) flushed(c *carrier) {
	if c == nil {
		return
	}
	c.flushed++
	if c.flushed < len(a.all) {
		return
	}
	for _, source := range a.sources {
		source.push(item{carrier: c.id})
	}
	a.triggering = nil
	a.survives(c, Left, address{})
	a.offerNext()
}

func (a *attempt) passed(c *carrier, s *subtask) {
	if a.survives(c, Passed, s.at) {
		s.openGateway(c.id)
		c.passed++
		a.completeIfDone(c)
	}
}

func (a *attempt) release(c *carrier, message string) {
	if message != "" {
		a.abort(c, errors.New(message))
	} else if a.survives(c, Released, address{}) {
		c.released = true
		a.completeIfDone(c)
	}
}

func (a *attempt) completeIfDone(c *carrier) {
	if !c.released || c.passed < len(a.all) {
		return
	}
	if c.purpose == frame.Checkpoint {
		a.host.update(func() { a.host.checkpointed = max(a.host.checkpointed, a.host.recorded) })
		for _, older := range slices.Clone(a.pending) {
			if older.id < c.id && older.purpose == frame.Checkpoint {
				a.abort(older, errSubsumed)
			}
		}
	}
	a.denied(Completed, address{})
	a.end(c, nil)
}

func (a *attempt) abort(c *carrier, err error) {
	if c == nil {
		return
	}
	a.master.Send(frame.Aborted, frame.Body{}.Int(c.id))
	for _, s := range a.all {
		s.openGateway(c.id)
		s.notifyAborted(c.id)
	}
	a.end(c, err)
}

func (a *attempt) end(c *carrier, err error) {
	a.pending = slices.DeleteFunc(a.pending, func(p *carrier) bool { return p == c })
	c.ended(err)
	if c.last {
		a.cancel(errFinished)
	}
	if a.triggering == c {
		a.triggering = nil
		a.offerNext()
	}
}
