//go:build long || killpoints

package killmatrix

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/table"
)

var (
	shopProgram  = flag.String("shop", "", "absolute path of the program bench/shop")
	shopReleased = flag.String("released-shop", "", "the same program, built against a release; the default is -shop with a vertex for each stage")
)

// shopChanges is the number of changes in one round.
const shopChanges = 1000

// shopRun holds the files of one job of bench/shop.
type shopRun struct {
	*testing.T
	dir string
	// extra are flags that the embedded job gets too.
	extra []string
	// changes counts the changes after the load.
	changes int
}

func newShopRun(t *testing.T, extra ...string) *shopRun {
	if *shopProgram == "" {
		t.Skip("-shop is not set")
	}
	s := &shopRun{T: t, dir: t.TempDir(), extra: extra}
	expect.NoError(t, os.Mkdir(s.path("changes"), 0o755))
	return s
}

func (s *shopRun) path(name string) string { return filepath.Join(s.dir, name) }

func (s *shopRun) flags(more ...string) []string {
	return slices.Concat([]string{
		"--reports", s.path("reports"), "--changes", s.path("changes"), "--checkpoint-dir", s.path("checkpoints"), "--checkpoint-interval", "2s",
	}, s.extra, more)
}

// start runs the jar of a program with Flink's REST API, from one of Flink's savepoints or from "".
func (s *shopRun) start(f *flinkCluster, program, savepoint string, flags ...string) *flinkJob {
	s.Helper()
	out, err := exec.Command(program, append([]string{"job", "flink", "jar", s.path("job.jar"), "--installed-binary", program}, s.flags(flags...)...)...).CombinedOutput()
	if err != nil {
		s.Fatalf("flink jar: %v\n%s", err, out)
	}
	c := &campaign{T: s.T}
	c.checkpointDir = s.path("checkpoints")
	return c.runJar(f, s.path("job.jar"), savepoint)
}

// change releases the next round of changes.
func (s *shopRun) change() {
	var numbers []byte
	for n := range shopChanges {
		numbers = fmt.Appendln(numbers, s.changes+n)
	}
	s.changes += shopChanges
	expect.NoError(s.T, os.WriteFile(s.path("next"), numbers, 0o644))
	expect.NoError(s.T, os.Rename(s.path("next"), s.path(fmt.Sprintf("changes/%09d", s.changes))))
}

// reports returns the committed rows by report and key.
func (s *shopRun) reports() map[[2]string]string {
	files, err := filepath.Glob(s.path("reports/*/[^._]*"))
	expect.NoError(s.T, err)
	// A key has one writer in each attempt, so the later file has the newer row.
	slices.SortFunc(files, func(a, b string) int { return s.stat(a).ModTime().Compare(s.stat(b).ModTime()) })
	rows := map[[2]string]string{}
	for _, file := range files {
		text, err := os.ReadFile(file)
		expect.NoError(s.T, err)
		for line := range bytes.Lines(text) {
			var u table.Upsert[string, json.RawMessage]
			expect.NoError(s.T, json.Unmarshal(line, &u))
			key := [2]string{filepath.Base(filepath.Dir(file)), u.Key}
			delete(rows, key)
			if u.Value != nil {
				rows[key] = string(*u.Value)
			}
		}
	}
	return rows
}

func (s *shopRun) stat(file string) os.FileInfo {
	info, err := os.Stat(file)
	expect.NoError(s.T, err)
	return info
}

// awaitEmbeddedReports waits until the job has the reports of an embedded job that loads the changed rows.
func (s *shopRun) awaitEmbeddedReports(j *flinkJob) {
	s.Helper()
	embedded := newShopRun(s.T, s.extra...)
	var log bytes.Buffer
	cmd := exec.CommandContext(s.Context(), *shopProgram, append([]string{"job", "run"}, embedded.flags("--loaded-changes", fmt.Sprint(s.changes))...)...)
	cmd.Stderr, cmd.SysProcAttr = &log, withTest()
	expect.NoError(s.T, cmd.Start())
	// The first row follows the whole load, so the stop commits all others.
	loaded := eventually(func() bool { return len(embedded.reports()) > 0 })
	signalAll(syscall.SIGTERM, cmd.Process.Pid)
	if err := cmd.Wait(); err != nil || !loaded {
		s.Fatalf("the embedded job has not written its reports: %v\n%s", err, &log)
	}
	want := embedded.reports()
	j.await(fmt.Sprintf("the %d rows of the embedded job", len(want)), func() bool { return maps.Equal(s.reports(), want) })
}

func (j *flinkJob) wantVertices(least, most int) {
	j.Helper()
	var job struct{ Plan struct{ Nodes []struct{} } }
	expect.NoError(j.T, j.cluster.call(http.MethodGet, "/jobs/"+j.id+"/plan", nil, &job))
	if n := len(job.Plan.Nodes); n < least || n > most {
		j.Errorf("the job has %d vertices, want %d to %d", n, least, most)
	}
}

func (f *flinkCluster) wantNoFlusherThreads(process string) {
	f.t.Helper()
	files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/comm", f.pid(process))) // The pattern is valid.
	for _, file := range files {
		name, _ := os.ReadFile(file) // The thread may have ended.
		if bytes.HasPrefix(name, []byte("OutputFlusher")) {
			f.t.Fatalf("%s has the thread %s", process, name)
		}
	}
}

func TestFlinkShopThroughAKillAndARescale(t *testing.T) {
	s, f := newShopRun(t), startFlink(t)
	j := s.start(f, *shopProgram, "", "-p", "2")
	s.awaitEmbeddedReports(j)
	j.wantVertices(2, 25)
	j.wantNoFailures()

	attempt, victim := j.awaitCheckpoints(1).Attempt, j.awaitChildren(workerRole)[0].parent
	f.wantNoFlusherThreads(victim)
	s.change()
	f.script("kill", victim)
	f.script("restart", victim)
	j.awaitRecovery(attempt)
	s.awaitEmbeddedReports(j)

	s.change()
	j = s.start(f, *shopProgram, j.stop(false), "-p", "3")
	s.change()
	s.awaitEmbeddedReports(j)
	j.wantNoFailures()
}

func TestFlinkShopWithItsReportsTwice(t *testing.T) {
	s, f := newShopRun(t, "--copies", "2"), startFlink(t)
	j := s.start(f, *shopProgram, "", "-p", "2")
	s.awaitEmbeddedReports(j)
	j.wantVertices(2, 25)
	j.wantNoFailures()
}

// Flink's savepoint names a hundred vertices that the next job lacks.
func TestFlinkShopRestoresSeparateVertices(t *testing.T) {
	s, f := newShopRun(t), startFlink(t)
	program, flags := *shopReleased, []string{"-p", "1"}
	if program == "" {
		program, flags = *shopProgram, append(flags, "-Dpipeline.share-vertices=never")
	}
	j := s.start(f, program, "", flags...)
	j.awaitCheckpoints(1)
	j.wantVertices(100, 1000)
	j = s.start(f, *shopProgram, j.stop(false), "-p", "2")
	s.awaitEmbeddedReports(j)
	s.change()
	s.awaitEmbeddedReports(j)
	j.wantVertices(2, 25)
	j.wantNoFailures()
}
