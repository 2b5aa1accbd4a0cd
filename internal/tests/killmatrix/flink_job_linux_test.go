//go:build long || killpoints

package killmatrix

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"mime/multipart"
	"net/http"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage/file"
)

// flinkJob is a job on a cluster. The tests observe it through Flink's REST API and its checkpoint
// directory.
type flinkJob struct {
	*testing.T
	cluster *flinkCluster
	id      string
	// checkpointDir is the local path of the checkpoint directory.
	checkpointDir string
	// follower is the submit command, or nil. followed is closed when the command has ended.
	follower *exec.Cmd
	followed chan struct{}
	stderr   bytes.Buffer
	// checked is the time of the last request for the job's state.
	checked time.Time
}

// runFlags returns the flags with which the commands of a program run the campaign's job.
func (c *campaign) runFlags(parallelism int) []string {
	flags := append(c.jobFlags(), "--parallelism", fmt.Sprint(parallelism),
		"--checkpoint-dir", c.checkpointDir, "--checkpoint-interval", c.interval.String(),
		"-Drestart-strategy.type=fixed-delay", "-Drestart-strategy.fixed-delay.attempts=infinite", "-Drestart-strategy.fixed-delay.delay=100ms")
	if c.onDisk {
		// As in victim.make.
		flags = append(flags, "-spills", "--state-backend", "lsm", "-Dstate.backend.lsm.dir="+c.local(), "-Dstate.backend.lsm.memory=1000", "-Dpipeline.max-parallelism=4")
	}
	return flags
}

// submit runs the campaign's job on a cluster. By default the jar holds no binary, which saves
// unpacking the binary at each restart.
func (c *campaign) submit(f *flinkCluster, parallelism int, flags ...string) *flinkJob {
	c.Helper()
	self, err := os.Executable()
	if err != nil {
		c.Fatal(err)
	}
	c.output.observe()
	return f.submit(c.T, self, c.checkpointDir, slices.Concat(c.runFlags(parallelism), []string{"--installed-binary", self}, flags)...)
}

// submit starts the submit command of a program, which follows the job until the test ends.
func (f *flinkCluster) submit(t *testing.T, program, checkpointDir string, flags ...string) *flinkJob {
	t.Helper()
	j := &flinkJob{T: t, cluster: f, checkpointDir: checkpointDir, followed: make(chan struct{})}
	// The tests stop bounded jobs on purpose, and the exit code must then show only failures.
	command := []string{"flink", "submit", f.urls[0], "--output", "json", "-Dexecution.fail-if-interrupted=false"}
	j.follower = exec.Command(program, append(command, flags...)...)
	j.follower.Stderr, j.follower.SysProcAttr = &j.stderr, withTest()
	stdout, err := j.follower.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := j.follower.Start(); err != nil {
		t.Fatal(err)
	}
	for lines := bufio.NewScanner(stdout); j.id == "" && lines.Scan(); {
		var e struct {
			JobID string `json:"job_id"`
		}
		if json.Unmarshal(lines.Bytes(), &e) == nil {
			j.id = e.JobID
		}
	}
	go func() {
		defer close(j.followed)
		_, _ = io.Copy(io.Discard, stdout)
		_ = j.follower.Wait() // awaitFinished checks the exit code.
	}()
	t.Cleanup(func() {
		_ = j.follower.Process.Kill() // It has usually ended.
		<-j.followed
	})
	if j.id == "" {
		<-j.followed
		t.Fatalf("flink submit: %v\n%s", j.follower.ProcessState, &j.stderr)
	}
	t.Cleanup(j.abandon)
	return j
}

// abandon cancels a job that is still running, so that the next test finds the slots free and
// nothing writes to the directories of this test while they are removed.
func (j *flinkJob) abandon() {
	// A job that restarts has no children for a moment.
	active := func() bool { return !slices.Contains([]string{"", "FINISHED", "CANCELED", "FAILED"}, j.state()) }
	if j.Failed() || len(j.cluster.children("")) > 0 || active() {
		_ = j.cluster.call(http.MethodPatch, "/jobs/"+j.id+"?mode=cancel", nil, nil) // The job may have ended.
		eventually(func() bool { return len(j.cluster.children("")) == 0 && !active() })
	}
}

// jar writes the jar of the campaign's job and returns its path.
func (c *campaign) jar(parallelism int) string {
	c.Helper()
	jar := filepath.Join(c.dir, "job.jar")
	if out, err := exec.Command(os.Args[0], append([]string{"flink", "jar", jar}, c.runFlags(parallelism)...)...).CombinedOutput(); err != nil {
		c.Fatalf("flink jar: %v\n%s", err, out)
	}
	return jar
}

// runJar runs the campaign's job from one of Flink's savepoints, with Flink's REST API alone. The
// savepoint may be "".
func (c *campaign) runJar(f *flinkCluster, file, savepoint string, arguments ...string) *flinkJob {
	c.Helper()
	must := func(err error) {
		c.Helper()
		if err != nil {
			c.Fatal(err)
		}
	}
	jar, err := os.ReadFile(file)
	must(err)
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	part, err := form.CreateFormFile("jarfile", "job.jar")
	must(err)
	_, err = part.Write(jar)
	must(err)
	must(form.Close())
	client, err := rest.NewClient(f.urls[0])
	must(err)
	ctx, cancel := context.WithTimeout(c.Context(), eventTimeout)
	defer cancel()
	var uploaded struct{ Filename string }
	must(client.Send(ctx, http.MethodPost, "/jars/upload", form.FormDataContentType(), &body, &uploaded))
	request, err := json.Marshal(map[string]any{"savepointPath": savepoint, "programArgsList": arguments, "flinkConfiguration": f.jobSettings})
	must(err)
	var started struct{ JobID string }
	must(client.Send(ctx, http.MethodPost, "/jars/"+path.Base(uploaded.Filename)+"/run", "application/json", bytes.NewReader(request), &started))
	j := &flinkJob{T: c.T, cluster: f, id: started.JobID, checkpointDir: c.checkpointDir}
	c.Cleanup(j.abandon)
	return j
}

// state returns Flink's state of the job, or "" if no JobManager answers.
func (j *flinkJob) state() string {
	var job struct{ Status string }
	_ = j.cluster.call(http.MethodGet, "/jobs/"+j.id+"/status", nil, &job)
	return job.Status
}

// failures returns the first lines of the job's exceptions, newest first.
func (j *flinkJob) failures() (lines []string) {
	var answer struct {
		ExceptionHistory struct {
			Entries []struct{ Stacktrace string }
		}
	}
	if err := j.cluster.call(http.MethodGet, "/jobs/"+j.id+"/exceptions", nil, &answer); err != nil {
		return []string{err.Error()}
	}
	for _, e := range answer.ExceptionHistory.Entries {
		messages := slices.DeleteFunc(strings.Split(e.Stacktrace, "\n"), func(line string) bool { return strings.HasPrefix(line, "\t") })
		lines = append(lines, fmt.Sprintf("%.1000s", strings.Join(messages, " ")))
	}
	return lines
}

// await waits for a condition, and fails the test if the job fails or is canceled first.
func (j *flinkJob) await(what string, condition func() bool) {
	j.Helper()
	ended := false
	reached := eventually(func() bool {
		if condition() {
			return true
		}
		if time.Since(j.checked) > time.Second {
			state := j.state()
			j.checked, ended = time.Now(), state == "FAILED" || state == "CANCELED"
		}
		return ended
	})
	if ended || !reached {
		j.Fatalf("waiting for %s: the job's state is %q, and its failures are:\n%s", what, j.state(), strings.Join(j.failures(), "\n"))
	}
}

// newestCheckpoint returns the metadata of the checkpoint with the highest id in a checkpoint
// directory, and the checkpoint's directory. The metadata is empty if there is no checkpoint.
func newestCheckpoint(t *testing.T, checkpointDir string) (newest *snapshot.Metadata, dir string) {
	newest = new(snapshot.Metadata)
	found, _ := fs.Glob(os.DirFS(checkpointDir), "*/chk-*/"+snapshot.MetadataName) // The pattern is valid.
	for _, name := range found {
		// The job may have deleted the checkpoint.
		if m, err := snapshot.Load(t.Context(), file.New(checkpointDir), path.Dir(name)); err == nil && m.ID > newest.ID {
			newest, dir = m, path.Dir(name)
		}
	}
	return newest, dir
}

func (j *flinkJob) newest() *snapshot.Metadata {
	m, _ := newestCheckpoint(j.T, j.checkpointDir)
	return m
}

// awaitCheckpoints waits until the id of the newest checkpoint has changed n times, and returns
// that checkpoint.
func (j *flinkJob) awaitCheckpoints(n int) *snapshot.Metadata {
	j.Helper()
	m := j.newest()
	for range n {
		last := m.ID
		j.await("a checkpoint", func() bool { m = j.newest(); return m.ID > last })
	}
	return m
}

// awaitRecovery waits for a checkpoint of an attempt that follows the given attempt.
func (j *flinkJob) awaitRecovery(attempt int64) {
	j.Helper()
	j.await(fmt.Sprintf("a checkpoint after attempt %d", attempt), func() bool { return j.newest().Attempt > attempt })
}

// awaitChildren waits until processes with a role are running, and returns them.
func (j *flinkJob) awaitChildren(role string) (children []flinkChild) {
	j.Helper()
	j.await("a "+role+" process", func() bool { children = j.cluster.children(role); return len(children) > 0 })
	return children
}

// awaitFinished waits until the job has finished or stopped, and its processes have ended.
func (j *flinkJob) awaitFinished() {
	j.Helper()
	j.await("the end of the job", func() bool { return j.state() == "FINISHED" })
	j.awaitNoChildren()
	if j.follower == nil {
		return
	}
	select {
	case <-j.followed:
		if !j.follower.ProcessState.Success() {
			j.Errorf("flink submit: %v\n%s", j.follower.ProcessState, &j.stderr)
		}
	case <-time.After(eventTimeout):
		j.Error("flink submit did not end with the job")
	}
}

func (j *flinkJob) awaitNoChildren() {
	j.Helper()
	if !eventually(func() bool { return len(j.cluster.children("")) == 0 }) {
		j.Fatalf("processes outlive the job: %+v", j.cluster.children(""))
	}
}

// wantNoFailures checks that Flink has never restarted the job.
func (j *flinkJob) wantNoFailures() {
	j.Helper()
	if failures := j.failures(); len(failures) > 0 {
		j.Errorf("the job has failed:\n%s", strings.Join(failures, "\n"))
	}
}

// savepoint takes a savepoint and returns the location of Flink's part.
func (j *flinkJob) savepoint() string {
	j.Helper()
	return j.trigger("savepoints", map[string]any{"target-directory": "file://" + j.TempDir()})
}

// stop stops the job with a savepoint and returns the location of Flink's part.
func (j *flinkJob) stop(drain bool) string {
	j.Helper()
	location := j.trigger("stop", map[string]any{"targetDirectory": "file://" + j.TempDir(), "drain": drain})
	j.awaitFinished()
	all.halts.Add(1)
	return location
}

// trigger requests a savepoint, waits for it, and verifies Weir's part.
func (j *flinkJob) trigger(route string, request any) string {
	j.Helper()
	var accepted struct {
		ID string `json:"request-id"`
	}
	if err := j.cluster.call(http.MethodPost, "/jobs/"+j.id+"/"+route, request, &accepted); err != nil {
		j.Fatal(err)
	}
	var result struct {
		Status    struct{ ID string }
		Operation struct {
			Location string
			Cause    struct {
				Trace string `json:"stack-trace"`
			} `json:"failure-cause"`
		}
	}
	j.await(route, func() bool {
		return j.cluster.call(http.MethodGet, "/jobs/"+j.id+"/savepoints/"+accepted.ID, nil, &result) == nil && result.Status.ID == "COMPLETED"
	})
	if result.Operation.Location == "" {
		j.Fatalf("%s: %s", route, result.Operation.Cause.Trace)
	}
	parent, name := filepath.Split(weirSavepoint(result.Operation.Location))
	m, err := snapshot.Load(j.Context(), file.New(parent), name)
	if err == nil {
		err = snapshot.Verify(j.Context(), file.New(parent), name, m)
	}
	if err != nil {
		j.Fatalf("%s: %v", route, err)
	}
	return result.Operation.Location
}

// weirSavepoint returns the path of the savepoint to which a local savepoint of Flink points.
func weirSavepoint(location string) string { return strings.TrimPrefix(location, "file:") + "-weir" }

// concludeOn writes the rest of the input, waits until the job has finished, and checks its output.
// No further attempt runs, because its recovery would commit what the job has left.
func (c *campaign) concludeOn(j *flinkJob) {
	c.Helper()
	c.feeder.rest(c.T)
	j.awaitFinished()
	c.wantExact()
}
