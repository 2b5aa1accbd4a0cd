//go:build long

package command

import (
	"encoding/pem"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/control/discovery"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/server"
)

// protect serves the job again, with the token sesame, and registers that server in runtimeDir. generated is
// the token in the entry. protect returns the server's URL.
func (l *live) protect(runtimeDir, generated string) string {
	l.Helper()
	access := server.Access{Token: func() string { return "sesame" }}
	s := server.New(server.Config{Job: l.job, Token: access.Token})
	mux := http.NewServeMux()
	s.Register(mux)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		l.Fatal(err)
	}
	e := server.Serve(listener, mux, access, slog.New(slog.DiscardHandler))
	withdraw, err := discovery.Announce([]string{runtimeDir}, discovery.Entry{Job: "test", ID: s.ID(), URL: e.URL(), Token: generated, PID: 4712, Started: time.Now()})
	if err != nil {
		l.Fatal(err)
	}
	l.Cleanup(func() {
		defer s.Close()
		for _, err := range []error{withdraw(), e.Close()} {
			if err != nil {
				l.Error(err)
			}
		}
	})
	return e.URL()
}

func TestGeneratedTokenIsFound(t *testing.T) {
	t.Parallel()
	m := newMachine(t)
	l, dir := m.start(local.Options{}), filepath.Join(t.TempDir(), "run")
	url := l.protect(dir, "sesame")
	// The variable is meant for another job.
	p := Program{RuntimeDirs: []string{dir}, Environ: []string{"WEIR_HTTP_TOKEN=other"}}
	for _, where := range [][]string{nil, {"--address", url}} {
		weir := func(args ...string) result { return run(t, p, "", append(args, where...)...) }
		path, err := l.job.Savepoint(t.Context(), t.TempDir())
		if err != nil {
			t.Fatal(err)
		}
		weir("list").want(t, exitDone, "RUNNING")
		weir("checkpoint", "test").want(t, exitDone)
		weir("savepoint", "--dispose", path).want(t, exitDone, "Deleted")
		weir("dashboard", "test").want(t, exitDone, url+"/#token=sesame\n")
		weir("dashboard", "test", "--output", "json").want(t, exitDone, `"url": "`+url+`/"`, `"link": "`+url+`/#token=sesame"`)
	}
	// Another user has no entry.
	weirIn(t, nil, "", "cancel", "test", "--address", url).want(t, exitFailed, "requires a token")
}

func TestJobWithToken(t *testing.T) {
	t.Parallel()
	m := newMachine(t)
	l, dir := m.start(local.Options{}), filepath.Join(t.TempDir(), "run")
	l.protect(dir, "")
	path, err := l.job.Savepoint(t.Context(), t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := l.job.Checkpoint(t.Context()); err != nil {
		t.Fatal(err)
	}
	weir := func(token string, args ...string) result {
		return run(t, Program{RuntimeDirs: []string{dir}, Environ: []string{"WEIR_HTTP_TOKEN=" + token}}, "", args...)
	}
	for token, cause := range map[string]string{"": "requires a token: set WEIR_HTTP_TOKEN", "wrong": "rejects the token: set WEIR_HTTP_TOKEN"} {
		weir(token, "list").want(t, exitDone, "UNKNOWN", "4712", cause)
		weir(token, "list", "--output", "json").want(t, exitDone, `"state": "UNKNOWN"`, `"error": "job test`)
		weir(token, "checkpoint", "test").want(t, exitFailed, cause)
		weir(token, "cancel", "test").want(t, exitFailed, cause)
		weir(token, "savepoint", "--dispose", path).want(t, exitFailed, "is not deleted", cause)
	}
	// The job's first server has no token with which to ask the protected server.
	l.protect(m.run, "")
	if why := l.disposeOverREST(path); !strings.Contains(why, "is not deleted") || !strings.Contains(why, "requires a token") {
		t.Errorf("disposal over REST: %q", why)
	}
	wantDir(t, path)
	weir("sesame", "list").want(t, exitDone, "RUNNING")
	weir("sesame", "checkpoint", "test").want(t, exitDone)
	weir("sesame", "savepoint", "--dispose", path).want(t, exitDone, "Deleted")
}

func TestPrivateCA(t *testing.T) {
	t.Parallel()
	s := server.New(server.Config{Job: newMachine(t).start(local.Options{}).job})
	defer s.Close()
	mux := http.NewServeMux()
	s.Register(mux)
	web := httptest.NewTLSServer(mux)
	defer web.Close()
	ca := filepath.Join(t.TempDir(), "ca.crt")
	if err := os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: web.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	weirIn(t, nil, "", "list", "--address", web.URL).want(t, exitFailed, "--ca")
	weirIn(t, nil, "", "list", "--address", web.URL, "--ca", ca).want(t, exitDone, "RUNNING")
}
