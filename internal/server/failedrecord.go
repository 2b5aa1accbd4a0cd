package server

import (
	"net/http"
	"slices"

	"github.com/weirstream/weir/internal/control/rest"
)

// attempts includes the records on which attempts have failed only if samples are allowed.
func (s *Server) attempts(*http.Request) (any, error) {
	doc := s.Recorder.Attempts()
	if !s.Inspection {
		for i := range doc.Attempts {
			failures := slices.Clone(doc.Attempts[i].Failures) // The recorder shares the list.
			for j := range failures {
				failures[j].Record = ""
			}
			doc.Attempts[i].Failures = failures
		}
	}
	return doc, nil
}

// failedRecord returns the value of rest.Report.FailedRecord.
func (s *Server) failedRecord(last *rest.LastCheckpoint) string {
	attempts := s.Recorder.Attempts().Attempts
	i := slices.IndexFunc(attempts, func(a rest.Attempt) bool { return len(a.Failures) > 0 })
	if !s.Inspection || i < 0 || last != nil && last.Completed > attempts[i].Failures[0].Time {
		return ""
	}
	return attempts[i].Failures[0].Record
}
