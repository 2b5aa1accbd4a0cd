package server

import (
	"errors"
	"testing"
)

func TestExceptionsIncludeEarlierAttempts(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	r := h.server.Recorder
	r.AttemptBegan()
	r.RegionFailed(errors.New("first\nstack"))
	r.AttemptEnded(1, errors.New("second"))
	r.AttemptBegan()
	const entries = "exceptionHistory.entries."
	h.job.status.Restarts = 2
	h.want("GET", "/jobs/JOB/exceptions", "", 200, map[string]any{
		"root-exception": "", "exceptionHistory.truncated": false, entries + "0.stacktrace": "second", entries + "2": "(missing)",
		entries + "1.exceptionName": "first", entries + "1.stacktrace": "first\nstack", entries + "1.timestamp": float64(now.UnixMilli()),
	})

	r.RegionFailed(errors.New("third"))
	r.AttemptEnded(2, errors.New("third"))
	h.job.status.Failure = "no restarts remain: third"
	h.want("GET", "/jobs/JOB/exceptions", "", 200, map[string]any{
		"root-exception": "no restarts remain: third", entries + "0.stacktrace": "no restarts remain: third",
		entries + "1.stacktrace": "second", entries + "3": "(missing)",
	})

	h.job.status.Failure, h.job.status.Restarts = "outside an attempt", 4
	h.want("GET", "/jobs/JOB/exceptions", "", 200, map[string]any{
		"exceptionHistory.truncated": true, entries + "0.stacktrace": "outside an attempt", entries + "1.stacktrace": "third",
	})
}
