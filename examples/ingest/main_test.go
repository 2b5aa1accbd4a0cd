package main

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/weirstream/weir/runner"
)

func call(s service, method, path, body string) string {
	w := httptest.NewRecorder()
	s.handler().ServeHTTP(w, httptest.NewRequest(method, path, strings.NewReader(body)))
	if w.Code != http.StatusOK {
		return fmt.Sprint(w.Code)
	}
	return strings.TrimSpace(w.Body.String())
}

func TestEventsCountOnceAcrossRuns(t *testing.T) {
	s, dir := newService(), t.TempDir()
	want := func(method, path, body, answer string) {
		t.Helper()
		if got := call(s, method, path, body); got != answer {
			t.Fatalf("%s %s %s: got %s, want %s", method, path, body, got, answer)
		}
	}
	const first = `{"id":"e1","account":"ann","cents":250}`
	want("POST", "/events", first, "503")
	want("GET", "/totals/ann", "", "503")
	logger := slog.New(slog.NewTextHandler(t.Output(), nil))
	for run := range 2 {
		job, err := runner.Start(t.Context(), "ingest", s.build, runner.WithLogger(logger), runner.WithOption("execution.checkpointing.dir", dir))
		if err != nil {
			t.Fatal(err)
		}
		for call(s, "POST", "/events", first) != "204" {
			select {
			case <-job.Done():
				t.Fatal(job.Wait())
			default:
			}
		}
		for i := range 20 {
			want("POST", "/events", fmt.Sprintf(`{"id":%d,"account":"ann","cents":-1}`, 20*run+i), "204")
			want("GET", "/totals/ann", "", fmt.Sprintf(`{"cents":%d}`, 249-20*run-i))
		}
		want("GET", "/totals/bob", "", `{"cents":0}`)
		job.Cancel()
		<-job.Done()
	}
}

func TestBadBodies(t *testing.T) {
	for _, body := range []string{
		``, `{`, `null`, `[]`, `{"account":"a","cents":1}`, `{"id":null,"account":"a","cents":1}`, `{"id":{},"account":"a","cents":1}`,
		`{"id":"e","cents":1}`, `{"id":"e","account":"a"}`, `{"id":"e","account":"a","cents":1.5}`, `{"id":"e","account":"a","cents":"1"}`,
		`{"id":"e","account":"a","cents":9223372036854775807}`, `{"id":"e","account":"a","cents":1} {}`, "{\"id\":\"\xff\",\"account\":\"a\",\"cents\":1}",
		`{"id":"\ud800","account":"a","cents":1}`, `{"id":"` + strings.Repeat("e", maxBody) + `","account":"a","cents":1}`,
	} {
		if got := call(newService(), "POST", "/events", body); got != "400" {
			t.Errorf("%.60s: got %s, want 400", body, got)
		}
	}
}

func TestLengthOfIDs(t *testing.T) {
	for _, format := range []string{`{"id":%q,"account":"a","cents":1}`, `{"id":%s,"account":"a","cents":1}`, `{"id":"e","account":%q,"cents":1}`} {
		for length, want := range map[int]string{maxID: "503", maxID + 1: "400"} { // No job runs, so a valid event gets 503.
			if got := call(newService(), "POST", "/events", fmt.Sprintf(format, strings.Repeat("1", length))); got != want {
				t.Errorf("%s with %d bytes: got %s, want %s", format, length, got, want)
			}
		}
	}
}
