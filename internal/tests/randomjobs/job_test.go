//go:build long

package randomjobs

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
)

// job is a plan with all that outlives its runs.
type job struct {
	*plan
	input *input
	// outputs has an element for each node.
	outputs []output
	// stamped counts the records of all nodes, also those that a failure has undone.
	stamped atomic.Int64
	// failAt is the value of stamped at which the job fails, and failures counts how often it has.
	failAt, failures atomic.Int64
	// calls delays the stamper of each node, and load the sources that operators load first.
	calls []delay
	load  slowStart
	// reasons reads the reasons of the newest run, by operator.
	reasons atomic.Pointer[func() map[string]health.Counts]
}

type output struct {
	results sink[record]
	rows    sink[row]
	// late has the committed late records of each input. everLate has them at once, even if a failure follows.
	late, everLate [2]sink[record]
}

// sink is a collect.Sink that the test host accepts, whose workers are goroutines.
type sink[T any] struct{ *collect.Sink[T] }

func (sink[T]) InProcess() (string, bool) { return "", false }

func newJob(p *plan, timeout time.Duration) *job {
	j := &job{plan: p, input: newInput(p, timeout), outputs: make([]output, len(p.nodes))}
	j.calls = make([]delay, len(p.nodes))
	for i := range j.outputs {
		o := &j.outputs[i]
		o.results.Sink = collect.NewExactlyOnce[record]()
		o.rows.Sink = collect.NewExactlyOnce[row]()
		for input := range o.late {
			o.late[input].Sink = collect.NewExactlyOnce[record]()
			o.everLate[input].Sink = collect.New[record]()
		}
	}
	return j
}

func (j *job) build(graph *stream.Job) {
	var streams []records
	for i, n := range j.nodes {
		id := nodeID(i)
		var opts []stream.Option // They keep the operators of the test in the stage of the node.
		if n.single {
			opts = append(opts, stream.Parallelism(1))
		}
		var results records
		if i < len(j.sources) {
			s := j.input.sources[i]
			results = s.read(graph, id, s.strategy(j.disorder, j.input.timeout))
		} else {
			divertLate := func(s records) records {
				for input := range n.inputs {
					late := stream.SideOutput(s, lateTags[input])
					stream.To(late, fmt.Sprint(id, "-late-", input), j.outputs[i].late[input], opts...)
					stream.To(late, fmt.Sprint(id, "-ever-late-", input), j.outputs[i].everLate[input], opts...)
				}
				return s
			}
			in := mapped(n.inputs, func(from int) records { return streams[from] })
			load := func(values []record) records { return j.loaded(graph, id+"-values", values) }
			results = n.build(site{graph, id, in, j.outputs[i].rows, divertLate, load})
		}
		newStamper := func(*state.Registry) *stamper {
			return &stamper{job: j, slow: n.slow, call: &j.calls[i], seen: map[[2]int64]int{}}
		}
		results = stream.ProcessUnkeyed(results, id+"-stamp", newStamper, opts...)
		if i == len(j.nodes)-1 && i%2 == 1 {
			stream.KeyedTo(byKey(results), id+"-out", j.outputs[i].results)
		} else {
			stream.To(results, id+"-out", j.outputs[i].results, opts...)
		}
		streams = append(streams, stream.Filter(results, record.passedOn, opts...))
	}
}

// loaded implements site.load. The source ends only if the job must, and can otherwise be slow.
func (j *job) loaded(graph *stream.Job, id string, values []record) records {
	if j.finite {
		return stream.FromSlice(graph, id, values, watermark.NoEventTime[record]())
	}
	t := newTopic(1, false, &j.load)
	t.write(0, values)
	return stream.From(graph, id, t, watermark.NoEventTime[record]())
}

func (v record) passedOn() bool { return !v.Surplus }

var errPlanned = errors.New("planned failure")

// stamper follows each node. It completes the node's results, and injects delays and failures.
type stamper struct {
	job  *job
	slow bool
	call *delay
	// seen counts the records of each key and time. Only two go on, or a chain of joins would grow exponentially.
	seen map[[2]int64]int
}

func (s *stamper) Open(r *stream.Runtime) error {
	s.slow = s.slow && r.Subtask()%2 == 0
	ctx := r.Context()
	s.job.reasons.Store(new(func() map[string]health.Counts { return health.CountsOf(ctx) }))
	return nil
}

func (s *stamper) Process(c *unkeyedCtx, v record) error {
	v.ID = s.job.stamped.Add(1)
	if v.ID == s.job.failAt.Load() {
		s.job.failures.Add(1)
		return errPlanned
	}
	s.call.wait()
	v.At = c.Millis()
	slot := [2]int64{v.Key, v.At}
	s.seen[slot]++
	v.Surplus = s.seen[slot] > 2
	if s.slow && !v.Surplus && v.At%4 == 0 {
		<-time.After(3 * ms)
	}
	c.Emit(v)
	return nil
}

// checkResults compares the committed results of each node of an ended job with its model.
func (j *job) checkResults() error {
	for i, n := range j.nodes {
		var err error
		if i < len(j.sources) {
			err = j.checkSource(j.input.sources[i], j.outputs[i].results.Values())
		} else {
			err = n.check(j.outcome(i))
		}
		if err != nil {
			return fmt.Errorf("%s (%s): %w", nodeID(i), n.kind, err)
		}
	}
	return nil
}

func (j *job) checkSource(s *source, got []record) error {
	missing := minus(s.written, got)
	if !j.finite && j.input.mayBePaused(s) {
		// Alignment pauses a split that has followed the wall clock, and a drain does not read its remaining records.
		read := slices.Min(mapped(s.splits, func(p *split) int64 { return p.seen.reached }))
		missing = filtered(missing, func(v record) bool { return v.At < read-j.disorder })
	}
	return errors.Join(none("missing records", missing), none("unexpected records", minus(got, s.written)))
}

func (j *job) outcome(index int) outcome {
	n, own := j.nodes[index], j.outputs[index]
	o := outcome{out: own.results.Values(), rows: own.rows.Values(), doubt: j.input.excusedUntil(n.sources, n.sources)}
	for input, from := range n.inputs {
		o.doubt = max(o.doubt, j.sparseUntil(j.nodes[from]))
		o.late[input] = own.late[input].Values()
		late := grouped(o.late[input], record.id)
		o.in[input] = filtered(j.outputs[from].results.Values(), func(v record) bool {
			return v.passedOn() && late[v.ID] == nil
		})
	}
	return o
}
