//go:build long && linux && !race

// Package largestate measures the resident memory of processes whose state exceeds their budget.
package largestate

import (
	"encoding/json"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/stream"
)

const mib = 1 << 20

var (
	stateMiB  = flag.Int64("state", 160, "size of the state in MiB")
	budgetMiB = flag.Int64("budget", 16, "memory of the lsm backend in MiB")
	allShapes = flag.Bool("all", false, "test every shape of state, instead of only the map of one key")
	lifeJSON  = flag.String("life", "", "run one life of a job; the other tests set this flag")
)

// life is one process of a job.
type life struct {
	Shape               string
	Keys, Records, Size int64
	Backend             local.Backend
	Budget              int64
	Parallelism         int
	Dir, Restore        string
	Extended            bool
	// End is "kill" after a checkpoint, "savepoint", or "query".
	End string
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (l life) run(t *testing.T) {
	// Each item of the script stands for several records, so the script is small.
	const together = 16
	gate, sum := jobtest.NewGate(), new(atomic.Int64)
	items := make([]jobtest.Item[int64], 0, l.Records/together+2)
	for n := int64(0); n < l.Records; n += together {
		items = append(items, jobtest.R(n, n/100))
	}
	items = append(items, jobtest.Hold[int64](gate), jobtest.R[int64](-1, l.Records/100))
	o := local.Options{StateBackend: l.Backend, Parallelism: l.Parallelism, RestorePath: l.Restore, Restart: checkpoint.None{},
		Checkpoint: checkpoint.Options{Dir: l.Dir, Interval: 5 * time.Second}, Logger: slog.New(slog.DiscardHandler)}
	if l.Backend == local.LSM {
		o.LSMMemory, o.LSMDir = l.Budget, filepath.Join(l.Dir, "local")
	}
	j := jobtest.Job(t, o, func(j *stream.Job) {
		in := stream.FlatMap(jobtest.Script(j, "in", items...), func(first int64, emit func(record)) {
			for key := int64(0); first < 0 && key < l.Keys; key++ {
				emit(record{Key: key, N: -1})
			}
			for n := first; first >= 0 && n < min(first+together, l.Records); n++ {
				emit(newRecord(n%l.Keys, n, int(l.Size)))
			}
		}, stream.Parallelism(1))
		stream.To(stream.Map(hold(in, l.Shape, l.Extended), sum.Add), "out", connector.Discard[int64]())
	})
	done := make(chan error, 1)
	go func() { done <- j.Run(t.Context()) }()
	select {
	case <-gate.Reached():
	case err := <-done:
		t.Fatal(err)
	}
	switch l.End {
	case "query":
		gate.Open()
		check(t, <-done)
		if want := l.Records*(l.Records-1)/2 + l.Records*l.Size; sum.Load() != want {
			t.Errorf("the sum is %d, want %d", sum.Load(), want)
		}
		return
	case "savepoint":
		path, err := j.Savepoint(t.Context(), filepath.Join(l.Dir, "savepoints"))
		check(t, err)
		check(t, os.Rename(path, filepath.Join(l.Dir, "saved")))
	default:
		_, err := j.Checkpoint(t.Context())
		check(t, err)
	}
	check(t, syscall.Kill(os.Getpid(), syscall.SIGKILL))
}

// within runs the life in a process of its own, whose resident memory must not exceed limit.
func (l life) within(t *testing.T, limit int64) {
	t.Helper()
	text, err := json.Marshal(l)
	check(t, err)
	cmd, began := exec.CommandContext(t.Context(), os.Args[0], "-test.run", "^TestBudgetHolds$", "-life", string(text)), time.Now()
	cmd.Env = append(os.Environ(), "GOGC=", "GOMAXPROCS=2")
	if l.Backend == local.Heap {
		// Without a budget, the test looks only for copies. Garbage would add up to 80 MiB, depending on
		// whether the job runs long enough to get a memory.Ballast.
		cmd.Env = append(cmd.Env, "GOGC=25")
	}
	if out, err := cmd.CombinedOutput(); err != nil && (l.End == "query" || err.Error() != "signal: killed") {
		t.Fatalf("%s: %v\n%s", text, err, out)
	}
	peak := cmd.ProcessState.SysUsage().(*syscall.Rusage).Maxrss << 10
	t.Logf("%s: %d MiB in %.1f s", l.End, peak/mib, time.Since(began).Seconds())
	if peak > limit {
		t.Errorf("the process has taken %d MiB, more than %d MiB: %s", peak/mib, limit/mib, text)
	}
}

// The state is written, checkpointed, killed, restored at another parallelism and saved. Then the savepoint is
// read, and so is the checkpoint by a changed job.
func TestBudgetHolds(t *testing.T) {
	if *lifeJSON != "" {
		var l life
		check(t, json.Unmarshal([]byte(*lifeJSON), &l))
		l.run(t)
		return
	}
	const size = 1000
	records := *stateMiB * mib / size
	for i, l := range []life{
		{Shape: "map", Keys: 1}, {Shape: "map", Keys: 5000}, {Shape: "list", Keys: 5}, {Shape: "value", Keys: records / 4},
		{Shape: "window", Keys: 1}, {Shape: "window-join", Keys: 2}, {Shape: "join", Keys: 1},
	} {
		if i > 0 && !*allShapes {
			break
		}
		t.Run(fmt.Sprint(l.Shape, "-", l.Keys), func(t *testing.T) {
			l.Records, l.Size, l.Backend, l.Budget, l.Dir = records, size, local.LSM, *budgetMiB*mib, t.TempDir()
			limit := 2*l.Budget + 128*mib
			l.Parallelism, l.End = 3, "kill"
			l.within(t, limit)
			l.Parallelism, l.End = 2, "savepoint"
			l.within(t, limit)
			l.Extended, l.End = true, "query"
			l.within(t, limit)
			l.Restore, l.Dir = filepath.Join(l.Dir, "saved"), t.TempDir()
			l.within(t, limit)
		})
	}
}

// Neither a checkpoint nor a restore of the heap backend copies a large key.
func TestLargeKeyInMemoryIsStreamed(t *testing.T) {
	const size = 130 * mib
	for _, shape := range []string{"map", "join"} {
		l := life{Shape: shape, Keys: 1, Records: size / 900, Size: 900, Backend: local.Heap, Parallelism: 1, Dir: t.TempDir()}
		for _, l.End = range []string{"kill", "query"} {
			l.within(t, size*5/4+128*mib)
		}
	}
}

// The subtasks do not all hold the buffers of a savepoint at once.
func TestBudgetHoldsWithManySubtasks(t *testing.T) {
	if !*allShapes {
		t.Skip("this test needs -all")
	}
	l := life{Shape: "list", Keys: 500, Records: 600_000, Size: 1000, Backend: local.LSM, Budget: 256 * mib, Parallelism: 32, Dir: t.TempDir()}
	for _, l.End = range []string{"savepoint", "query"} {
		l.within(t, 2*l.Budget+128*mib)
	}
}
