package server

import (
	"net/http"
	"strconv"

	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/engine/liveread"
)

func (s *Server) report(*http.Request) (any, error) {
	// The status is read first, so that a job whose state has ended is never described as healthy.
	st := s.Job.Status()
	doc := s.Recorder.Report()
	doc.ID = s.id
	doc.Name = st.Job
	doc.State = s.state(st)
	doc.SavepointDir, doc.Inspection = s.Checkpoints.SavepointDir, true
	doc.FailedRecord = s.failedRecord(doc.LastCheckpoint)
	for i, o := range doc.Operators {
		target, err := liveread.Find(s.Job.Plan(), o.ID)
		if err != nil {
			continue
		}
		doc.Operators[i].ReadableStates = target.States()
		if keys := target.Keys(); keys != nil {
			doc.Operators[i].Served, doc.Operators[i].KeyFields = true, keys.FieldNames()
		}
	}
	return doc, nil
}

func (s *Server) history(r *http.Request) (any, error) {
	since, err := sinceParameter(r)
	if err != nil {
		return nil, err
	}
	return s.Recorder.History(since), nil
}

func sinceParameter(r *http.Request) (since int64, err error) {
	if text := r.URL.Query().Get("since"); text != "" {
		if since, err = strconv.ParseInt(text, 10, 64); err != nil {
			return 0, httpErrorf(http.StatusBadRequest, "since=%s: must be a time in milliseconds since the epoch", printable.Excerpt(text))
		}
	}
	return since, nil
}

func (s *Server) snapshots(*http.Request) (any, error) {
	s.snapshotPolls.note()
	return s.Recorder.Snapshots(), nil
}
