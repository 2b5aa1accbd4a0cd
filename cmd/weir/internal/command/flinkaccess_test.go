package command

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
)

func TestTokenForFlink(t *testing.T) {
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer hunter2" {
			w.WriteHeader(http.StatusUnauthorized)
		}
		io.WriteString(w, `{"flink-commit":"c0f8d1a"}`)
	}))
	defer proxy.Close()
	token := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(token, []byte("hunter2"), 0o600); err != nil {
		t.Fatal(err)
	}
	weirIn(t, nil, "", "list", "--address", proxy.URL).want(t, exitFailed, "--flink-token-file")
	weirIn(t, nil, "", "list", "--address", proxy.URL, "--flink-token-file", token).want(t, exitDone, "No running jobs")
	weirIn(t, nil, "", "list", "--flink-token-file", token).want(t, exitUsage, "--address")
}
