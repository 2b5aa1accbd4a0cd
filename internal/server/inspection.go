package server

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"time"

	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/control/observe"
	"github.com/weirstream/weir/internal/server/sampling"
)

// parameter is a query parameter whose value is a positive integer.
type parameter struct {
	name, unit       string
	byDefault, limit int
}

var (
	sampleRecords   = parameter{"records", "records", 20, 200}
	sampleWait      = parameter{"wait", "milliseconds", 2000, 10_000}
	profileDuration = parameter{"duration", "milliseconds", 5000, 30_000}
)

func (p parameter) of(r *http.Request) (int, error) {
	text := r.URL.Query().Get(p.name)
	if text == "" {
		return p.byDefault, nil
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 || n > p.limit {
		return 0, httpErrorf(http.StatusBadRequest, "%s=%s: must be a number of %s from 1 to %d", p.name, printable.Excerpt(text), p.unit, p.limit)
	}
	return n, nil
}

func (s *Server) sample(r *http.Request) (any, error) {
	const edgeHint = "use the id of an edge in GET /weir/status"
	edge := r.URL.Query().Get("edge")
	if edge == "" {
		return nil, httpErrorf(http.StatusBadRequest, "the parameter edge is missing: %s", edgeHint)
	}
	records, err := sampleRecords.of(r)
	if err != nil {
		return nil, err
	}
	wait, err := sampleWait.of(r)
	if err != nil {
		return nil, err
	}
	ctx, cancel := s.inspectionContext(r)
	defer cancel()
	doc, err := sampling.Sample(ctx, s.Recorder, edge, records, time.Duration(wait)*time.Millisecond)
	switch {
	case err == nil:
		return doc, nil
	case errors.Is(err, sampling.ErrEdgeBusy):
		return nil, httpErrorf(http.StatusConflict, "another client is sampling edge %s: try again in a few seconds", edge)
	// A job that has not started has no edges yet.
	case errors.Is(err, sampling.ErrUnknownEdge) && s.Job.Status().State != string(observe.Created):
		return nil, httpErrorf(http.StatusNotFound, "the job has no edge %s: %s", printable.Excerpt(edge), edgeHint)
	}
	return nil, httpErrorf(http.StatusConflict, "cannot sample edge %s: the job is not running, or stopped running before a record passed; try again when it runs", printable.Excerpt(edge))
}

func (s *Server) profile(r *http.Request) (any, error) {
	duration, err := profileDuration.of(r)
	if err != nil {
		return nil, err
	}
	// A job that is starting or restarting can be profiled, which shows the cost of a restore.
	if s.state(s.Job.Status()).Ended() {
		return nil, httpErrorf(http.StatusConflict, "cannot take a CPU profile: the job has ended")
	}
	var operators []string
	for _, stage := range s.Job.Plan().Stages {
		for _, n := range stage.Nodes {
			operators = append(operators, n.ID)
		}
	}
	ctx, cancel := s.inspectionContext(r)
	defer cancel()
	doc, err := sampling.Profile(ctx, time.Duration(duration)*time.Millisecond, operators)
	if errors.Is(err, sampling.ErrProfilerBusy) {
		return nil, httpErrorf(http.StatusConflict, "%v, for another client or for the program itself, and only one can run at a time: try again when it has ended", err)
	}
	return doc, err
}

// inspectionContext returns a context that ends when the client disconnects, or when Linger or Close
// is called, so that a sample or a profile does not delay the shutdown.
func (s *Server) inspectionContext(r *http.Request) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(r.Context())
	stop := context.AfterFunc(s.inspections, cancel)
	return ctx, func() {
		stop()
		cancel()
	}
}
