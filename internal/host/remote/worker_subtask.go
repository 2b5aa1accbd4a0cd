package remote

import (
	"context"
	"fmt"
	"sync"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/engine/worker"
)

// subtask is one subtask with its ends of the edges.
type subtask struct {
	host *hostTask
	// member is the index of the subtask in its hostTask.
	member  int
	id      stage.TaskID
	stage   *graph.Stage
	task    *worker.Subtask
	inputs  *inputs
	outputs *outputs
	peers   *peers
	metrics map[string]*stage.Metrics
	// tables is the result of tableStages.
	tables map[*graph.Stage]bool
}

// addSubtask builds the subtask of a stage with an index.
func (b *builtTask) addSubtask(
	ctx context.Context, t *hostTask, a *workerAttempt, of *graph.Stage, index int,
) (err error) {
	s := &subtask{host: t, member: len(b.subtasks), stage: of, tables: a.tables, metrics: map[string]*stage.Metrics{}}
	s.id = stage.TaskID{Stage: of.ID, Subtask: index}
	b.subtasks = append(b.subtasks, s)
	for _, n := range of.Nodes {
		s.metrics[n.ID] = &stage.Metrics{}
	}
	c := worker.SubtaskConfig{
		ID: s.id, From: a.restored, Reporter: reporter{s},
		Waker: stage.NewWaker(), Intake: &stage.Intake{}, Utilization: &stage.Utilization{}, Metrics: s.metrics,
	}
	s.peers = newPeers(s.report, &c, of.Head())
	if worker.PausedAtStart(a.plan)[c.ID] > 0 {
		s.peers.gate.Close()
	}
	s.inputs, s.outputs = newInputs(s, &c), newOutputs(ctx, s, &c)
	for i, e := range a.plan.Edges() {
		switch of {
		case e.To:
			err = s.inputs.add(i, e, &c)
			for from, q := range s.inputs.edges[uint32(i)].queues {
				if q != nil {
					b.consumers[[2]int{i, from}] = s
				}
			}
		case e.From:
			b.producers[[2]int{i, index}] = s
			err = s.outputs.add(i, e, &c)
		}
		if err != nil {
			return err
		}
	}
	s.task, err = a.worker.NewSubtask(ctx, c)
	s.inputs.task = s.task
	return err
}

// isFirst reports whether s is the first subtask of its stage in its task. Most stages have no other there.
func (s *subtask) isFirst() bool { return s.id.Subtask == int(s.host.at.subtask) }

// label returns the name under which the task reports on the stage or on an operator of s.
func (s *subtask) label(id string) string {
	if s.isFirst() {
		return id
	}
	return fmt.Sprint(id, "_subtask_", s.id.Subtask)
}

// work runs the subtask until ctx ends. A failure ends ctx.
func (s *subtask) work(ctx context.Context) {
	var reporting sync.WaitGroup
	defer reporting.Wait()
	defer s.task.WaitForSnapshots()
	reporting.Go(func() { s.peers.run(ctx) })
	reporting.Go(func() { s.outputs.refiller.run(ctx) })
	reporting.Go(func() {
		onSignal(ctx, s.outputs.newWatermark, s.host.workers.job.Graph.WatermarkInterval, s.outputs.sendWatermarks)
	})
	// The failure must end ctx before the deferred calls wait.
	supervise(ctx, s.task.Run, s.host.fail)
}

// report sends a report about this subtask to the master.
func (s *subtask) report(r report) {
	r.Member = s.member
	if r.Ack != nil || r.Prepared != nil || r.Opening != nil {
		s.host.reports.sendSoon(r)
	} else {
		s.host.reports.send(r)
	}
}

// obey performs a command for this subtask.
func (s *subtask) obey(c *command) error {
	switch {
	case c.Trigger != nil:
		s.outputs.refiller.expect(c.Trigger.ID)
		return s.inputs.trigger(c.Trigger)
	case c.Expect != 0:
		s.outputs.refiller.expect(c.Expect)
		s.task.PostExpect(c.Expect)
	case c.Drain:
		s.task.PostDrain()
	case c.Complete != 0:
		s.inputs.complete(c.Complete)
	case c.Aborted != 0:
		s.outputs.refiller.resolve(c.Aborted)
		s.inputs.abort(c.Aborted)
	case c.Committed != 0:
		s.task.PostCommitted(c.Committed)
	case c.Event != nil:
		custom, err := decodeEvent(s.stage.Head(), c.Event.Custom)
		if err != nil {
			return err
		}
		e := c.Event
		s.task.PostEvent(stage.SourceEvent{
			Seq: e.Seq, Splits: e.Splits, FirstWatermark: e.FirstWatermark, Wait: e.Wait,
			NoMoreSplits: e.NoMoreSplits, FirstSplitsAssigned: e.FirstSplitsAssigned, SplitsQueued: e.SplitsQueued, Custom: custom,
		})
	default:
		s.peers.obey(c)
	}
	return nil
}
