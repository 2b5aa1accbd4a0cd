//go:build long

package coord

import (
	"fmt"
	"hash/maphash"
	"iter"
	"slices"
	"strings"
)

// universe holds a job's environment and its processes. Only one fiber runs at a time: a fiber is a
// coroutine that yields before each step, so the caller of resume chooses the order of steps.
type universe struct {
	*durableState
	sc  *scenario
	off switches

	// order lists the processes that have not ended, with the next process to run first.
	order   []*proc
	current *fiber
	// reports counts the savepoints that were reported to users as done.
	reports int
	// violation is the first rule violation found.
	violation string
	// tracing enables writing the steps to log.
	tracing bool
	log     []string
	// lose decides, in random walks, whether a notice is lost.
	lose func() bool
}

func newUniverse(sc *scenario, l *durableState, commands []command) *universe {
	u := &universe{durableState: l, sc: sc, off: sc.off}
	for i, c := range commands {
		u.order = append(u.order, newProcess(u, i+1, c))
	}
	return u
}

func (u *universe) say(format string, args ...any) {
	if u.tracing {
		u.log = append(u.log, fmt.Sprintf(format, args...))
	}
}

func (u *universe) violated(format string, args ...any) {
	if u.violation == "" {
		u.violation = fmt.Sprintf(format, args...)
		u.say("VIOLATION: %s", u.violation)
	}
}

// close stops all fibers.
func (u *universe) close() {
	for _, p := range u.order {
		p.kill()
	}
	u.order = nil
}

// fault is the failure that is injected into a step.
type fault int

const (
	noFault fault = iota
	failBefore
	failAfter // the operation took effect, but its response was lost
)

// fiber is a thread of control of a process.
type fiber struct {
	p    *proc
	name string
	// rank orders the fibers of a process. A delayed fiber comes last.
	rank int
	next func() (struct{}, bool)
	stop func()
	// yield hands control back.
	yield func(struct{}) bool
	// waits, if set, reports whether the fiber has work. Otherwise the fiber is about to take a
	// step, and the other fields describe that step.
	waits      func() bool
	what, path string
	fault      fault
	done, dead bool
}

// heldBack is added to the rank of a fiber.
const heldBack = 100

func (p *proc) spawn(name string, rank int, run func()) {
	f := &fiber{p: p, name: name, rank: rank, waits: func() bool { return true }}
	f.next, f.stop = iter.Pull(func(yield func(struct{}) bool) {
		f.yield, f.waits = yield, nil
		run()
		f.done = true
	})
	p.fibers = append(p.fibers, f)
}

func (f *fiber) handBack() {
	if !f.dead && !f.yield(struct{}{}) {
		f.dead = true
	}
}

// wait yields until the fiber has work. It returns false if the fiber was killed.
func (f *fiber) wait(until func() bool) bool {
	if until() && !f.dead {
		return true
	}
	f.waits = until
	f.handBack()
	f.waits = nil
	return !f.dead
}

func (f *fiber) ready() bool { return !f.done && (f.waits == nil || f.waits()) }

// kill makes the fiber's functions return errors without further effects.
func (f *fiber) kill() {
	before := f.p.u.current
	f.p.u.current, f.dead = f, true
	f.stop()
	f.p.u.current, f.done = before, true
}

// resume runs a fiber up to its next step.
func (u *universe) resume(f *fiber) {
	f.p.history = mix(f.p.history ^ hashOf(f.name))
	u.current = f
	f.next()
	u.current = nil
	if f.done {
		f.p.fibers = slices.DeleteFunc(f.p.fibers, func(g *fiber) bool { return g == f })
	}
}

// step yields before an operation that other processes can observe, or whose result they can
// change.
func (u *universe) step(what, path string) error {
	f := u.current
	if f.dead {
		return errKilled
	}
	f.what, f.path = what, path
	f.handBack()
	if f.dead {
		return errKilled
	}
	if u.tracing {
		u.say("%d %-8s %s %s%s", f.p.number, f.name, what, path, [...]string{"", " FAILS", " LOSES ITS ANSWER"}[f.fault])
	}
	return nil
}

// change is a step that can fail, before or after the change.
func (u *universe) change(what, path string, do func() error) error {
	if err := u.step(what, path); err != nil {
		return err
	}
	fault := u.current.fault
	u.current.fault = noFault
	if fault == failBefore {
		u.learned("fault")
		return errStorage
	}
	err := do()
	if fault == failAfter {
		err = errStorage
	}
	if err != nil {
		u.learned(err.Error())
	}
	return err
}

// learned adds an observation to the process's history. Two processes with the same history are in
// the same state.
func (u *universe) learned(what string) { u.learnedNumber(hashOf(what)) }

func (u *universe) learnedBytes(data []byte) { u.learnedNumber(maphash.Bytes(explorerSeed, data)) }

func (u *universe) learnedNumber(n uint64) {
	p := u.current.p
	p.history = mix(p.history ^ n)
}

// sum returns a hash that distinguishes states of the universe: the stored data, each process's
// history, and the process that runs next.
func (u *universe) sum() uint64 {
	sum := u.durableState.sum()
	for i, p := range u.order {
		sum = mix(sum + mix(uint64(i)<<8^uint64(p.number)) ^ p.history)
		for _, f := range p.fibers {
			if f.rank >= heldBack {
				sum = mix(sum ^ hashOf(f.name) + uint64(f.rank))
			}
		}
		if p.at != nil {
			sum = mix(sum ^ hashOf(p.at.name))
		}
	}
	return sum
}

// turn returns the next fiber to run, or nil if no work is left. Fibers that only receive a message
// run immediately.
func (u *universe) turn() *fiber {
	for {
		p := u.runnable()
		if p == nil {
			return nil
		}
		f := p.pick()
		switch {
		case f == nil && !p.passTime():
			u.violated("process %d is stuck", p.number)
			return nil
		case f == nil:
		case f.waits == nil:
			return f
		default:
			f.what, f.path = "", ""
			u.resume(f)
			u.forgetEnded()
		}
	}
}

// runnable returns the first process that may begin or continue.
func (u *universe) runnable() *proc {
	for _, p := range u.order {
		if p.begun || p.after == nil || p.after(u) {
			p.begin()
			return p
		}
	}
	return nil
}

func (u *universe) forgetEnded() {
	u.order = slices.DeleteFunc(u.order, func(p *proc) bool { return p.ended })
}

// perform lets a fiber take its next step.
func (u *universe) perform(f *fiber) {
	f.p.at = f
	u.resume(f)
	u.forgetEnded()
}

// crash kills a process at its current step.
func (u *universe) crash(p *proc) {
	u.say("%d CRASHES before %s", p.number, p.whereabouts())
	p.kill()
	p.ended = true
	u.forgetEnded()
}

// pause delays a process until all other processes have run.
func (u *universe) pause(p *proc) {
	u.say("%d pauses before %s", p.number, p.whereabouts())
	u.order = append(slices.DeleteFunc(u.order, func(q *proc) bool { return q == p }), p)
}

// holdBack delays the fiber until all other fibers of its process are waiting.
func (u *universe) holdBack(f *fiber) {
	f.p.holds++
	f.rank += heldBack * f.p.holds
	u.say("%d holds back %s before %s %s", f.p.number, f.name, f.what, f.path)
}

func (p *proc) whereabouts() string {
	var at []string
	for _, f := range p.fibers {
		if f.waits == nil && !f.done {
			at = append(at, fmt.Sprintf("%s: %s %s", f.name, f.what, f.path))
		}
	}
	return strings.Join(at, "; ")
}

// pick returns the fiber that a process runs next: the fiber in progress, or else the first
// runnable fiber by rank.
func (p *proc) pick() *fiber {
	if f := p.at; f != nil && f.rank < heldBack && f.ready() && f.waits == nil {
		return f
	}
	var best *fiber
	for _, f := range p.fibers {
		if (best == nil || f.rank < best.rank) && f.ready() {
			best = f
		}
	}
	return best
}

// others reports whether a process has a runnable fiber other than f.
func (p *proc) others(f *fiber) bool {
	return slices.ContainsFunc(p.fibers, func(g *fiber) bool { return g != f && g.rank < f.rank+heldBack && g.ready() })
}
