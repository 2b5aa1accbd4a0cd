package rest

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
)

func TestCallRepeatsOnlyReadsThatFlinkCancels(t *testing.T) {
	const canceled = "java.util.concurrent.CancellationException"
	for _, c := range []struct {
		method, exception  string
		failures, requests int32
		want               string
	}{
		{http.MethodGet, canceled, 2, 3, "RUNNING <nil>"},
		{http.MethodGet, canceled, maxReads, maxReads, "web.refresh-interval"},
		{http.MethodGet, "java.lang.NullPointerException", 1, 1, "NullPointerException"},
		{http.MethodPost, canceled, 1, 1, canceled},
	} {
		var requests atomic.Int32
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			if requests.Add(1) > c.failures {
				fmt.Fprint(w, `{"status":"RUNNING"}`)
				return
			}
			w.WriteHeader(http.StatusInternalServerError)
			fmt.Fprintf(w, `{"errors":["Internal server error.","<Exception on server side:\n%s\nEnd of exception on server side>"]}`, c.exception)
		}))
		t.Cleanup(server.Close)
		client, err := NewClient(server.URL)
		if err != nil {
			t.Fatal(err)
		}
		var doc Status
		err = client.Call(t.Context(), c.method, "/jobs/J/status", nil, &doc)
		if got := fmt.Sprintf("%s %v", doc.Status, err); !strings.Contains(got, c.want) || requests.Load() != c.requests {
			t.Errorf("%+v: got %q after %d requests", c, got, requests.Load())
		}
	}
}
