package server

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/engine/liveread"
)

func TestResponsesContainNoSecrets(t *testing.T) {
	t.Parallel()
	const secret = "s3://bucket?region=eu&endpoint=https://user:hush@minio&token=hush"
	for _, failure := range []error{nil, errors.New(secret)} {
		w := httptest.NewRecorder()
		new(Server).jsonHandler(func(*http.Request) (any, error) { return map[string]string{"dir": secret}, failure }).
			ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/", nil))
		if got := w.Body.String(); strings.Contains(got, "hush") || !strings.Contains(got, "user:xxxxx@minio") {
			t.Errorf("answer %s", got)
		}
	}
}

func TestUsersDataIsNotMasked(t *testing.T) {
	t.Parallel()
	const data, message = `"?sort_key=price`, `"record":"?token=hush`
	failures := []rest.AttemptFailure{{Message: message, Record: data}}
	for _, doc := range []any{
		rest.Sample{Records: []rest.SampleRecord{{Text: data}}},
		rest.Report{FailedRecord: data, SavepointDir: message},
		rest.Attempts{Attempts: []rest.Attempt{{Failures: failures}, {Failures: failures}}},
		stateResponse{map[string]any{"rows": data}, new(liveread.Claim)},
	} {
		w := httptest.NewRecorder()
		new(Server).jsonHandler(func(*http.Request) (any, error) { return doc, nil }).ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/", nil))
		if got := w.Body.String(); strings.Contains(got, "hush") || strings.Contains(got, "key=x") || !strings.Contains(got, "sort_key=price") {
			t.Errorf("answer %s", got)
		}
	}
}
