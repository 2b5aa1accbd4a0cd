package server

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/control/rest"
)

// exceptions returns the failure that led to the job's state, if there is one, and the failures of
// the recorded attempts.
func (s *Server) exceptions(*http.Request) (any, error) {
	// The status is read first. An attempt's failure is recorded before it causes a restart, so the
	// attempts include every failure that the status has counted, unless the recorder has dropped it.
	st := s.Job.Status()
	entries := []rest.ExceptionEntry{}
	for _, a := range s.Recorder.Attempts().Attempts {
		for i, f := range a.Failures {
			// A region's failure that has ended the attempt is recorded twice.
			if last := a.Failures[0]; i == 1 && !last.Region && strings.Contains(last.Message, f.Message) {
				continue
			}
			entries = append(entries, exceptionEntry(f.Message, f.Time))
		}
	}
	doc := rest.Exceptions{All: []struct{}{}, History: rest.ExceptionHistory{Truncated: len(entries) < st.Restarts}}
	if st.Failure != "" {
		doc.RootException, doc.Timestamp = st.Failure, millis(st.Changed)
		// The job's failure may wrap that of the last attempt. Both are then the same failure.
		if len(entries) > 0 && strings.Contains(st.Failure, entries[0].Stacktrace) {
			entries = entries[1:]
		}
		entries = slices.Insert(entries, 0, exceptionEntry(st.Failure, doc.Timestamp))
	}
	doc.History.Entries = entries
	return doc, nil
}

func exceptionEntry(message string, time int64) rest.ExceptionEntry {
	firstLine, _, _ := strings.Cut(message, "\n")
	return rest.ExceptionEntry{
		ExceptionName: cmp.Or(firstLine, "failure"), Stacktrace: message, Timestamp: time,
		FailureLabels: map[string]string{}, ConcurrentExceptions: []struct{}{},
	}
}
