// Command sinks compares the exactly-once sinks with their baselines, and measures their memory.
// Each sink alternates three times with its baseline. A job takes a checkpoint every second, and is timed
// from its start to its last commit. A write-ahead sink publishes nothing during the first interval, so
// shorter runs have lower ratios.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/weirstream/weir/bench/internal/process"
)

// settings are the flags, and the size of the current run.
type settings struct {
	postgres, servers string
	records           int64
	// noteBytes is the length of each record's note.
	noteBytes   int
	parallelism int
	interval    time.Duration
}

// run writes all records to a new destination, checks their number, and returns the time that
// writing took. It may use the empty directory dir.
type run func(ctx context.Context, s settings, dir string) (time.Duration, error)

// comparison is a sink with its baseline.
type comparison struct {
	baseline, sink run
	// records and parallelism are the defaults.
	records     int64
	parallelism int
}

func comparisons() map[string]comparison {
	return map[string]comparison{
		"postgres": {bareCopy, postgresSink, 10_000_000, 1},
		"files":    {bufferedFile, fileSink, 10_000_000, 1},
		"kafka":    {twoPhaseKafka, writeAheadKafka, 20_000_000, 2},
	}
}

func main() {
	if err := benchmark(context.Background()); err != nil {
		fmt.Fprintln(os.Stderr, "sinks:", err)
		os.Exit(1)
	}
}

func benchmark(ctx context.Context) error {
	s := settings{noteBytes: 24, interval: time.Second}
	flag.StringVar(&s.postgres, "postgres", "", "URL of a PostgreSQL database")
	flag.StringVar(&s.servers, "bootstrap-servers", "localhost:9092", "Kafka's HOST:PORT")
	flag.Int64Var(&s.records, "records", 0, "records per run (default: depends on the sink)")
	flag.IntVar(&s.parallelism, "parallelism", 0, "parallelism of the jobs (default: depends on the sink)")
	names := flag.String("sinks", "postgres,files,kafka", "the sinks to measure")
	pairs := flag.Int("pairs", 3, "how often each sink and its baseline run")
	memory := flag.Bool("memory", false, "measure the resident memory with 0.2 and 2 GB of output in one checkpoint interval")
	burst := flag.Int64("burst", 0, "only write this many bytes in one checkpoint interval; -memory runs this")
	profile := flag.String("cpuprofile", "", "file for a CPU profile")
	flag.Parse()
	if *pairs < 1 || s.records < 0 || s.parallelism < 0 {
		return errors.New("-pairs, -records and -parallelism must be positive")
	}
	stopProfile, err := process.Profile(*profile)
	if err != nil {
		return err
	}
	defer stopProfile()
	for name := range strings.SplitSeq(*names, ",") {
		c, ok := comparisons()[name]
		if !ok {
			return fmt.Errorf("unknown sink %q: choose postgres, files or kafka", name)
		}
		var err error
		switch s := c.complete(s); {
		case *burst > 0:
			s.noteBytes = 1000
			s.records = *burst / 1000
			s.interval = time.Hour
			_, err = inTempDir(ctx, c.sink, s)
		case *memory:
			err = measureMemory(ctx, name, s)
		default:
			err = c.compare(ctx, name, s, *pairs)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

func (c comparison) complete(s settings) settings {
	if s.records == 0 {
		s.records = c.records
	}
	if s.parallelism == 0 {
		s.parallelism = c.parallelism
	}
	return s
}

// compare alternates between the baseline and the sink, and prints the ratios of their rates.
func (c comparison) compare(ctx context.Context, name string, s settings, pairs int) error {
	var ratios []float64
	for range pairs {
		var rates [2]float64
		for i, r := range []run{c.baseline, c.sink} {
			took, err := inTempDir(ctx, r, s)
			if err != nil {
				return err
			}
			rates[i] = float64(s.records) / took.Seconds() / 1e6
		}
		ratios = append(ratios, rates[1]/rates[0])
		fmt.Printf("%-8s  baseline %.2f M/s  sink %.2f M/s  ratio %.2f\n", name, rates[0], rates[1], rates[1]/rates[0])
	}
	slices.Sort(ratios)
	fmt.Printf("%-8s  median ratio %.2f\n", name, ratios[len(ratios)/2])
	return nil
}

func inTempDir(ctx context.Context, r run, s settings) (time.Duration, error) {
	dir, err := os.MkdirTemp("", "weir-sinks")
	if err != nil {
		return 0, err
	}
	took, err := r(ctx, s, dir)
	return took, errors.Join(err, os.RemoveAll(dir))
}

// measureMemory runs each size in its own process, because the peak of a process never falls.
func measureMemory(ctx context.Context, name string, s settings) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	for _, bytes := range []int64{200e6, 2000e6} {
		cmd := exec.CommandContext(ctx, self, "-sinks", name, "-burst", fmt.Sprint(bytes), "-parallelism", fmt.Sprint(s.parallelism),
			"-postgres", s.postgres, "-bootstrap-servers", s.servers)
		cmd.Stderr = os.Stderr
		if err := cmd.Run(); err != nil {
			return err
		}
		kibibytes := cmd.ProcessState.SysUsage().(*syscall.Rusage).Maxrss // The unit is that of Linux.
		fmt.Printf("%-8s  %.1f GB in one interval: at most %d MB resident\n", name, float64(bytes)/1e9, kibibytes*1024/1e6)
	}
	return nil
}
