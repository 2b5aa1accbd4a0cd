package server

import (
	"net/http"
	"slices"

	"github.com/weirstream/weir/internal/control/rest"
)

// attempts includes the records on which attempts have failed.
func (s *Server) attempts(*http.Request) (any, error) { return s.Recorder.Attempts(), nil }

// failedRecord returns the value of rest.Report.FailedRecord.
func (s *Server) failedRecord(last *rest.LastCheckpoint) string {
	attempts := s.Recorder.Attempts().Attempts
	i := slices.IndexFunc(attempts, func(a rest.Attempt) bool { return len(a.Failures) > 0 })
	if i < 0 || last != nil && last.Completed > attempts[i].Failures[0].Time {
		return ""
	}
	return attempts[i].Failures[0].Record
}
