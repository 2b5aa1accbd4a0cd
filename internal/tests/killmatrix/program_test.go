//go:build unix && (long || killpoints)

package killmatrix

import (
	"encoding/binary"
	"flag"
	"math/rand/v2"
	"os"
	"os/signal"
	"path/filepath"
	"slices"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/internal/base/killpoint"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/storage/s3"
	"github.com/weirstream/weir/stream"
)

// killPointsVariable names the directory in which a test leaves a kill point for the next master or
// worker process, in a file named after the role.
const killPointsVariable = "KILLMATRIX_POINTS"

// program is the job as a runner.Main program, which can be submitted to Flink.
type program struct {
	job
	// bulk, if not 0, selects a job that stores this many keys and then updates only a few of them.
	bulk int64
	// filled is the file that the bulk job creates when it has stored all keys.
	filled string
	// badRate, if not 0, selects a job with bad records that reads this many records per second.
	badRate float64
	// problem, if not empty, selects a job of buildUnhealthy.
	problem string
	// counted, if not empty, selects a job of buildCounted, which writes to the file tally.
	counted, tally string
	// tables, if not empty, selects the job with tables, which reads the files in this directory.
	tables string
	// windows, if not empty, selects the job of buildWindows, which uses this directory.
	windows string
	// broadcast, if not 0, selects a job with a broadcast table of this many rows.
	broadcast int64
}

// main does not return.
func (p *program) main() {
	if i := slices.Index(os.Args, "child"); i > 0 && i+1 < len(os.Args) {
		takeKillPoint(os.Args[i+1])
	}
	failures := make(chan os.Signal, 1)
	signal.Notify(failures, failSignal)
	go func() {
		for range failures {
			p.fail.Store(true)
		}
	}()
	runner.Main("killmatrix", p.build, runner.Flags(p.define), runner.WithStorage(s3.Storage()))
}

// takeKillPoint arms the kill point that a test has left for a role. Only one process gets it.
func takeKillPoint(role string) {
	dir := os.Getenv(killPointsVariable)
	if dir == "" {
		return
	}
	file := filepath.Join(dir, role)
	if point, err := os.ReadFile(file); err == nil && os.Remove(file) == nil {
		_ = os.Setenv(killpoint.Variable, string(point))
	}
}

func (p *program) define(f *flag.FlagSet) {
	p.job.define(f)
	f.Float64Var(&p.badRate, "bad-rate", 0, "run a job with bad records at this rate instead")
	f.StringVar(&p.counted, "counted", "", "run this job of buildCounted instead")
	f.StringVar(&p.tally, "tally", "", "file that gets one byte for each record of that job")
	f.StringVar(&p.problem, "problem", "", "run a job with this problem instead")
	f.StringVar(&p.tables, "tables", "", "run a job with tables on this directory instead")
	f.StringVar(&p.windows, "windows", "", "run a job with the options of windows on this directory instead")
	f.Int64Var(&p.broadcast, "broadcast", 0, "run a job with a broadcast table of this many rows instead")
	f.Int64Var(&p.bulk, "bulk", 0, "run a job that stores this many keys instead")
	f.StringVar(&p.filled, "filled", "", "file to create when all keys are stored")
}

// The bulk job stores bulkValue bytes for each key, and keeps updating hotKeys keys.
const (
	bulkValue = 1 << 10
	hotKeys   = 100
)

func (p *program) build(s *stream.Job) {
	if p.counted != "" {
		buildCounted(s, p.counted, p.tally)
		return
	}
	if p.problem != "" {
		buildUnhealthy(s, p.problem)
		return
	}
	if p.tables != "" {
		buildTables(s, p.tables)
		return
	}
	if p.windows != "" {
		buildWindows(s, p.windows)
		return
	}
	if p.broadcast != 0 {
		buildBroadcast(s, p.broadcast)
		return
	}
	if p.badRate != 0 {
		p.buildWithBadRecords(s)
		return
	}
	if p.bulk == 0 {
		p.job.build(s)
		return
	}
	// With one subtask, the last key is read last.
	single := []stream.Option{stream.Parallelism(1)}
	cold := stream.FromWith(s, "cold", datagen.Source(p.bulk, func(i int64) int64 { return i }), single)
	hot := stream.FromWith(s, "hot", datagen.Source(-1, func(i int64) int64 { return i % hotKeys }, datagen.Rate(20*hotKeys)), single)
	byKey := stream.KeyBy(stream.Union(cold, hot), func(key int64) int64 { return key })
	stored := stream.Process(byKey, "store", func(r *state.Registry) *bulkStore {
		return &bulkStore{p, state.ValueIn[[]byte](r, "value")}
	})
	stream.To(stored, "out", connector.Discard[int64]())
}

// bulkStore stores an incompressible value for each key.
type bulkStore struct {
	program *program
	value   state.Value[[]byte]
}

func (b *bulkStore) Process(_ *stream.Ctx[int64, int64], key int64) error {
	value := make([]byte, 0, bulkValue)
	for len(value) < bulkValue {
		value = binary.LittleEndian.AppendUint64(value, rand.Uint64())
	}
	if key == b.program.bulk-1 {
		if err := os.WriteFile(b.program.filled, nil, 0o644); err != nil {
			return err
		}
	}
	return b.value.Set(value)
}
