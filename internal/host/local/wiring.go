package local

import (
	"context"
	"fmt"
	"maps"
	"runtime"
	"slices"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/liveread"
	"github.com/weirstream/weir/internal/engine/master"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/engine/worker"
	"github.com/weirstream/weir/internal/eventtime/frontier"
	"github.com/weirstream/weir/internal/eventtime/inputtime"
	"github.com/weirstream/weir/internal/state/memory"
)

// wiring holds the subtasks of a plan and their metrics. It is not changed once an
// attempt has published it: a region that restarts publishes a modified clone.
type wiring struct {
	plan *graph.Plan
	// stages is indexed by stage ID.
	stages map[string]*graph.Stage
	// depth is the number of edges on the longest path, and share is the result of queueShare.
	depth int
	share int64
	// ids and tasks are in plan order, and index gives the position in both.
	ids         []stage.TaskID
	tasks       []*worker.Subtask
	index       map[stage.TaskID]int
	utilization map[stage.TaskID]*stage.Utilization
	// metrics are indexed by operator ID and then by subtask.
	metrics map[string][]*stage.Metrics
	// enumeratorMetrics and frontiers have one entry for each source.
	enumeratorMetrics map[string]*stage.Metrics
	frontiers         map[string]*frontier.Frontier
}

// newWiring returns a wiring with an empty slot for each subtask of a plan.
func newWiring(plan *graph.Plan) *wiring {
	w := &wiring{
		plan: plan, index: map[stage.TaskID]int{}, utilization: map[stage.TaskID]*stage.Utilization{}, metrics: map[string][]*stage.Metrics{},
		enumeratorMetrics: map[string]*stage.Metrics{}, frontiers: map[string]*frontier.Frontier{},
		stages: map[string]*graph.Stage{},
	}
	for _, d := range plan.Depths() {
		w.depth = max(w.depth, d)
	}
	for _, s := range plan.Stages {
		w.stages[s.ID] = s
		for i := range s.Parallelism {
			id := stage.TaskID{Stage: s.ID, Subtask: i}
			w.index[id], w.ids = len(w.ids), append(w.ids, id)
			w.utilization[id] = &stage.Utilization{}
		}
		for _, n := range s.Nodes {
			w.metrics[n.ID] = make([]*stage.Metrics, s.Parallelism)
		}
		if head := s.Head(); head.Role == graph.Source {
			w.enumeratorMetrics[head.ID] = &stage.Metrics{}
			w.frontiers[head.ID] = frontier.New(s.Parallelism)
		}
	}
	w.share = queueShare(len(plan.Stages), len(w.ids))
	w.tasks = make([]*worker.Subtask, len(w.ids))
	return w
}

// clone returns a copy in which subtasks and their metrics can be replaced.
func (w *wiring) clone() *wiring {
	c := *w
	c.tasks, c.metrics = slices.Clone(w.tasks), maps.Clone(w.metrics)
	for op, ms := range c.metrics {
		c.metrics[op] = slices.Clone(ms)
	}
	return &c
}

// task returns a subtask of the plan. It panics if the plan has no such subtask.
func (w *wiring) task(id stage.TaskID) *worker.Subtask {
	i, ok := w.index[id]
	if !ok {
		panic(fmt.Sprintf("the job has no stage %q with a subtask %d", id.Stage, id.Subtask))
	}
	return w.tasks[i]
}

// links returns the master's links to the given subtasks.
func (w *wiring) links(ids []stage.TaskID) master.Links {
	links := master.Links{}
	for _, id := range ids {
		links[id] = w.task(id)
	}
	return links
}

// queue is both ends of a channel between two subtasks.
type queue interface {
	stage.Channel
	stage.Input
}

// wirer builds a set of subtasks and the queues between them.
type wirer struct {
	worker   *worker.Worker
	from     *worker.Restored
	reporter worker.Reporter
	// newQueue creates the queue from a producer to a consumer, and sets the producer's Room if the queue has a bound.
	// See exchange.New for width.
	newQueue func(producer, consumer *worker.SubtaskConfig, width int) queue
	// paced is true if the sizes of batches may depend on time.
	paced bool
	// check is nil without Options.CheckWire.
	check *wireCheck
}

// wire builds the subtasks ids and puts them into out. They must be in plan order, and exchange no records with any
// other subtask. A job can have thousands of regions, so wire looks at no other part of the plan.
func (w wirer) wire(ctx context.Context, ids []stage.TaskID, out *wiring) error {
	configs := map[stage.TaskID]*worker.SubtaskConfig{}
	epochs := liveread.NewEpochs(ctx, out.servedStages(ids), !w.paced)
	for _, id := range ids {
		c := &worker.SubtaskConfig{
			ID: id, From: w.from, Reporter: w.reporter, Waker: stage.NewWaker(), Utilization: out.utilization[id],
			Metrics: out.renewMetrics(id), Frontier: out.frontiers[id.Stage], Epochs: epochs, Replaces: out.task(id) != nil,
		}
		c.Member = epochs.NewMember(out.stages[id.Stage], c.Waker.Wake)
		if w.paced {
			c.Intake = &stage.Intake{Bytes: out.share, Depth: out.depth}
		}
		configs[id] = c
	}
	for _, s := range out.stagesOf(ids) {
		for _, e := range s.Inputs {
			if err := w.connect(e, configs); err != nil {
				return err
			}
		}
	}
	for _, id := range ids {
		t, err := w.worker.NewSubtask(ctx, *configs[id])
		if err != nil {
			return err
		}
		out.tasks[out.index[id]] = t
	}
	return nil
}

// queueShare returns the part of the job's memory for queues that each of its subtasks gets. docs/reference/memory.md states
// the bounds.
func queueShare(stages, subtasks int) int64 {
	const perCPU, leastTotal, limitShare, leastShare = 32 << 20, 512 << 20, 8, 128 << 10
	total := max(perCPU*int64(runtime.GOMAXPROCS(0)), leastTotal)
	if limit := memory.Limit(); limit > 0 {
		total = min(total, limit/limitShare)
	}
	// The more stages there are, the less an empty queue matters, because its core has other work.
	const fewStages = 16
	total = total * fewStages / int64(max(stages, fewStages))
	return max(total/int64(max(subtasks, 1)), leastShare)
}

// servedStages returns the stages that serve a table and have their first subtask among ids.
func (w *wiring) servedStages(ids []stage.TaskID) (served []*graph.Stage) {
	for _, id := range ids {
		if s := w.stages[id.Stage]; id.Subtask == 0 && s.Head().Served {
			served = append(served, s)
		}
	}
	return served
}

// stagesOf returns the stages of subtasks that are in plan order.
func (w *wiring) stagesOf(ids []stage.TaskID) (stages []*graph.Stage) {
	for _, id := range ids {
		stages = append(stages, w.stages[id.Stage])
	}
	return slices.Compact(stages)
}

// renewMetrics installs and returns new metrics for the operators of a subtask. They
// succeed the metrics of the subtask that is being replaced, if there is one.
func (w *wiring) renewMetrics(id stage.TaskID) map[string]*stage.Metrics {
	s := w.stages[id.Stage]
	renewed := map[string]*stage.Metrics{}
	for _, n := range s.Nodes {
		m := &stage.Metrics{}
		if old := w.metrics[n.ID][id.Subtask]; old != nil {
			m = old.Successor()
		}
		w.metrics[n.ID][id.Subtask], renewed[n.ID] = m, m
	}
	return renewed
}

// connect adds the queues and writers of an edge between two stages to configs. A
// forward edge has one queue per subtask, and any other edge one per pair of subtasks.
func (w wirer) connect(e graph.CrossEdge, configs map[stage.TaskID]*worker.SubtaskConfig) error {
	factory, ok := e.Edge.Body.(stage.EdgeFactory)
	if !ok {
		return fmt.Errorf("edge %s -> %s has no writer", e.Producer.ID, e.Consumer.ID)
	}
	width := min(e.From.Parallelism, e.To.Parallelism)
	if e.Partition == graph.Forward {
		width = 1
	}
	for p := range e.From.Parallelism {
		producer := configs[stage.TaskID{Stage: e.From.ID, Subtask: p}]
		if producer == nil {
			continue
		}
		var targets []stage.Channel
		for c := range e.To.Parallelism {
			if e.Partition == graph.Forward && c != p {
				continue
			}
			consumer := configs[stage.TaskID{Stage: e.To.ID, Subtask: c}]
			q := w.newQueue(producer, consumer, width)
			targets = append(targets, stage.WithEpochs(q, producer.Member, consumer.Member))
			consumer.Inputs, consumer.Second = append(consumer.Inputs, q), append(consumer.Second, e.Edge.Second)
			consumer.Producers = append(consumer.Producers, inputtime.Producer{Edge: e.Port, Subtask: p})
		}
		targets, err := w.check.channels(e, targets)
		if err != nil {
			return err
		}
		writer, err := factory.NewWriter(e.Partition, targets, p, e.To.MaxParallelism)
		if err != nil {
			return fmt.Errorf("edge %s -> %s: %w", e.Producer.ID, e.Consumer.ID, err)
		}
		producer.Outputs = append(producer.Outputs, worker.Output{Edge: e, Writer: writer})
	}
	return nil
}
