package main

import (
	"bytes"
	"encoding/json"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/weirstream/weir/examples/internal/strict"
)

// TestMain lets the test binary act as the job, because the driver starts its own executable, and as
// the command with --watch.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && (os.Args[1] == "job" || os.Args[1] == "--watch") {
		main()
		return
	}
	os.Exit(m.Run())
}

func TestQuickstartIsExact(t *testing.T) { checkRun(t, 40_000, 2, false) }

// More subtasks than partitions: some have nothing to read and must not hold
// back event time.
func TestQuickstartIsExactWithIdleSubtasks(t *testing.T) { checkRun(t, 10_000, partitions+1, false) }

func TestQuickstartIsExactInAnUnusualEnvironment(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("TMPDIR", "relative[1]")
	t.Setenv("WEIR_HTTP_SAVEPOINT_DIRS", t.TempDir())
	if err := os.Mkdir("relative[1]", 0o700); err != nil {
		t.Fatal(err)
	}
	checkRun(t, 10_000, 1, true)
	// Other jobs of the user announce themselves in a shared directory, where the driver could stop the wrong one.
	if left, err := os.ReadDir("relative[1]"); err != nil || len(left) > 1 {
		t.Errorf("the temporary directory has %v, %v, want only the work directory", left, err)
	}
	logs, _ := fs.Glob(os.DirFS("relative[1]"), "*/job.log") // The pattern is valid.
	if len(logs) != 1 {
		t.Fatalf("the logs are %q, want one", logs)
	}
	log, err := os.ReadFile(filepath.Join("relative[1]", logs[0]))
	if err != nil {
		t.Fatal(err)
	}
	strict.Check(t, string(log), "injected error")
}

func checkRun(t *testing.T, records, parallelism int, keep bool) {
	if testing.Short() {
		t.Skip("runs a job in child processes")
	}
	var out bytes.Buffer
	o := &options{records: records, seed: 42, parallelism: parallelism, json: true, keep: keep, timeout: 2 * time.Minute}
	r, err := drive(t.Context(), o, &out)
	if err != nil {
		t.Fatalf("%v\n%s", err, &out)
	}
	t.Logf("\n%s", &out)
	if !r.exact() || r.Expected < 2000 || r.Late != min(maxLate, records/100) {
		t.Errorf("verdict %+v, want an exact result over at least 2000 records, some of them late", *r.verdict)
	}
	if r.Restarts < 2 || r.Kills < 1 || r.Checkpoints < 2 {
		t.Errorf("%d restarts, %d kills, %d checkpoints, want at least 2, 1 and 2", r.Restarts, r.Kills, r.Checkpoints)
	}
	lines := bytes.Split(bytes.TrimSpace(out.Bytes()), []byte("\n"))
	var last map[string]any
	if err := json.Unmarshal(lines[len(lines)-1], &last); err != nil {
		t.Fatalf("the last line is not JSON: %v", err)
	}
	for _, field := range []string{"expected", "got", "lost", "duplicated", "wrong", "late", "restarts", "kills", "checkpoints", "seconds"} {
		if _, ok := last[field]; !ok {
			t.Errorf("the JSON has no %q", field)
		}
	}
}
