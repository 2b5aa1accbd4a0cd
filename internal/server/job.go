package server

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"html"
	"net/http"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/control/observe"
	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/runner/embedded"
)

func millis(t time.Time) int64 {
	if t.IsZero() {
		return rest.None
	}
	return t.UnixMilli()
}

// states maps the phases of a job to the states of the REST API.
var states = map[observe.Phase]rest.JobState{
	observe.Created: rest.Initializing, observe.StandingBy: rest.Initializing, observe.Starting: rest.Initializing,
	observe.Running: rest.Running, observe.Restarting: rest.Restarting,
	observe.Finished: rest.Finished, observe.Suspended: rest.Suspended, observe.Canceled: rest.Canceled, observe.Failed: rest.Failed,
}

// state returns the job's state, which is Canceling from a cancel request until the job ends.
func (s *Server) state(st embedded.Status) rest.JobState {
	state := states[observe.Phase(st.State)]
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.canceled && !state.Ended() {
		return rest.Canceling
	}
	return state
}

func (s *Server) overview(*http.Request) (any, error) {
	o := rest.Overview{TaskManagers: 1, SlotsTotal: slots(s.Job.Plan()), FlinkVersion: s.version()}
	switch s.state(s.Job.Status()) {
	case rest.Finished, rest.Suspended:
		o.Finished++
	case rest.Canceled:
		o.Canceled++
	case rest.Failed:
		o.Failed++
	default:
		o.Running++
	}
	return o, nil
}

// slots returns the largest parallelism of any stage.
func slots(p *graph.Plan) (n int) {
	for _, st := range p.Stages {
		n = max(n, st.Parallelism)
	}
	return n
}

func (s *Server) version() string { return "Weir " + s.Version }

func (s *Server) config(*http.Request) (any, error) {
	zone, offset := s.Now().Zone()
	return rest.Config{
		RefreshInterval: 3000, TimezoneName: zone, TimezoneOffset: offset * 1000, FlinkVersion: s.version(),
		Features: rest.Features{WebCancel: true},
	}, nil
}

func (s *Server) jobs(*http.Request) (any, error) {
	return rest.Jobs{Jobs: []rest.JobStatus{{ID: s.id, Status: s.state(s.Job.Status())}}}, nil
}

func (s *Server) status(*http.Request) (any, error) {
	return rest.Status{Status: s.state(s.Job.Status())}, nil
}

func (s *Server) jobsOverview(*http.Request) (any, error) {
	st := s.Job.Status()
	state := s.state(st)
	sum := rest.JobSummary{
		ID: s.id, Name: st.Job, State: state, StartTime: millis(st.Started), LastModification: millis(st.Changed),
		EndTime: rest.None, Tasks: taskCounts(strings.ToLower),
	}
	sum.EndTime, sum.Duration = s.times(st, state)
	for _, stage := range s.Job.Plan().Stages {
		sum.Tasks[strings.ToLower(taskState(state))] += stage.Parallelism
		sum.Tasks["total"] += stage.Parallelism
	}
	return rest.JobsOverview{Jobs: []rest.JobSummary{sum}}, nil
}

// times returns the job's end time and its running time, in milliseconds.
func (s *Server) times(st embedded.Status, state rest.JobState) (end, duration int64) {
	until := s.Now()
	end = rest.None
	if state.Ended() {
		until, end = st.Changed, millis(st.Changed)
	}
	if st.Started.IsZero() {
		return end, 0
	}
	return end, until.Sub(st.Started).Milliseconds()
}

// taskStates are Flink's subtask states.
var taskStates = []string{"CREATED", "SCHEDULED", "DEPLOYING", "INITIALIZING", "RECONCILING", "RUNNING", "FINISHED", "CANCELING", "CANCELED", "FAILED"}

func taskCounts(name func(string) string) map[string]int {
	counts := map[string]int{}
	for _, t := range taskStates {
		counts[name(t)] = 0
	}
	return counts
}

// taskState derives the state of all subtasks from the job's state. Subtasks live until the job
// ends.
func taskState(job rest.JobState) string {
	switch job {
	case rest.Running, rest.Canceling:
		return "RUNNING"
	case rest.Finished, rest.Suspended:
		return "FINISHED"
	case rest.Canceled, rest.Failed:
		return string(job)
	}
	return "CREATED"
}

func (s *Server) job(*http.Request) (any, error) {
	st, plan := s.Job.Status(), s.Job.Plan()
	state := s.state(st)
	doc := rest.Job{
		ID: s.id, Name: st.Job, Stoppable: state == rest.Running, State: state, Type: "STREAMING", StartTime: millis(st.Started),
		MaxParallelism: -1, Now: s.Now().UnixMilli(), Timestamps: timestamps(st, state), StatusCounts: taskCounts(strings.ToUpper),
		Vertices: []rest.Vertex{}, Plan: s.planOf(plan),
		RecordsLate: st.RecordsLate, RecordsSkipped: st.RecordsSkipped, Problems: []rest.JobProblem{},
	}
	for _, p := range st.Problems {
		doc.Problems = append(doc.Problems, rest.JobProblem{Kind: string(p.Kind), Operator: p.Operator, Since: millis(p.Since), Message: p.Message})
	}
	doc.EndTime, doc.Duration = s.times(st, state)
	operators := map[string]embedded.OperatorStatus{}
	for _, o := range st.Operators {
		operators[o.ID] = o
	}
	for _, stage := range plan.Stages {
		v := rest.Vertex{
			ID: vertexID(stage), Name: stageName(stage), Parallelism: stage.Parallelism, MaxParallelism: stage.MaxParallelism,
			Status: taskState(state), StartTime: doc.StartTime, EndTime: doc.EndTime, Duration: doc.Duration,
			Tasks: taskCounts(strings.ToUpper), Metrics: vertexMetrics(stage, operators, st.Tasks), SlotSharingGroup: s.id,
		}
		v.Tasks[v.Status] = stage.Parallelism
		doc.StatusCounts[v.Status]++
		doc.Vertices = append(doc.Vertices, v)
	}
	return doc, nil
}

// timestamps returns when the job started and when it entered its current state. All other states
// have the value 0.
func timestamps(st embedded.Status, state rest.JobState) map[rest.JobState]int64 {
	at := map[rest.JobState]int64{}
	for _, s := range states {
		at[s] = 0
	}
	at[rest.Canceling] = 0
	if !st.Started.IsZero() {
		at[rest.Initializing] = millis(st.Started)
	}
	at[state] = millis(st.Changed)
	return at
}

func vertexMetrics(stage *graph.Stage, operators map[string]embedded.OperatorStatus, tasks []embedded.TaskStatus) rest.VertexMetrics {
	m := rest.VertexMetrics{ReadBytesComplete: true, WriteBytesComplete: true, ReadRecordsComplete: true, WriteRecordsComplete: true}
	m.ReadRecords = operators[stage.Head().ID].RecordsIn
	producers := map[string]bool{}
	for _, out := range stage.Outputs {
		producers[out.Producer.ID] = true
	}
	for id := range producers {
		m.WriteRecords += operators[id].RecordsOut
	}
	for _, t := range tasks {
		if t.Task.Stage == stage.ID {
			m.Busy += t.Busy.Milliseconds()
			m.Idle += t.Idle.Milliseconds()
			m.BackPressured += t.BackPressured.Milliseconds()
		}
	}
	return m
}

// vertexID hashes the id of the stage's first operator, so that the vertex id is stable across
// runs.
func vertexID(stage *graph.Stage) string {
	sum := sha256.Sum256([]byte(stage.ID))
	return hex.EncodeToString(sum[:16])
}

// stageName joins the names of the stage's operators, with Flink's prefixes for sources and sinks.
func stageName(stage *graph.Stage) string {
	names := make([]string, len(stage.Nodes))
	for i, n := range stage.Nodes {
		names[i] = n.Label()
		switch n.Role {
		case graph.Source:
			names[i] = "Source: " + names[i]
		case graph.Sink:
			names[i] = "Sink: " + names[i]
		}
	}
	return strings.Join(names, " -> ")
}

func (s *Server) plan(*http.Request) (any, error) {
	return rest.PlanDocument{Plan: s.planOf(s.Job.Plan())}, nil
}

func (s *Server) planOf(p *graph.Plan) rest.Plan {
	doc := rest.Plan{ID: s.id, Name: p.Job, Type: "STREAMING", Nodes: []rest.PlanNode{}}
	for _, stage := range p.Stages {
		n := rest.PlanNode{
			ID: vertexID(stage), Parallelism: stage.Parallelism, Operator: stage.Head().Kind, OptimizerProperties: json.RawMessage("{}"),
			// Clients render the description as HTML.
			Description: html.EscapeString(stageName(stage)),
		}
		for i, in := range stage.Inputs {
			n.Inputs = append(n.Inputs, rest.PlanInput{
				Num: i, ID: vertexID(in.From), ShipStrategy: strings.ToUpper(string(in.Partition)), Exchange: "pipelined_bounded",
			})
		}
		doc.Nodes = append(doc.Nodes, n)
	}
	return doc
}

// cancel ends the job without a snapshot. It is idempotent until the job has ended.
func (s *Server) cancel(r *http.Request) (any, error) {
	if mode := r.URL.Query().Get("mode"); mode != "" && mode != "cancel" {
		return nil, httpErrorf(http.StatusBadRequest, "mode=%s: must be cancel; to stop with a savepoint use POST /jobs/%s/stop", mode, s.id)
	}
	if err := s.requireNotEnded(); err != nil {
		return nil, err
	}
	s.mu.Lock()
	again := s.canceled
	s.canceled = true
	s.mu.Unlock()
	if !again {
		s.Logger.Info("cancelling the job on request", "from", r.RemoteAddr)
		s.Cancel()
	}
	return rest.Empty{}, nil
}

func (s *Server) requireNotEnded() error {
	if state := s.state(s.Job.Status()); state.Ended() {
		return httpErrorf(http.StatusConflict, "the job has already ended: it is %s", state)
	}
	return nil
}

// requireRunning returns a conflict error unless the job is running and so can take a snapshot.
func (s *Server) requireRunning() error {
	if err := s.requireNotEnded(); err != nil {
		return err
	}
	if st := s.Job.Status(); s.state(st) != rest.Running {
		return httpErrorf(http.StatusConflict, "%s", fmt.Sprintf("the job is %s: only a running job can take a snapshot; try again when it is running", cmp.Or(st.State, "not running")))
	}
	return nil
}
