package command

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestCommandsOnFlink(t *testing.T) {
	routes := map[string]string{
		"GET /overview": `{"flink-version":"2.3.0","flink-commit":"c0f8d1a"}`,
		"GET /jobs/overview": `{"jobs":[{"jid":"J","name":"pages","state":"RUNNING"},{"jid":"old","name":"pages","state":"CANCELED"},` +
			`{"jid":"other","name":"java","state":"RUNNING"}]}`,
		"GET /jobs/J":               `{"state":"CANCELED","vertices":[{"name":"Source: Weir -> master","metrics":{"accumulated-busy-time":"NaN"}}]}`,
		"GET /jobs/J/config":        `{}`,
		"GET /jobs/J/exceptions":    `{}`,
		"GET /jobs/J/metrics":       `[]`,
		"GET /jobs/other":           `{"vertices":[{"name":"Map"}]}`,
		"GET /jobs/J/checkpoints":   `{"summary":{"state_size":{"p50":"NaN"}}}`,
		"POST /jobs/J/savepoints":   `{"request-id":"T"}`,
		"GET /jobs/J/savepoints/T":  `{"status":{"id":"COMPLETED"},"operation":{"location":"file:/data/savepoint-1"}}`,
		"POST /jobs/J/checkpoints":  `{"request-id":"T"}`,
		"GET /jobs/J/checkpoints/T": `{"status":{"id":"COMPLETED"},"operation":{"failure-cause":{"stack-trace":"java.io.IOException: full\n\tat a.B.c(B.java:1)"}}}`,
		"PATCH /jobs/J":             `{}`,
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/jobs/J/stop" {
			http.Error(w, `{"errors":["Config key [execution.checkpointing.savepoint-dir] is not set."]}`, http.StatusBadRequest)
			return
		}
		io.WriteString(w, routes[r.Method+" "+r.URL.Path])
	}))
	defer server.Close()
	address := strings.Replace(server.URL, "://", "://admin:hunter2@", 1)
	for _, tc := range []struct {
		args string
		code int
		want string
	}{
		{"list", exitDone, "pages"},
		{"status", exitDone, "on Flink at " + server.URL + "/#/job/running/J"},
		{"savepoint pages /data", exitDone, "/data/savepoint-1-weir\n"},
		{"checkpoint pages", exitFailed, "IOException: full"},
		{"stop pages", exitFailed, "weir stop JOB --savepoint DIR"},
		{"cancel pages", exitDone, "CANCELED"},
		{"cancel nobody", exitFailed, "is not running"},
		{"savepoint --dispose /data/savepoint-1-weir", exitUsage, "replace --address by --checkpoint-dir"},
	} {
		r := weirIn(t, nil, "", append(strings.Fields(tc.args), "--address", address)...)
		r.want(t, tc.code, tc.want)
		r.wantNot(t, "hunter2", "B.java", "other", "old")
	}
}
