//go:build long || killpoints

package killmatrix

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/control/rest"
)

var flinkPort = flag.Int("flink-port", 19910, "first of the four ports of the Flink clusters")

const flinkScript = "../../../scripts/flink/flink.sh"

// The roles of Weir's processes on a cluster.
const (
	masterRole = "master"
	workerRole = "worker"
)

// flinkCluster is a real Flink cluster that belongs to one test. The tests run one after the other,
// because their clusters use the same ports.
type flinkCluster struct {
	t   *testing.T
	dir string
	// urls has the REST address of each JobManager.
	urls []string
	// jobSettings are the options of Flink with which runJar starts a job.
	jobSettings map[string]string
}

func needFlink(t *testing.T) {
	t.Helper()
	if os.Getenv("WEIR_FLINK") == "" {
		t.Skip("WEIR_FLINK is not set: no real cluster")
	}
}

// startFlink starts a cluster with options of flink.sh. The cluster inherits the test's environment.
func startFlink(t *testing.T, options ...string) *flinkCluster {
	t.Helper()
	needFlink(t)
	// The path of t.TempDir is too long for the Unix sockets below it.
	dir, err := os.MkdirTemp("", "flink") //nolint:usetesting // see above
	if err != nil {
		t.Fatal(err)
	}
	if dir, err = filepath.EvalSymlinks(dir); err != nil {
		t.Fatal(err)
	}
	f := &flinkCluster{t: t, dir: dir, urls: []string{fmt.Sprintf("http://127.0.0.1:%d", *flinkPort)}}
	if slices.Contains(options, "ha") {
		f.urls = append(f.urls, fmt.Sprintf("http://127.0.0.1:%d", *flinkPort+1))
	}
	t.Setenv(killPointsVariable, dir)
	t.Cleanup(f.stop)
	f.script("start", append([]string{strconv.Itoa(*flinkPort)}, options...)...)
	return f
}

// stop kills the cluster, and checks that Weir's processes end with it.
func (f *flinkCluster) stop() {
	f.script("stop")
	for _, c := range f.children("") {
		_ = syscall.Kill(c.pid, syscall.SIGCONT) // A failed test may have left it paused.
	}
	if !eventually(func() bool { return len(f.children("")) == 0 }) {
		f.t.Errorf("processes outlive the cluster: %+v", f.children(""))
	}
	if f.t.Failed() {
		f.t.Logf("the logs of the cluster are in %s", f.dir)
	} else if err := os.RemoveAll(f.dir); err != nil {
		f.t.Error(err)
	}
}

// script runs a command of flink.sh on the cluster.
func (f *flinkCluster) script(command string, args ...string) {
	f.t.Helper()
	if out, err := exec.Command(flinkScript, append([]string{command, f.dir}, args...)...).CombinedOutput(); err != nil {
		f.t.Fatalf("flink.sh %s %v: %v\n%s", command, args, err, out)
	}
}

// pid returns the id of a process of flink.sh, such as jobmanager-1.
func (f *flinkCluster) pid(process string) int {
	f.t.Helper()
	text, err := os.ReadFile(filepath.Join(f.dir, process, "pid"))
	if err != nil {
		f.t.Fatal(err)
	}
	pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil {
		f.t.Fatal(err)
	}
	return pid
}

// flinkChild is a master or worker process.
type flinkChild struct {
	pid  int
	role string
	// parent names the process of flink.sh that has started the child.
	parent string
}

// children returns the processes with a role, or all if role is empty. It recognizes the children of
// this cluster by their private directories, which are inside the cluster's directory.
func (f *flinkCluster) children(role string) (found []flinkChild) {
	files, _ := filepath.Glob("/proc/[0-9]*/cmdline") // The pattern is valid.
	for _, file := range files {
		line, _ := os.ReadFile(file) // The process may have ended.
		_, rest, ok := strings.Cut(string(line), "\x00flink\x00child\x00")
		args := strings.Split(rest, "\x00")
		if !ok || len(args) < 2 || role != "" && args[0] != role {
			continue
		}
		if below, ok := strings.CutPrefix(args[1], f.dir+"/"); ok {
			pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(file)))
			parent, _, _ := strings.Cut(below, "/")
			found = append(found, flinkChild{pid, args[0], parent})
		}
	}
	return found
}

// call sends a request to the first JobManager that answers it. It encodes a request that is not
// nil, and decodes the answer into a response that is not nil.
func (f *flinkCluster) call(method, path string, request, response any) error {
	var errs []error
	for _, url := range f.urls {
		client, err := rest.NewClient(url)
		if err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		err = client.Call(ctx, method, path, request, &response)
		cancel()
		if err == nil {
			return nil
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// awaitTaskManagers waits until both TaskManagers are registered and running.
func (f *flinkCluster) awaitTaskManagers() {
	f.t.Helper()
	var overview struct{ TaskManagers int }
	if !eventually(func() bool {
		return f.call(http.MethodGet, "/overview", nil, &overview) == nil && overview.TaskManagers == 2
	}) {
		f.t.Fatalf("the cluster has %d TaskManagers, want 2", overview.TaskManagers)
	}
}

// eventually polls a condition of another process. It returns false after eventTimeout.
func eventually(condition func() bool) bool {
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for deadline := time.Now().Add(eventTimeout); !condition(); <-tick.C {
		if time.Now().After(deadline) {
			return false
		}
	}
	return true
}
