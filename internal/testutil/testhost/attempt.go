package testhost

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"sync"

	"github.com/weirstream/weir/internal/host/remote/frame"
)

// errFinished ends the attempt in which the job has ended.
var errFinished = errors.New("the job has finished")

// address names a subtask.
type address struct{ stage, subtask int }

// attempt is one deployment of the job. It takes the part of Flink's JobManager and of the shim's Relay.
type attempt struct {
	host   *Host
	number int
	ctx    context.Context
	cancel context.CancelCauseFunc
	// superseded is closed when the next attempt must start although this one still runs.
	superseded chan struct{}
	running    sync.WaitGroup

	// deploy sets these fields before the relay runs.
	master   *connection
	subtasks [][]*subtask
	all      []*subtask

	// relay runs all code that uses the remaining fields.
	relay *line
	carriers
	// deposed is true once superseded is closed, and finished once the master has sent Finished.
	deposed, finished bool
}

func newAttempt(ctx context.Context, h *Host, number int) *attempt {
	a := &attempt{host: h, number: number, superseded: make(chan struct{}), relay: newLine(0, 0)}
	a.ctx, a.cancel = context.WithCancelCause(ctx)
	return a
}

// run returns when all children of the attempt have ended.
func (a *attempt) run() error {
	if err := a.deploy(); err != nil {
		a.fail(err)
	}
	a.relay.run(a.ctx)
	a.running.Wait()
	err := context.Cause(a.ctx)
	if errors.Is(err, errFinished) {
		return nil
	}
	if f, ok := errors.AsType[*Failure](err); ok {
		a.host.update(func() { a.host.failures = append(a.host.failures, *f) })
	}
	return err
}

// fail ends the attempt unless it has ended. Any goroutine may call it.
func (a *attempt) fail(err error) {
	f, ok := errors.AsType[*Failure](err)
	a.cancel(&Failure{Attempt: a.number, Message: err.Error(), Fatal: ok && f.Fatal})
}

// deploy starts the children, connects the subtasks, and then begins the attempt.
func (a *attempt) deploy() error {
	cfg := &a.host.cfg
	dirs := map[int]string{}
	for slot := Master; slot < slices.Max(cfg.Plan.Parallelism); slot++ {
		dir, err := os.MkdirTemp("", "weir-")
		if err != nil {
			return err
		}
		dirs[slot] = dir
		a.running.Go(func() {
			err := cfg.Launch(a.ctx, slot, dir)
			a.fail(errors.Join(fmt.Errorf("the child of slot %d has ended", slot), err, os.RemoveAll(dir)))
		})
	}
	seeds := rand.New(rand.NewPCG(cfg.Seed, uint64(a.number)))
	a.subtasks = make([][]*subtask, len(cfg.Plan.Parallelism))
	for stage, parallelism := range cfg.Plan.Parallelism {
		for i := range parallelism {
			conn, err := a.connect(dirs[i])
			if err != nil {
				return err
			}
			s := newSubtask(a, address{stage, i}, conn, seeds)
			a.subtasks[stage], a.all = append(a.subtasks[stage], s), append(a.all, s)
		}
	}
	a.addChannels()
	for _, s := range a.all {
		s.start()
	}
	return a.startMaster(dirs[Master])
}

// addChannels connects each pair of subtasks on each edge, as Flink does for a custom partitioner. A
// source has one channel, for carriers.
func (a *attempt) addChannels() {
	for edge, e := range a.host.cfg.Plan.Edges {
		for _, from := range a.subtasks[e.From] {
			for _, to := range a.subtasks[e.To] {
				from.outputs[uint32(edge)] = append(from.outputs[uint32(edge)], to.input.add(from.room))
			}
		}
	}
	for _, s := range a.all {
		if s.input.channels == 0 {
			a.sources = append(a.sources, s.input.add(nil))
		}
	}
}

func (a *attempt) startMaster(dir string) (err error) {
	if a.master, err = a.connect(dir); err != nil {
		return err
	}
	h := a.host
	begin := frame.Body{}.Int(frame.Version).Text(h.cfg.Plan.Fingerprint).Text(h.cfg.JobID)
	h.update(func() {
		begin = begin.Int(h.recorded)
		if h.checkpointed > 0 {
			begin = begin.Text(h.cfg.JobID).Int(h.checkpointed).Text("")
		} else {
			begin = begin.Text("").Int(h.cfg.Checkpointed).Text(h.cfg.Savepoint)
		}
	})
	for _, parallelism := range h.cfg.Plan.Parallelism {
		begin = begin.Int(int64(parallelism))
	}
	a.master.Send(frame.Begin, begin)
	a.running.Go(func() {
		err := a.master.read("the master", func(t frame.Type, body []byte) {
			a.relay.post(func() { a.fromMaster(t, body) })
		})
		a.relay.post(func() {
			if !a.finished {
				a.fail(err)
			}
		})
	})
	return nil
}

func (a *attempt) fromMaster(t frame.Type, body []byte) {
	f := frame.Parse(body)
	switch t {
	case frame.Control:
		a.host.traffic.toSubtasks.add(body)
		if s := a.subtasks[f.Int()][f.Int()]; !a.denied(ToSubtask, s.at) {
			s.deliver(body)
		}
	case frame.Recorded:
		if !a.deposed {
			a.host.update(func() { a.host.recorded = f.Int() })
		}
	case frame.Want:
		a.want()
	case frame.Loaded:
		a.load(a.find(f.Int()))
	case frame.Refused:
		a.abort(a.find(f.Int()), errors.New(f.Text()))
	case frame.Release:
		a.release(a.find(f.Int()), f.Text())
	case frame.Finished:
		a.finish(a.find(f.Int()))
	case frame.Metrics:
		a.host.storeGauges(masterSubtask, f)
	default:
		a.fail(fmt.Errorf("the master has sent a frame of type %d", t))
	}
	if f.Err() != nil {
		a.fail(fmt.Errorf("the master's frame of type %d: %w", t, f.Err()))
	}
}

func (a *attempt) toMaster(from address, body []byte) {
	a.host.traffic.toMaster.add(body)
	if !a.denied(ToMaster, from) {
		a.master.Send(frame.Control, body)
	}
}

// finish handles frame.Finished. stop is nil unless the carrier of a stop still waits.
func (a *attempt) finish(stop *carrier) {
	a.finished = true
	a.master.cut()
	if stop == nil {
		a.cancel(errFinished)
		return
	}
	stop.last, stop.released = true, true
	a.load(stop)
}
