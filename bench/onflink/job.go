package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"time"

	"github.com/weirstream/weir/bench/internal/dist"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

const (
	parallelism = 2
	keys        = 1_000_000
	// marksPerJob is the number of progress lines that the subtasks of a job write together.
	marksPerJob = 400
)

// Event is a record of the workload.
type Event struct{ Key, TS, Val int64 }

func keyOf(i int64) int64 { return int64(dist.Mix64(uint64(i)) % keys) }

// runJob runs the keyed count as a Weir program. Count.java and count.py define the same job.
func runJob() {
	var (
		records    int64
		stringKeys bool
		dir, shape string
		delay      time.Duration
	)
	runner.Main("count", func(j *stream.Job) {
		s := stream.From(j, "source", datagen.Source(records, func(i int64) Event {
			return Event{Key: keyOf(i), TS: i / 1000, Val: i & 1023}
		}))
		if shape != "" {
			buildSlowJob(s, shape, delay, dir)
		} else if stringKeys {
			ids := dist.NewIDs()
			count(stream.KeyBy(s, func(e Event) string { return ids.Of(e.Key) }), dir, records/marksPerJob)
		} else {
			count(stream.KeyBy(s, func(e Event) int64 { return e.Key }), dir, records/marksPerJob)
		}
	}, runner.Flags(func(f *flag.FlagSet) {
		f.Int64Var(&records, "records", 0, "Number of records.")
		f.BoolVar(&stringKeys, "string-keys", false, "Key by a 36-character id.")
		f.StringVar(&shape, "shape", "", "Run a slow function instead of the count: direct, middle, skewed, deep or call.")
		f.DurationVar(&delay, "delay", 0, "Time that the slow function takes per record.")
		f.StringVar(&dir, "progress-dir", "", "Directory in which each subtask creates its progress file.")
	}))
}

func count[K comparable](s stream.Keyed[K, Event], dir string, step int64) {
	counts := stream.Process(s, "count", func(r *state.Registry) *counter[K] {
		return &counter[K]{n: state.ValueIn[int64](r, "count"), progress: progressFile{dir: dir, step: step}}
	})
	stream.To(counts, "discard", connector.Discard[int64]())
}

// counter emits every 1,024th count of a key.
type counter[K comparable] struct {
	n        state.Value[int64]
	progress progressFile
}

func (c *counter[K]) Process(ctx *stream.Ctx[K, int64], _ Event) error {
	n, err := c.n.Get()
	if err != nil {
		return err
	}
	n++
	if n&1023 == 0 {
		ctx.Emit(n)
	}
	p := &c.progress
	p.sum += n
	p.records++
	if p.records >= p.next {
		if err := p.mark(); err != nil {
			return err
		}
	}
	return c.n.Set(n)
}

func (c *counter[K]) Close() error { return c.progress.close() }

// progressFile writes the marks of one subtask: every step records, and when the subtask closes.
type progressFile struct {
	dir                      string
	step, next, records, sum int64
	file                     *os.File
}

func (p *progressFile) mark() (err error) {
	if p.file == nil {
		if p.file, err = os.CreateTemp(p.dir, "subtask"); err != nil {
			return err
		}
	}
	p.next += p.step
	_, err = fmt.Fprintln(p.file, time.Now().UnixMicro(), p.records, p.sum)
	return err
}

func (p *progressFile) close() error {
	if p.file == nil {
		return nil
	}
	return errors.Join(p.mark(), p.file.Close())
}
