package server

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/weirstream/weir/internal/control/discovery"
	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/engine/coord"
	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/storage/location"
	"github.com/weirstream/weir/runner/embedded"
)

func (s *Server) triggerCheckpoint(r *http.Request) (any, error) {
	var req rest.CheckpointRequest
	if err := readBody(r, &req); err != nil {
		return nil, err
	}
	configured := "FULL"
	if s.Checkpoints.Incremental || s.StateBackend == string(local.LSM) {
		configured = "INCREMENTAL"
	}
	if t := strings.ToUpper(req.CheckpointType); t != "" && t != "CONFIGURED" && t != configured {
		return nil, httpErrorf(http.StatusBadRequest, "checkpointType %q: must be CONFIGURED or %s, the checkpoint type of this job; a savepoint is always full", req.CheckpointType, configured)
	}
	return s.begin(r, req.TriggerID, checkpointKind, s.requireRunning, func(ctx context.Context) rest.Operation {
		id, err := s.Job.Checkpoint(ctx)
		return rest.Operation{CheckpointID: id, FailureCause: failure(err)}
	})
}

func (s *Server) triggerSavepoint(r *http.Request) (any, error) {
	var req rest.SavepointRequest
	if err := readBody(r, &req); err != nil {
		return nil, err
	}
	if req.CancelJob {
		return nil, httpErrorf(http.StatusBadRequest, "cancel-job is not supported: use POST /jobs/%s/stop to stop the job with a savepoint and exactly-once output; in Flink's client, use stop instead of cancel -s", s.id)
	}
	return s.savepoint(r, req.TargetDirectory, req.FormatType, req.TriggerID, local.SavepointOptions{})
}

func (s *Server) triggerStop(r *http.Request) (any, error) {
	var req rest.StopRequest
	if err := readBody(r, &req); err != nil {
		return nil, err
	}
	return s.savepoint(r, req.TargetDirectory, req.FormatType, req.TriggerID, local.SavepointOptions{Stop: true, Drain: req.Drain})
}

func (s *Server) savepoint(r *http.Request, dir, format, trigger string, o local.SavepointOptions) (any, error) {
	switch strings.ToUpper(format) {
	case "", rest.Canonical:
	case rest.Native:
		o.Native = true
	default:
		return nil, httpErrorf(http.StatusBadRequest, "formatType %q: must be %s or %s", format, rest.Canonical, rest.Native)
	}
	err := location.RefuseTilde(dir) // allowedLocation may make the path absolute.
	if err != nil {
		return nil, httpErrorf(http.StatusBadRequest, "%v", err)
	}
	if o.Dir, err = s.allowedLocation(dir, writeSavepoint); err != nil {
		return nil, err
	}
	admit := func() error {
		if dir == "" && s.Checkpoints.SavepointDir == "" {
			return httpErrorf(http.StatusBadRequest, "%v", coord.ErrNoSavepointDir)
		}
		return s.requireRunning()
	}
	kind := savepointKind
	switch {
	case o.Drain:
		kind = drainKind
	case o.Stop:
		kind = stopKind
	}
	return s.begin(r, trigger, kind, admit, func(ctx context.Context) rest.Operation {
		path, err := s.take(ctx, o)
		result := rest.Operation{Location: path, FailureCause: failure(err)}
		if o.Stop && err == nil {
			result.Published = s.Recorder.Published()
		}
		return result
	})
}

func (s *Server) take(ctx context.Context, o local.SavepointOptions) (path string, err error) {
	switch {
	case o.Native:
		return s.Job.SavepointWith(ctx, o)
	case o.Drain:
		return s.Job.DrainWithSavepoint(ctx, o.Dir)
	case o.Stop:
		return s.Job.StopWithSavepoint(ctx, o.Dir)
	}
	return s.Job.Savepoint(ctx, o.Dir)
}

// begin starts an operation unless the request repeats an earlier request or admit returns an
// error.
func (s *Server) begin(r *http.Request, trigger string, kind operationKind, admit func() error, do func(context.Context) rest.Operation) (any, error) {
	if trigger == "" {
		trigger = newID()
	} else if !isID(trigger) {
		return nil, httpErrorf(http.StatusBadRequest, "triggerId %q: must be 32 hexadecimal digits", trigger)
	}
	started, err := s.ops.start(trigger, kind, s.ops.limited(kind, admit), do)
	if err != nil {
		return nil, err
	}
	if started {
		s.Logger.Info("operation requested over HTTP", "path", r.URL.Path, "trigger", trigger, "from", r.RemoteAddr)
	}
	return rest.Accepted{RequestID: trigger}, nil
}

func isID(id string) bool { return len(id) == 32 && strings.Trim(id, "0123456789abcdef") == "" }

func (s *Server) operation(r *http.Request) (any, error) {
	id := r.PathValue("trigger")
	st, ok := s.ops.status(id)
	if !ok {
		return nil, httpErrorf(http.StatusNotFound, "unknown operation %s: results are kept for %v", id, resultRetention)
	}
	return forClient(r, st), nil
}

// failure converts an error for a response, and returns nil for nil. Errors that a client can act
// on get a specific class.
func failure(err error) *rest.Failure {
	if err == nil {
		return nil
	}
	class := "error"
	var uncommitted *recovery.UncommittedError
	switch {
	case errors.As(err, &uncommitted):
		class = rest.ClassUncommitted
	case errors.Is(err, coord.ErrStopping), errors.Is(err, coord.ErrEnded), errors.Is(err, coord.ErrCanceled):
		class = rest.ClassEnding
	case errors.Is(err, coord.ErrTimeout), errors.Is(err, embedded.ErrStopStalled):
		class = rest.ClassTimeout
	}
	return newFailure(class, err)
}

func (s *Server) triggerDisposal(r *http.Request) (any, error) {
	var req rest.DisposalRequest
	if err := readBody(r, &req); err != nil {
		return nil, err
	}
	path, err := s.allowedLocation(req.SavepointPath, deleteSavepoint)
	if err != nil {
		return nil, err
	}
	admit := func() error {
		if path == "" {
			return httpErrorf(http.StatusBadRequest, "savepoint-path is missing")
		}
		if s.needs(path) {
			return httpErrorf(http.StatusConflict, "%s is still needed: the job was restored from it and has not completed a checkpoint since", path)
		}
		return nil
	}
	return s.begin(r, "", disposalKind, admit, func(ctx context.Context) rest.Operation {
		return rest.Operation{FailureCause: failure(s.dispose(ctx, path))}
	})
}

// dispose deletes a savepoint after the same checks as weir savepoint --dispose.
func (s *Server) dispose(ctx context.Context, path string) error {
	processes, err := discovery.List(s.RuntimeDirs)
	if err != nil && len(processes) == 0 {
		return fmt.Errorf("%s was not deleted: look for running jobs that need it: %w", path, err)
	}
	var credentials rest.Credentials
	if s.Token != nil {
		credentials.Token = func() (string, error) { return s.Token(), nil }
	}
	err = discovery.CheckRunning(ctx, processes, credentials, path, func(e discovery.Entry, err error) error {
		s.Logger.Warn("cannot check whether a job needs the savepoint: the job does not respond", "savepoint", path, "job", e.Job, "pid", e.PID, "error", err)
		return nil
	})
	if err != nil {
		return err
	}
	return s.Job.Dispose(ctx, path)
}

// needs reports whether a restart would resume from the savepoint.
func (s *Server) needs(path string) bool {
	h := s.Job.History()
	if h.LastRestored == nil {
		return false
	}
	for _, sn := range h.Snapshots {
		if sn.State == local.SnapshotCompleted && !sn.Savepoint && sn.Ended.After(h.LastRestored.Time) {
			return false
		}
	}
	return recovery.SameLocation(h.LastRestored.Path, path)
}
