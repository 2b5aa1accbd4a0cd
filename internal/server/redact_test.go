package server

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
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
