package testhost

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/internal/host/remote/frame"
)

// subtask takes the part of a Flink task with the shim's StageOperator. Like that task, it runs no mail
// while an output channel is full.
type subtask struct {
	attempt *attempt
	at      address
	conn    *connection
	gateway
	// reports is the way to the relay.
	reports *line
	input   input
	// outputs is indexed by edge and target. room is raised when one of them gets room.
	outputs map[uint32][]*channel
	room    signal
	// done is true after frame.Done.
	done atomic.Bool

	mu   sync.Mutex
	mail []func()

	// The goroutine of run owns the remaining fields.
	// queue holds the worker's frames Element and Passed, in order.
	queue   []queuedFrame
	balance int64
	window  frame.Window
	// passed is the carrier of the last frame Passed, and released is the newest carrier that has left
	// or can no longer do so.
	passed, released int64
	// aborted holds the carriers that the cluster has aborted. abandoned also holds the worker's.
	aborted, abandoned map[int64]bool
	// aligning is the oldest carrier that can still pass, and arrivals counts the channels that it blocks.
	aligning int64
	arrivals int
}

type queuedFrame struct {
	kind frame.Type
	body []byte
}

func newSubtask(a *attempt, at address, conn *connection, seeds *rand.Rand) *subtask {
	delayed := func() *line { return newLine(a.host.cfg.MaxDelay, seeds.Uint64()) }
	return &subtask{
		attempt: a, at: at, conn: conn, gateway: gateway{delayed(), delayed(), map[int64]chan struct{}{}}, reports: delayed(),
		input: input{wake: newSignal()}, outputs: map[uint32][]*channel{}, room: newSignal(),
		balance: frame.InitialCredit, aborted: map[int64]bool{}, abandoned: map[int64]bool{}, aligning: 1,
	}
}

func (s *subtask) start() {
	a := s.attempt
	s.send(frame.Hello, frame.Body{}.Int(frame.Version).Text(a.host.cfg.Plan.Fingerprint).Int(int64(s.at.stage)).Int(int64(s.at.subtask)))
	for _, l := range []*line{s.events, s.notices, s.reports} {
		a.running.Go(func() { l.run(a.ctx) })
	}
	a.running.Go(s.run)
	a.running.Go(func() {
		err := s.conn.read(fmt.Sprintf("the worker of slot %d", s.at.subtask), s.receive)
		if !s.done.Load() {
			s.report(func() { a.fail(err) })
		}
	})
}

// report runs call in the relay, after the delay of a control message.
func (s *subtask) report(call func()) { s.reports.post(func() { s.attempt.relay.post(call) }) }

// post runs call on the goroutine of run.
func (s *subtask) post(call func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mail = append(s.mail, call)
	s.input.wake.raise()
}

func (s *subtask) send(t frame.Type, body []byte) {
	if !s.done.Load() {
		s.conn.Send(t, body)
	}
}

// receive handles a frame of the worker.
func (s *subtask) receive(t frame.Type, body []byte) {
	switch t {
	case frame.Element, frame.Passed:
		s.post(func() { s.queue = append(s.queue, queuedFrame{t, body}) })
	case frame.Credit:
		s.post(func() { s.balance += frame.Parse(body).Int() })
	case frame.Abandoned:
		s.post(func() { s.abandoned[frame.Parse(body).Int()] = true })
	case frame.Done:
		s.done.Store(true)
		s.input.wake.raise()
	case frame.Control:
		s.report(func() { s.attempt.toMaster(s.at, body) })
	case frame.Metrics:
		s.attempt.host.storeGauges(s.at.subtask, frame.Parse(body))
	default:
		s.attempt.fail(fmt.Errorf("a worker has sent a frame of type %d", t))
	}
}

func (s *subtask) run() {
	for ctx := s.attempt.ctx; ctx.Err() == nil; {
		s.runMail()
		switch it, ok := s.input.take(s.aligning); {
		case !ok:
			s.input.wake.wait(ctx)
		case it.element != nil:
			s.await(func() bool { return s.balance > 0 })
			s.balance -= int64(len(it.element))
			s.send(frame.Element, it.element)
		case it.carrier >= s.aligning:
			s.align(it)
		}
	}
}

// await runs mail until the condition holds or the job has ended.
func (s *subtask) await(condition func() bool) {
	for !condition() {
		s.runMail()
		if condition() || s.done.Load() || !s.input.wake.wait(s.attempt.ctx) {
			return
		}
	}
}

// runMail runs the mail, and emits the queued elements unless they must wait for a carrier.
func (s *subtask) runMail() {
	s.mu.Lock()
	mail := s.mail
	s.mail = nil
	s.mu.Unlock()
	for _, call := range mail {
		call()
	}
	for len(s.queue) > 0 && !s.done.Load() && (s.passed <= s.released || s.abandoned[s.passed]) {
		next := s.queue[0]
		s.queue[0], s.queue = queuedFrame{}, s.queue[1:]
		if next.kind == frame.Passed {
			s.passed = frame.Parse(next.body).Int()
		} else {
			s.emit(next.body)
		}
	}
}

func (s *subtask) emit(element []byte) {
	a := s.attempt
	h, _, err := frame.ParseElement(element)
	if err != nil || int(h.To) >= len(s.outputs[h.Link]) || int(h.Kind) >= len(a.host.traffic.elements) {
		a.fail(fmt.Errorf("a worker has sent an element with the header %+v", h))
		return
	}
	c := s.outputs[h.Link][h.To]
	for c.full(cmp.Or(a.host.cfg.ChannelCapacity, 8)) && s.room.wait(a.ctx) {
	}
	c.push(item{element: element})
	a.host.traffic.elements[h.Kind].add(element)
	if grant := s.window.Consumed(len(element), time.Now()); grant > 0 {
		s.send(frame.Credit, frame.Body{}.Int(grant))
	}
}

// align handles a carrier or a cancellation that is not outdated.
func (s *subtask) align(it item) {
	if it.carrier > s.aligning && s.arrivals > 0 {
		s.endAlignment(true)
	}
	s.aligning = it.carrier
	if it.canceled {
		s.endAlignment(true)
		return
	}
	s.arrivals++
	if s.arrivals < s.input.channels {
		return
	}
	if s.aborted[it.carrier] {
		s.endAlignment(true)
		return
	}
	s.released = it.carrier - 1
	s.send(frame.Aligned, frame.Body{}.Int(it.carrier))
	if len(s.outputs) > 0 {
		s.await(func() bool { return s.passed >= it.carrier || s.abandoned[it.carrier] })
	}
	s.released = it.carrier
	s.endAlignment(false)
}

var errDeclined = errors.New("a subtask has declined the carrier")

// endAlignment passes the current carrier or its cancellation on, and resumes the channels.
func (s *subtask) endAlignment(canceled bool) {
	a, id := s.attempt, s.aligning
	for _, channels := range s.outputs {
		for _, c := range channels {
			c.push(item{carrier: id, canceled: canceled})
		}
	}
	s.input.unblock(s.arrivals)
	s.aligning, s.arrivals = id+1, 0
	s.report(func() {
		if canceled {
			a.abort(a.find(id), errDeclined)
		} else {
			a.passed(a.find(id), s)
		}
	})
}
