// Command onflink measures the keyed count side by side: as a Weir job on a Flink cluster, as a Java
// and as a PyFlink job on the same cluster, and on Weir's embedded runner. It also measures bench/shop and
// bench/events on that cluster. Start it with run.sh.
//
// The count takes a checkpoint every 5 s, and the two subtasks of each vertex run in different TaskManagers. The JVMs
// use the parallel collector, and first run one Java job and one Weir job that are not counted. The Java job has the
// hashmap backend, object reuse, a handwritten serializer and a mutable counter.
//
// Each counting subtask records its own progress. The figures cover the last two thirds of the records, so they exclude
// the start and the end of the job. CPU time is that of the JobManager, the TaskManagers and all their child processes.
// A run fails unless its number of records and the sum of all counts that it stored are correct.
//
// The shop has a file sink for each report and a checkpoint every 10 s. Its load lasts from the submit until the
// reports are committed and equal those of the embedded job. After another 10 s, the command measures 30 s without
// input. The first round runs on a new cluster, whose JVMs still compile Flink's code.
//
// The pipeline of bench/events reads 2 million events, in Weir and in Java. It is timed from the submit to the last
// commit, after one round that is not counted.
//
// With the first argument "job" it is the Weir job itself.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"
)

// The engines and the types of keys.
const (
	java     = "java"
	onFlink  = "weir"
	embedded = "embedded"
	pyFlink  = "pyflink"

	integerKeys = "integer"
	stringKeys  = "string"
)

type job struct {
	engine, keyType string
	records         int64
}

func (j job) name() string { return j.engine + "-" + j.keyType }

// allJobs returns the jobs in the order of a round. Their sizes give runs of similar length.
func allJobs() []job {
	return []job{
		{java, integerKeys, 20e6}, {onFlink, integerKeys, 80e6}, {embedded, integerKeys, 120e6},
		{java, stringKeys, 12e6}, {onFlink, stringKeys, 36e6}, {embedded, stringKeys, 48e6},
		{pyFlink, integerKeys, 300e3},
	}
}

type bench struct {
	cluster cluster
	// dir holds the cluster and the files of the runs.
	dir string
	// program, flink, python and script are the paths of the Weir job, Flink's client, PyFlink's
	// interpreter and count.py.
	program, flink, python, script string
	pythonMode, brokers            string
	interval, limit, idle          time.Duration
}

func main() {
	if len(os.Args) > 1 && os.Args[1] == "job" {
		os.Args = slices.Delete(os.Args, 1, 2)
		runJob()
		return
	}
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "onflink:", err)
		os.Exit(1)
	}
}

func run() (err error) {
	var b bench
	rounds := flag.Int("rounds", 3, "number of runs of each job, except for PyFlink, which runs once")
	scale := flag.Float64("scale", 1, "factor for the numbers of records")
	only := flag.String("jobs", "", "comma-separated jobs, such as weir-integer,java-string (default all)")
	flag.DurationVar(&b.interval, "checkpoint-interval", 5*time.Second, "checkpoint interval of the keyed count")
	flag.StringVar(&b.pythonMode, "python-mode", "thread", "PyFlink's execution mode: thread or process")
	backPressure := flag.Bool("back-pressure", false, "measure the checkpoints of Weir on Flink behind slow functions instead")
	shapes := flag.String("shapes", "direct,middle,skewed,deep,call", "comma-separated jobs of -back-pressure")
	flag.DurationVar(&b.limit, "limit", 10*time.Minute, "longest time for one run of a job")
	flag.DurationVar(&b.idle, "idle", 3*shopInterval, "time for which the idle shop is measured, or 0")
	workload := flag.String("workload", "count", "count, shop or events; set by run.sh")
	flag.StringVar(&b.program, "program", "", "path of the Weir job; set by run.sh")
	flag.StringVar(&b.brokers, "brokers", "", "address of the Kafka broker; set by run.sh")
	url := flag.String("url", "", "address of the cluster; set by run.sh")
	flag.StringVar(&b.dir, "dir", "", "directory of the cluster; set by run.sh")
	flag.StringVar(&b.flink, "flink", "", "path of Flink's client; set by run.sh")
	flag.StringVar(&b.python, "python", "", "path of the Python interpreter; set by run.sh")
	flag.StringVar(&b.script, "script", "", "path of count.py; set by run.sh")
	flag.Parse()
	if *url == "" {
		return errors.New("there is no cluster: start the benchmark with bench/onflink/run.sh")
	}
	if *rounds < 0 || *rounds == 0 && *workload != "shop" || !(*scale >= 0.001) || b.interval < time.Millisecond {
		return errors.New("-rounds must be at least 1 (0 for the shop), -scale at least 0.001 and -checkpoint-interval at least 1ms")
	}
	jobs, err := selectJobs(*only, *scale)
	if err != nil {
		return err
	}
	if b.cluster, err = openCluster(*url, b.dir); err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	switch {
	case *workload == "shop":
		return b.reportShop(ctx, *rounds, flag.Args())
	case *workload == "events":
		return b.reportEvents(ctx, int(*scale*2e6), *rounds)
	case *backPressure:
		return b.reportBackPressure(ctx, strings.Split(*shapes, ","))
	}
	runs := map[string][]figures{}
	for _, s := range schedule(jobs, *rounds) {
		limited, cancel := context.WithTimeout(ctx, b.limit)
		f, err := b.measure(limited, s.job)
		cancel()
		if err != nil {
			return fmt.Errorf("%s: %w", s.name(), err)
		}
		note := " (warm-up)"
		if !s.warmUp {
			runs[s.name()], note = append(runs[s.name()], f), ""
		}
		fmt.Fprintf(os.Stderr, "%-16s %7.3f M/s, %6.3f µs of CPU per record (JVMs %.3f), over %.1f s, other load %.2f cores%s\n",
			s.name(), f.Rate/1e6, f.CPU, f.JVM, f.Seconds, f.OtherCores, note)
	}
	return report(os.Stdout, jobs, runs)
}

func selectJobs(names string, scale float64) ([]job, error) {
	jobs := allJobs()
	for i := range jobs {
		jobs[i].records = int64(float64(jobs[i].records) * scale)
	}
	if names == "" {
		return jobs, nil
	}
	var selected []job
	for name := range strings.SplitSeq(names, ",") {
		i := slices.IndexFunc(jobs, func(j job) bool { return j.name() == name })
		if i < 0 {
			return nil, fmt.Errorf("there is no job %q: use java, weir or embedded followed by -integer or -string, or pyflink-integer", name)
		}
		selected = append(selected, jobs[i])
	}
	return selected, nil
}

type step struct {
	job
	warmUp bool
}

// schedule begins with a run of each engine that uses the JVMs, so that they compile its code. PyFlink
// runs last and once: its rate does not depend on the JVMs' compilers, but it would affect them.
func schedule(jobs []job, rounds int) []step {
	var warmUp, round, last []step
	for _, j := range jobs {
		if j.engine == pyFlink {
			last = append(last, step{job: j})
			continue
		}
		round = append(round, step{job: j})
		if j.engine != embedded && !slices.ContainsFunc(warmUp, func(s step) bool { return s.engine == j.engine }) {
			warmUp = append(warmUp, step{j, true})
		}
	}
	return slices.Concat(warmUp, slices.Repeat(round, rounds), last)
}
