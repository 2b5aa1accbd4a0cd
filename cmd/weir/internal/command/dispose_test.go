//go:build long

package command

import (
	"encoding/json"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/host/local"
)

// ask sends a request to the job and decodes the answer into doc.
func (l *live) ask(method, path, body string, doc any) {
	l.Helper()
	req, err := http.NewRequestWithContext(l.Context(), method, l.url+path, strings.NewReader(body))
	if err != nil {
		l.Fatal(err)
	}
	resp, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}).Do(req)
	if err != nil {
		l.Fatal(err)
	}
	defer resp.Body.Close()
	if err := json.NewDecoder(resp.Body).Decode(doc); err != nil || resp.StatusCode/100 != 2 {
		l.Fatalf("%s %s: %s, %v", method, path, resp.Status, err)
	}
}

// disposeOverREST returns why the job has not deleted the savepoint, "" if it has.
func (l *live) disposeOverREST(path string) string {
	l.Helper()
	body, err := json.Marshal(rest.DisposalRequest{SavepointPath: path})
	if err != nil {
		l.Fatal(err)
	}
	var accepted rest.Accepted
	l.ask(http.MethodPost, "/savepoint-disposal", string(body), &accepted)
	var status rest.TriggerStatus
	for !status.Done() {
		l.ask(http.MethodGet, "/savepoint-disposal/"+accepted.RequestID, "", &status)
	}
	if failure := status.Operation.FailureCause; failure != nil {
		return failure.StackTrace
	}
	return ""
}

func TestRESTDisposalKeepsWhatAnotherJobNeeds(t *testing.T) {
	t.Parallel()
	m := newMachine(t)
	writer := m.start(local.Options{})
	path, err := writer.job.StopWithSavepoint(t.Context(), t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	writer.wantEnd(nil)
	in := func(dir string) local.Options { return local.Options{Checkpoint: checkpoint.Options{Dir: dir}} }
	shared := t.TempDir()
	asked := m.start(in(shared))
	refused := func(why string) {
		t.Helper()
		if got := asked.disposeOverREST(path); !strings.Contains(got, why) {
			t.Errorf("the disposal ended with %q, want %q", got, why)
		}
		wantDir(t, path)
	}

	// The job that wrote the savepoint is stopped.
	refused("a restart of job test resumes from it")

	// It needs the savepoint again once its ledger is repaired.
	record := filepath.Join(m.dir, "test", "ledger", "0000000004")
	intact, err := os.ReadFile(record)
	if err := errors.Join(err, os.WriteFile(record, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	refused("a restart of job test resumes from it")
	if err := os.WriteFile(record, intact, 0o600); err != nil {
		t.Fatal(err)
	}

	// It has moved next to the job that is asked.
	if err := os.Rename(filepath.Join(m.dir, "test"), filepath.Join(shared, "moved")); err != nil {
		t.Fatal(err)
	}
	refused("a restart of job moved resumes from it")
	if err := os.RemoveAll(filepath.Join(shared, "moved")); err != nil {
		t.Fatal(err)
	}

	// A job with an unrelated checkpoint directory has just started from it.
	o := in(t.TempDir())
	o.RestorePath = path
	reader := m.start(o)
	refused("the running job test was restored from it and has completed no checkpoint")

	if _, err := reader.job.Checkpoint(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got := asked.disposeOverREST(path); got != "" {
		t.Errorf("the disposal of a savepoint that no job needs ended with %q", got)
	}
	if _, err := os.Stat(path); !os.IsNotExist(err) {
		t.Errorf("the savepoint is still there: %v", err)
	}
}
