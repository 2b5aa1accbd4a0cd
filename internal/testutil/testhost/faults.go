package testhost

import "errors"

// Event is a moment at which a test can inject a fault.
type Event struct {
	Point Point
	// Attempt is as in Failure.
	Attempt int
	// Stage and Subtask are set for ToMaster, ToSubtask and Passed.
	Stage, Subtask int
}

// Point is the kind of an event.
type Point int

// The points. Those from Offered to Released are the phases of a carrier.
const (
	// ToMaster and ToSubtask are the relaying of a Control frame.
	ToMaster Point = iota
	ToSubtask
	// Wanted is the master's request for a carrier.
	Wanted
	// Offered follows the frame Carrier, and Loaded is the frame of that name.
	Offered
	Loaded
	// Left is the departure of a carrier for the sources.
	Left
	// Passed is a subtask's acknowledgment of a carrier.
	Passed
	// Released is the frame Release.
	Released
	// Completed follows the completion of a carrier.
	Completed
)

// Fault is the host's reaction to an event.
type Fault int

// The faults.
const (
	// None lets the event take its course.
	None Fault = iota
	// Deny loses a Control frame, answers Want with Unavailable, or aborts a carrier in one of its phases.
	Deny
	// CutMaster closes the master's socket.
	CutMaster
	// CutWorker closes the sockets of the slot that runs Event.Subtask.
	CutWorker
	// Supersede starts the next attempt as a new JobManager does, while the master and the workers of
	// this attempt keep running until they fail. It does not count as a restart.
	Supersede
)

var errInjected = errors.New("the test host has injected a fault")

// denied applies the fault that the test selects for an event, and reports whether it is Deny.
func (a *attempt) denied(point Point, at address) bool {
	h := a.host
	if h.cfg.Inject == nil {
		return false
	}
	h.injecting.Lock()
	fault := h.cfg.Inject(Event{point, a.number, at.stage, at.subtask})
	h.injecting.Unlock()
	switch fault {
	case CutMaster:
		a.master.cut()
	case CutWorker:
		for _, subtasks := range a.subtasks {
			if at.subtask < len(subtasks) {
				subtasks[at.subtask].conn.cut()
			}
		}
	case Supersede:
		if !a.deposed {
			a.deposed = true
			h.update(func() { h.recorded = 0 })
			close(a.superseded)
		}
	}
	return fault == Deny
}
