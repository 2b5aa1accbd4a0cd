//go:build long

package command

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/storage/file"
	"github.com/weirstream/weir/internal/testutil/expect"
)

func golden(t *testing.T, name, got string) {
	t.Helper()
	path := filepath.Join("testdata", name)
	if *rewrite {
		if err := os.WriteFile(path, []byte(got), 0o666); err != nil {
			t.Fatal(err)
		}
		return
	}
	if want, err := os.ReadFile(path); err != nil || got != string(want) {
		t.Errorf("%s differs (%v; go test -rewrite accepts it), got:\n%s", path, err, got)
	}
}

func TestHelpOfCommands(t *testing.T) {
	golden(t, "help.txt", weir(t, "", "help").out)
	for _, command := range []string{"list", "savepoint", "checkpoint", "stop", "cancel", "inspect", "diff", "verify", "check", "status", "completion"} {
		r := weir(t, "", "help", command)
		r.want(t, exitDone)
		golden(t, "help-"+command+".txt", r.out)
	}
}

func TestList(t *testing.T) {
	m := newMachine(t)
	m.weir("list").want(t, exitDone, "No running jobs.")
	l := m.start(local.Options{})
	m.weir("list").want(t, exitDone, "test", l.id, "RUNNING", "none", "4711", l.url)
	m.weir("checkpoint", "test").want(t, exitDone, "1\n")
	m.weir("list").want(t, exitDone, "1, 1 min 0 s ago") // the test clock is a minute ahead
	r := m.weir("list", "--output", "json")
	r.want(t, exitDone)
	var doc struct {
		Jobs []struct {
			ID, Name, State, URL string
			PID                  int
			Checkpoints          struct{ Completed int }
			Last                 struct{ ID int64 } `json:"last_checkpoint"`
		}
	}
	if err := json.Unmarshal([]byte(r.out), &doc); err != nil || len(doc.Jobs) != 1 {
		t.Fatalf("%v: %s", err, r.out)
	}
	if j := doc.Jobs[0]; j.ID != l.id || j.Name != "test" || j.State != "RUNNING" || j.URL != l.url || j.PID != 4711 || j.Checkpoints.Completed != 1 || j.Last.ID != 1 {
		t.Errorf("got %+v", j)
	}
	// --address reaches a job that is not registered for discovery.
	weirIn(t, nil, "", "list", "--address", strings.TrimPrefix(l.url, "http://")).want(t, exitDone, l.id)
	weirIn(t, nil, "", "list", "--address", "127.0.0.1:1").want(t, exitFailed, "query 127.0.0.1:1")
	weirIn(t, nil, "", "list", "--address", "ftp://x").want(t, exitUsage, "invalid job address")
}

func TestJobSelection(t *testing.T) {
	m := newMachine(t)
	m.weir("checkpoint", "test").want(t, exitFailed, "no job is running on this machine for the current user", "--address HOST:PORT")
	a, b := m.start(local.Options{}), m.start(local.Options{Checkpoint: checkpoint.Options{Dir: t.TempDir()}})
	m.weir("checkpoint", "test").want(t, exitFailed, "2 running jobs match test; select one by its id", a.id, b.id)
	m.weir("checkpoint", "nobody").want(t, exitFailed, "job nobody is not running on this machine", a.id+"  test  RUNNING  "+a.url+"  pid 4711")
	m.weir("checkpoint", b.id[:12]).want(t, exitDone)
	m.weir("checkpoint", b.id).want(t, exitDone)
	if ha, hb := a.job.History(), b.job.History(); ha.Completed != 0 || hb.Completed != 2 {
		t.Errorf("the two jobs have %d and %d checkpoints", ha.Completed, hb.Completed)
	}
}

// A standby has the same name as the running job. The name matches the standby only for commands
// that apply to a standby.
func TestStandbyOfTheSameName(t *testing.T) {
	m := newMachine(t)
	l := m.start(local.Options{})
	standby := m.standby()
	m.weir("checkpoint", "test").want(t, exitDone, "1\n")
	m.weir("cancel", "test").want(t, exitFailed, "2 running jobs match test", l.id+"  test  RUNNING", standby.id+"  test  INITIALIZING")
	m.weir("savepoint", standby.id, m.dir).want(t, exitFailed, "the job is standing by: only a running job can take a snapshot")
	m.weir("cancel", standby.id).want(t, exitDone, "Job test is CANCELED.")
	standby.wantEnd(context.Canceled)
	if s := l.job.Status().State; s != "running" {
		t.Errorf("the job is %s", s)
	}
}

// TestR03SavepointPrintsItsPath checks that the path is alone on a line of standard output, and
// that a job with another directory and parallelism can start from it.
func TestR03SavepointPrintsItsPath(t *testing.T) {
	m := newMachine(t)
	l := m.start(local.Options{})
	t.Chdir(t.TempDir())
	r := m.weir("savepoint", "test", "saved")
	r.want(t, exitDone)
	path, line := strings.CutSuffix(r.out, "\n")
	if !line || !filepath.IsAbs(path) || filepath.Base(filepath.Dir(path)) != "saved" || r.err != "" {
		t.Fatalf("got %q, %q", r.out, r.err)
	}
	wantDir(t, path)
	l.end()
	l.wantEnd(context.Canceled)

	n := newMachine(t)
	n.gate.Open()
	n.start(local.Options{RestorePath: path, Parallelism: 3}).wantEnd(nil)
	if got := n.out.Values(); !slices.Equal(got, []string{"a2"}) {
		t.Errorf("after the restore: %v", got)
	}
}

func TestSavepointAsJSON(t *testing.T) {
	m := newMachine(t)
	l := m.start(local.Options{Checkpoint: checkpoint.Options{SavepointDir: filepath.Join(m.dir, "saved")}})
	var doc outcome
	read := func(r result) {
		t.Helper()
		r.want(t, exitDone)
		doc = outcome{}
		if err := json.Unmarshal([]byte(r.out), &doc); err != nil {
			t.Fatalf("%v: %s", err, r.out)
		}
	}
	read(m.weir("savepoint", l.id, "--output", "json"))
	if doc.Job != "test" || doc.ID != l.id || doc.Status != "COMPLETED" || len(doc.Trigger) != 32 || filepath.Dir(doc.Path) != filepath.Join(m.dir, "saved") {
		t.Errorf("got %+v", doc)
	}
	wantDir(t, doc.Path)
	// Start the operation detached and fetch its result later.
	read(m.weir("savepoint", "test", "--detached", "--output", "json"))
	if doc.Status != "IN_PROGRESS" || doc.Path != "" {
		t.Errorf("got %+v", doc)
	}
	trigger := doc.Trigger
	read(m.weir("savepoint", "test", "--trigger", trigger, "--output", "json"))
	if doc.Status != "COMPLETED" || doc.Trigger != trigger || doc.Path == "" {
		t.Errorf("got %+v", doc)
	}
	wantDir(t, doc.Path)
	m.weir("savepoint", "test", "--trigger", "0123").want(t, exitFailed, "unknown operation 0123")
}

// Without a directory the request is refused, the job keeps running, and a second call succeeds.
func TestR01NoDirectory(t *testing.T) {
	m := newMachine(t)
	l := m.start(local.Options{})
	m.weir("savepoint", "test").want(t, exitFailed, "savepoint of job test: no savepoint directory")
	m.weir("stop", "test").want(t, exitFailed, "no savepoint directory", "Pass --savepoint DIR",
		"only if it has a checkpoint directory")
	if s := l.job.Status().State; s != "running" {
		t.Fatalf("the job is %s", s)
	}
	m.weir("savepoint", "test", filepath.Join(m.dir, "sp")).want(t, exitDone, filepath.Join(m.dir, "sp", "savepoint-test-1")+"\n")
	file := filepath.Join(m.dir, "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	r := m.weir("savepoint", "test", filepath.Join(file, "below"), "--output", "json")
	r.want(t, exitFailed, "savepoint of job test failed: ", syscall.ENOTDIR.Error(), `"class": "error"`, `"status": "COMPLETED"`)
	m.weir("stop", "test", "--savepoint", filepath.Join(file, "below")).want(t, exitFailed, "the job keeps running")
	m.weir("stop", "test", "--savepoint=~/sp").want(t, exitUsage, "write the absolute path")
	if s := l.job.Status().State; s != "running" {
		t.Errorf("the job is %s", s)
	}
	weirIn(t, nil, "", "savepoint", "test", "relative", "--address", l.url).want(t, exitUsage, `"relative" must be an absolute path`)
}

// After a stop with a savepoint, a restart resumes from that savepoint.
func TestStop(t *testing.T) {
	m := newMachine(t)
	l := m.start(local.Options{})
	r := m.weir("stop", "test", "--savepoint", filepath.Join(m.dir, "saved"))
	r.want(t, exitDone, "Job test: no single event time", `sink "out" has published a result at`)
	l.wantEnd(nil)
	wantDir(t, strings.TrimSpace(r.out))
	if s := l.job.Status().State; s != "suspended" || !slices.Equal(m.out.Values(), []string{"a1"}) {
		t.Errorf("the job is %s, its output %v", s, m.out.Values())
	}
	m.weir("stop", "test").want(t, exitFailed, "no job is running on this machine")
	// Case R05: no later checkpoint exists.
	if left, err := filepath.Glob(filepath.Join(m.dir, "test", "chk-*")); err != nil || len(left) > 0 {
		t.Errorf("checkpoints %v, %v", left, err)
	}
	m.gate.Open()
	m.start(local.Options{}).wantEnd(nil)
	if got := m.out.Values(); !slices.Equal(got, []string{"a1", "a2"}) {
		t.Errorf("output %v", got)
	}
}

func TestStopWithDrain(t *testing.T) {
	m := newMachine(t)
	l := m.start(local.Options{Checkpoint: checkpoint.Options{SavepointDir: filepath.Join(m.dir, "saved")}})
	r := m.weir("stop", "test", "--drain")
	r.want(t, exitDone, "only a stop without --drain")
	l.wantEnd(nil)
	wantDir(t, strings.TrimSpace(r.out))
	if s := l.job.Status().State; s != "finished" {
		t.Errorf("the job is %s", s)
	}
	line, err := recovery.Inspect(t.Context(), recovery.InspectOptions{Job: "test", Blobs: file.New(m.dir), OpenPath: recovery.OpenLocal})
	if err != nil || line.Next.Step != recovery.HasFinished {
		t.Errorf("next: %+v, %v", line.Next, err)
	}
}

func TestCancel(t *testing.T) {
	m := newMachine(t)
	l := m.start(local.Options{})
	m.weir("cancel", "test").want(t, exitDone, "Job test is CANCELED.")
	l.wantEnd(context.Canceled)
	m.weir("cancel", "test").want(t, exitFailed, "no job is running on this machine")
	l = m.start(local.Options{})
	m.weir("cancel", "test", "--output", "json", "--detached").want(t, exitDone, `"state": "CANCELLING"`)
	l.wantEnd(context.Canceled)
}

func TestDispose(t *testing.T) {
	m := newMachine(t)
	l := m.start(local.Options{Checkpoint: checkpoint.Options{SavepointDir: filepath.Join(m.dir, "saved")}})
	take := func(command ...string) string {
		t.Helper()
		r := m.weir(command...)
		r.want(t, exitDone)
		return strings.TrimSpace(r.out)
	}
	first := take("savepoint", "test")
	take("checkpoint", "test")
	m.weir("savepoint", "--dispose", filepath.Join(m.dir, "test", "chk-2")).want(t, exitFailed, "it is the checkpoint 2 of job test and not a savepoint")
	wantDir(t, filepath.Join(m.dir, "test", "chk-2"))
	m.weir("savepoint", "--dispose", filepath.Join(first, "_metadata")).want(t, exitDone, "Deleted savepoint "+first+".")
	if _, err := os.Stat(first); !os.IsNotExist(err) {
		t.Errorf("the savepoint still exists: %v", err)
	}
	m.weir("savepoint", "--dispose", first).want(t, exitFailed, "does not exist")
	m.weir("savepoint", "--dispose", first, "test").want(t, exitUsage, "--dispose does not take a job")

	last := take("stop", "test")
	l.wantEnd(nil)
	for _, more := range [][]string{{}, {"--checkpoint-dir", m.dir}} {
		m.weir(append([]string{"savepoint", "--dispose", last}, more...)...).want(t, exitFailed, "is not deleted: a restart of job test resumes from it")
	}
	link := filepath.Join(t.TempDir(), "link")
	expect.Symlink(t, filepath.Dir(last), link)
	linked := filepath.Join(link, filepath.Base(last))
	m.weir("savepoint", "--dispose", linked).want(t, exitFailed, linked+" is not deleted: a restart of job test resumes from it")
	m.start(local.Options{})
	for _, path := range []string{last, linked} {
		m.weir("savepoint", "--dispose", path).want(t, exitFailed, "the running job test was restored from it and has completed no checkpoint since, so a restart needs it")
	}
	wantDir(t, last)
	take("checkpoint", "test")
	m.weir("savepoint", "--dispose", last, "--checkpoint-dir", m.dir, "--output", "json").want(t, exitDone, `"disposed": "`+last+`"`)
}

// A job whose checkpoint directory is gone does not need its savepoint. If the directory is
// unreadable, the command cannot determine whether the job needs the savepoint.
func TestDisposeWithoutTheJob(t *testing.T) {
	m := newMachine(t)
	saved := filepath.Join(t.TempDir(), "saved")
	l := m.start(local.Options{Checkpoint: checkpoint.Options{SavepointDir: saved}})
	r := m.weir("stop", "test")
	r.want(t, exitDone)
	l.wantEnd(nil)
	last := strings.TrimSpace(r.out)
	if err := os.Rename(m.dir, m.dir+"-moved"); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(m.dir, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	m.weir("savepoint", "--dispose", last).want(t, exitFailed, "cannot determine whether the job that wrote the savepoint would resume from it", "--checkpoint-dir")
	if err := os.Remove(m.dir); err != nil {
		t.Fatal(err)
	}
	m.weir("savepoint", "--dispose", last).want(t, exitDone)
}

func TestWrongUseOfJobCommands(t *testing.T) {
	for want, args := range map[string][]string{
		"missing job name or id; weir list shows": {"stop"},
		"missing job name or id; weir list":       {"savepoint"},
		"unexpected argument \"y\"":               {"checkpoint", "x", "y"},
		"unexpected argument \"z\"":               {"savepoint", "x", "y", "z"},
		"unexpected argument \"x\"":               {"list", "x"},
		"unknown flag: --drain":                   {"cancel", "x", "--drain"},
		"--output \"yaml\": must be one of":       {"list", "--output", "yaml"},
	} {
		weir(t, "", args...).want(t, exitUsage, want)
	}
}

// If the wait is interrupted, the operation continues and the error shows how to wait again.
func TestInterruptedWait(t *testing.T) {
	m := newMachine(t)
	l := m.start(local.Options{Checkpoint: checkpoint.Options{SavepointDir: filepath.Join(m.dir, "saved")}})
	all, err := (&Program{RuntimeDirs: []string{m.run}}).jobs(t.Context(), addressFlag{})
	if err != nil || len(all) != 1 {
		t.Fatalf("found %v, %v", all, err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	r := &request{flags: &flags{}, job: all[0]}
	var trigger string
	err = (&Program{}).runOperation(ctx, r, "savepoint", rest.KindSavepoint, func(id string) (string, error) {
		trigger, err = all[0].client.Savepoint(ctx, l.id, rest.SavepointRequest{TriggerID: id})
		cancel()
		return trigger, err
	})
	if err == nil || !strings.Contains(err.Error(), "stopped waiting, but the operation continues") || !strings.Contains(err.Error(), "weir savepoint "+l.id+" --trigger "+trigger) {
		t.Errorf("got %v", err)
	}
	m.weir("savepoint", "test", "--trigger", trigger).want(t, exitDone, filepath.Join(m.dir, "saved"))
}
