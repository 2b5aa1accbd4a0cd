//go:build long || killpoints

package killmatrix

import (
	"fmt"
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/host/flink"
)

// submitUnhealthy runs a job of buildUnhealthy at parallelism 2.
func (f *flinkCluster) submitUnhealthy(t *testing.T, problem string) *flinkJob {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	return f.submit(t, self, dir, "-problem", problem, "--installed-binary", self, "-p", "2", "--checkpoint-dir", dir, "--checkpoint-interval", "200ms",
		"-Drestart-strategy.type=fixed-delay", "-Drestart-strategy.fixed-delay.attempts=infinite", "-Drestart-strategy.fixed-delay.delay=1s")
}

// awaitHealth waits until the sentence of weir status matches a pattern.
func (j *flinkJob) awaitHealth(pattern string) {
	j.Helper()
	client, err := flink.NewClient(j.cluster.urls[0], rest.Credentials{})
	if err != nil {
		j.Fatal(err)
	}
	want, rule := regexp.MustCompile(pattern), ""
	j.await(pattern, func() bool {
		s, err := client.Summary(j.Context(), j.id)
		if err != nil {
			j.Fatal(err)
		}
		if h := s.Report.Health; h.Rule != rule {
			j.Log(h.Summary)
			rule = h.Rule
		}
		return want.MatchString(s.Report.Health.Summary)
	})
}

// flinkVertex has the members of a vertex that Flink's autoscaler reads.
type flinkVertex struct {
	ID, Name                    string
	Parallelism, MaxParallelism int
	Metrics                     struct {
		Read float64 `json:"read-records"`
		// Busy is a number or "NaN".
		Busy any `json:"accumulated-busy-time"`
	}
}

func (j *flinkJob) get(path string, response any) {
	j.Helper()
	if err := j.cluster.call(http.MethodGet, "/jobs/"+j.id+path, nil, response); err != nil {
		j.Fatal(err)
	}
}

// vertices returns the master and then the stages.
func (j *flinkJob) vertices() []flinkVertex {
	j.Helper()
	var job struct{ Vertices []flinkVertex }
	j.get("", &job)
	return job.Vertices
}

// metric returns the sum of the metrics whose ids end with suffix, over all subtasks of a vertex.
func (j *flinkJob) metric(v flinkVertex, suffix string) (sum float64) {
	j.Helper()
	path := "/vertices/" + v.ID + "/subtasks/metrics"
	var names []struct{ ID string }
	j.get(path, &names)
	for _, name := range names {
		if strings.HasSuffix(name.ID, suffix) {
			var values []struct{ Sum any }
			j.get(path+"?agg=sum&get="+name.ID, &values)
			for _, value := range values {
				n, _ := value.Sum.(float64) // The sum may be "NaN".
				sum += n
			}
		}
	}
	return sum
}

// wantNoFailedCheckpoints accepts a checkpoint that a later checkpoint has overtaken. Flink counts it as
// failed, and can cause that itself, because it handles acknowledgements on several threads.
func (j *flinkJob) wantNoFailedCheckpoints() {
	j.Helper()
	var doc struct {
		Counts  struct{ Failed int }
		History []struct {
			Failure string `json:"failure_message"`
		}
	}
	j.get("/checkpoints", &doc)
	failures := map[string]int{}
	for _, c := range doc.History {
		if c.Failure != "" {
			failures[c.Failure]++
		}
	}
	// A checkpoint that Flink could not begin is counted, but is not in the history.
	if doc.Counts.Failed > failures["Checkpoint has been subsumed."] {
		j.Errorf("Flink counts %d failed checkpoints; its history has these failures: %v", doc.Counts.Failed, failures)
	}
}

func TestFlinkHealth(t *testing.T) {
	f := startFlink(t)
	t.Run("healthy", func(t *testing.T) {
		c := newFlinkCampaign(t, 60)
		c.interval = 10 * time.Millisecond // The first checkpoint is due while Flink starts the tasks.
		j := c.submit(f, 3)
		j.awaitHealth("^Healthy: .* last checkpoint")
		j.wantNoFailedCheckpoints()
	})
	t.Run("unreachable database", func(t *testing.T) {
		// Without high availability, nothing listens on the second port of the cluster.
		j := f.submitUnhealthy(t, fmt.Sprintf("postgres://weir@127.0.0.1:%d/weir", *flinkPort+1))
		j.awaitHealth("^Blocked: .* in `out` has been failing for")
	})
	t.Run("restart loop", func(t *testing.T) {
		j := f.submitUnhealthy(t, "failing")
		j.awaitHealth("^Restarting after a failure: .*no price")
		j.awaitHealth(`^Unstable: \d+ failures in the last 5 minutes`)
	})
	t.Run("commit lag", func(t *testing.T) {
		j := f.submitUnhealthy(t, "slow-commits")
		j.awaitChildren(masterRole)
		master := j.vertices()[0]
		j.await("a commit lag of 3 s", func() bool { return j.metric(master, ".weir.out.commit_lag_ms") >= 3000 })
	})
}

// The autoscaler takes the job's input and backlog from the vertex without inputs, and passes that rate on
// in the ratios of the records that the vertices read. It resizes each vertex towards 70 % of busy time.
func TestFlinkAutoscaling(t *testing.T) {
	f := startFlink(t)
	t.Run("metrics", func(t *testing.T) {
		j := f.submitUnhealthy(t, "saturated")
		j.awaitHealth("^Falling behind: `slow` is busy")
		v := j.vertices()
		master, source, slow := v[0], v[1], v[2]
		share := func(v flinkVertex, name string) float64 { return j.metric(v, name) / 1000 / float64(v.Parallelism) }
		j.await("the backlog", func() bool { return j.metric(master, ".pendingRecords") == 2*readerBacklog })
		j.await("the shares of time", func() bool {
			return share(slow, "busyTimeMsPerSecond") > 0.9 && share(source, "busyTimeMsPerSecond") < 0.2 && share(source, "backPressuredTimeMsPerSecond") > 0.7
		})
		near := func(a, b float64) bool { return a > 0.7*b && b > 0.7*a }
		j.await("the records and the busy time of the vertices", func() bool {
			v = j.vertices()
			read := v[2].Metrics.Read
			busy, _ := v[2].Metrics.Busy.(float64)
			return near(v[0].Metrics.Read, read) && near(v[1].Metrics.Read, read) && busy > 0.7*read*float64(recordTime.Milliseconds())
		})
		t.Logf("%+v", v)
		if master.MaxParallelism != 1 || slow.MaxParallelism != 128 {
			t.Errorf("the limits are %d for the master and %d for a stage, want 1 and 128", master.MaxParallelism, slow.MaxParallelism)
		}
	})
	// The Kubernetes operator applies a decision by a redeployment with this option.
	t.Run("overrides", func(t *testing.T) {
		c := newFlinkCampaign(t, 40)
		c.flags = []string{"-all-state"}
		j := c.submit(f, 2)
		j.awaitCheckpoints(3)
		var overrides []string
		want := map[string]int{}
		for i, v := range j.vertices() {
			want[v.ID] = min([]int{4, 1, 3}[i%3], v.MaxParallelism)
			overrides = append(overrides, fmt.Sprintf("%s:%d", v.ID, want[v.ID]))
		}
		f.jobSettings = map[string]string{"pipeline.jobvertex-parallelism-overrides": strings.Join(overrides, ",")}
		j = c.runJar(f, c.jar(2), j.stop(false))
		j.awaitCheckpoints(3)
		for _, v := range j.vertices() {
			if v.Parallelism != want[v.ID] {
				t.Errorf("vertex %q has the parallelism %d, want %d", v.Name, v.Parallelism, want[v.ID])
			}
		}
		j.wantNoFailures()
		c.concludeOn(j)
	})
}
