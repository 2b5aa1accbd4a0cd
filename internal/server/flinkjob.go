package server

import (
	"context"
	"log/slog"
	"net/http"
	"strings"
	"sync"

	"github.com/weirstream/weir/internal/control/observe"
	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/host/flink"
)

// FlinkJob serves the routes that the dashboard needs for a job on a Flink cluster. It keeps the history,
// because the job's master ends with each attempt. It is safe for concurrent use.
type FlinkJob struct {
	cluster flink.Client
	name    string

	mu      sync.Mutex
	id      string
	summary observe.Summary
	// err is the result of the last Refresh.
	err     error
	history observe.History
	// recorded is the time of the last point of history.
	recorded int64
}

// NewFlinkJob returns the server of a job. Call Refresh before the first request.
func NewFlinkJob(cluster flink.Client, id, name string) *FlinkJob {
	return &FlinkJob{cluster: cluster, id: id, name: name}
}

// Refresh reads the job's summary from the cluster. When the job has ended, it follows the next job
// of the same name. Until a later call succeeds, requests fail with its error. Calls must not overlap.
func (j *FlinkJob) Refresh(ctx context.Context) error {
	id := j.currentID()
	s, err := j.cluster.Summary(ctx, id)
	if err != nil || s.Report.State.Ended() {
		if next, missing := j.cluster.Find(ctx, j.name); missing == nil && next != id {
			id = next
			s, err = j.cluster.Summary(ctx, id)
		}
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	j.id, j.summary, j.err = id, s, err
	if err == nil && s.Report.Time > j.recorded {
		j.history.Add(&s.Report)
		j.recorded = s.Report.Time
	}
	return err
}

func (j *FlinkJob) currentID() string {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.id
}

// Register adds the routes to mux.
func (j *FlinkJob) Register(mux *http.ServeMux, log *slog.Logger) {
	unavailable := func(*http.Request) (any, error) {
		return nil, httpErrorf(http.StatusNotImplemented, "samples and profiles are not available for a job on Flink")
	}
	for route, handle := range map[string]func(*http.Request) (any, error){
		"GET /weir/status":                      j.document(func() any { return j.summary.Report }),
		"GET /weir/snapshots":                   j.document(func() any { return rest.Snapshots{Snapshots: j.summary.Snapshots} }),
		"GET /weir/attempts":                    j.document(func() any { return rest.Attempts{Attempts: j.summary.Attempts} }),
		"GET /weir/history":                     j.points,
		"GET /weir/sample":                      unavailable,
		"GET /weir/profile":                     unavailable,
		"POST /jobs/{job}/checkpoints":          j.forward(j.checkpoint),
		"POST /jobs/{job}/savepoints":           j.forward(j.savepoint),
		"POST /jobs/{job}/stop":                 j.forward(j.stop),
		"GET /jobs/{job}/checkpoints/{trigger}": j.forward(j.operation(rest.KindCheckpoint)),
		"GET /jobs/{job}/savepoints/{trigger}":  j.forward(j.operation(rest.KindSavepoint)),
	} {
		mux.HandleFunc(route, func(w http.ResponseWriter, r *http.Request) { respond(w, r, handle, log) })
	}
}

// document returns a handler that calls read with j.mu held.
func (j *FlinkJob) document(read func() any) func(*http.Request) (any, error) {
	return func(*http.Request) (any, error) {
		j.mu.Lock()
		defer j.mu.Unlock()
		if j.err != nil {
			return nil, httpErrorf(http.StatusBadGateway, "%v", j.err)
		}
		return read(), nil
	}
}

func (j *FlinkJob) points(r *http.Request) (any, error) {
	since, err := sinceParameter(r)
	if err != nil {
		return nil, err
	}
	return j.history.Since(since), nil
}

// forward returns a handler that calls the cluster, but not for another job of that cluster.
func (j *FlinkJob) forward(call func(r *http.Request, id string) (any, error)) func(*http.Request) (any, error) {
	return func(r *http.Request) (any, error) {
		id := j.currentID()
		if asked := r.PathValue("job"); asked != id {
			return nil, httpErrorf(http.StatusNotFound, "this server shows job %s (%s), not job %s", id, j.name, asked)
		}
		doc, err := call(r, id)
		return doc, flink.Explain(err)
	}
}

func accepted(trigger string, err error) (any, error) { return rest.Accepted{RequestID: trigger}, err }

func (j *FlinkJob) checkpoint(r *http.Request, id string) (any, error) {
	return accepted(j.cluster.Checkpoint(r.Context(), id, rest.CheckpointRequest{}))
}

func (j *FlinkJob) savepoint(r *http.Request, id string) (any, error) {
	var doc rest.SavepointRequest
	if err := readFlinkRequest(r, &doc, &doc.TargetDirectory); err != nil {
		return nil, err
	}
	return accepted(j.cluster.Savepoint(r.Context(), id, doc))
}

func (j *FlinkJob) stop(r *http.Request, id string) (any, error) {
	var doc rest.StopRequest
	if err := readFlinkRequest(r, &doc, &doc.TargetDirectory); err != nil {
		return nil, err
	}
	return accepted(j.cluster.Stop(r.Context(), id, doc))
}

// readFlinkRequest decodes the body into doc, and converts dir, a member of doc, to Flink's notation.
func readFlinkRequest(r *http.Request, doc any, dir *string) error {
	if err := readBody(r, doc); err != nil {
		return err
	}
	*dir = flink.Directory(flink.LocalPath(*dir))
	if !strings.Contains(*dir, "://") {
		return httpErrorf(http.StatusBadRequest, "the directory %q must be an absolute path or a URL that all machines of the cluster reach", *dir)
	}
	return nil
}

func (j *FlinkJob) operation(kind rest.Kind) func(*http.Request, string) (any, error) {
	return func(r *http.Request, id string) (any, error) {
		doc, err := j.cluster.Status(r.Context(), id, kind, r.PathValue("trigger"))
		switch op := doc.Operation; {
		case op == nil:
		case op.FailureCause != nil:
			op.FailureCause = &rest.Failure{Class: "error", StackTrace: flink.RootCause(op.FailureCause.StackTrace)}
		case op.Location != "":
			op.Location = flink.WeirSavepoint(op.Location)
		}
		return doc, err
	}
}
