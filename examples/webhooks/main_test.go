package main

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/connector/kafka"
)

// logVariable names the file for the log of the job, which the demo would discard.
const logVariable = "WEBHOOKS_TEST_LOG"

// TestMain lets the demo run the test's binary as the job.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == "run" {
		if log, err := os.OpenFile(os.Getenv(logVariable), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600); err == nil {
			os.Stderr = log
		}
		main()
		return
	}
	m.Run()
}

func TestWaitingEventsSurviveACrashAndHoldUpNobody(t *testing.T) {
	const want = `The server of bob is down, and that of cy is gone.
  delivered: ann {"id":"e2"} traceparent="t2"
  delivered: ann {"id":"e5"} traceparent="t5"
  dead-letters: cy {"id":"e4"} traceparent="t4" error="refused with 410 Gone"
The group has no lag, because a checkpoint holds the events of bob.
The job is killed. The server of bob is repaired, and the job starts again.
  delivered: bob {"id":"e1"} traceparent="t1"
  delivered: bob {"id":"e3"} traceparent="t3"
  delivered: bob {"id":"e6"} traceparent="t6"
The server of bob has received [e1 e3 e6].
`
	path := filepath.Join(t.TempDir(), "job.log")
	t.Setenv(logVariable, path)
	var out strings.Builder
	if err := runDemo(t.Context(), &out); err != nil || out.String() != want {
		t.Errorf("got %v and\n%s\nwant\n%s", err, &out, want)
	}
	log, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("the job's log:\n%s", log)
}

func TestOnlyPermanentFailuresAreRefusals(t *testing.T) {
	for status, refused := range map[int]bool{400: true, 410: true, 408: false, 429: false, 503: false} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if got := r.Header.Get("traceparent"); got != "t1" {
				t.Errorf("the request has the trace context %q", got)
			}
			w.WriteHeader(status)
		}))
		m := message{Key: "ann", Headers: []kafka.Header{{Key: "traceparent", Value: []byte("t1")}}}
		_, err := newClient(server.URL).deliver(t.Context(), m)
		if err == nil || errors.Is(err, errRefused) != refused {
			t.Errorf("status %d gives %v", status, err)
		}
		server.Close()
	}
}
