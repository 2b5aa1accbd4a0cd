// Command quickstart demonstrates exactly-once processing. A job reads clicks from Kafka, drops
// duplicate requests, computes latency percentiles per page over sliding event-time windows, and
// writes the results to Kafka. During the run an operator fails and the job's process is killed.
//
//	go run ./examples/quickstart
//
// The command contains two programs. By default it runs the driver, which starts an in-process
// Kafka broker, produces the clicks, runs the job as a child process, injects the failures, and
// compares the output with an independent computation. With the first argument "job" it runs the
// job, an ordinary runner.Main program: see job.go, and try "quickstart job help run".
//
// With --flink URL, the driver submits the same job to an Apache Flink cluster on this machine, and
// kills one of the job's worker processes.
//
// With --watch, the command injects no failures. It runs the job on live input until Ctrl-C, and
// prints the address of the job's dashboard.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"syscall"
	"time"
)

// options holds the driver's flags.
type options struct {
	records     int
	seed        uint64
	servers     string
	flink       string
	parallelism int
	json        bool
	keep        bool
	timeout     time.Duration
	watch       bool
	port        int
}

func (o *options) define(f *flag.FlagSet) {
	f.IntVar(&o.records, "records", 1_000_000, "number of clicks to produce, at least 1000")
	f.Uint64Var(&o.seed, "seed", 1, "random seed for the clicks and for the time of the kill")
	f.StringVar(&o.servers, "bootstrap-servers", "", "use the Kafka cluster at HOST:PORT instead of an in-process broker")
	f.StringVar(&o.flink, "flink", "", "run the job on the Flink cluster with the REST API at this `URL`; the cluster must run on this machine")
	f.IntVar(&o.parallelism, "parallelism", 2, "number of subtasks per operator")
	f.BoolVar(&o.json, "json", false, "print the verdict as a JSON object on the last line of standard output")
	f.BoolVar(&o.keep, "keep", false, "keep the checkpoints, the job's log and, with --bootstrap-servers, the topics")
	f.DurationVar(&o.timeout, "timeout", 5*time.Minute, "abort the run after this time")
	f.BoolVar(&o.watch, "watch", false, "run the job on live input until Ctrl-C, and print the address of its dashboard")
	f.IntVar(&o.port, "port", 8081, "with --watch: serve the dashboard at this port of 127.0.0.1, or at a free port if it is taken")
}

// check validates the options, which f has parsed.
func (o *options) check(f *flag.FlagSet) (err error) {
	f.Visit(func(given *flag.Flag) {
		switch name := given.Name; {
		case o.watch && slices.Contains([]string{"records", "flink", "json", "timeout"}, name):
			err = fmt.Errorf("--%s does not apply to --watch: omit one of them", name)
		case !o.watch && name == "port":
			err = errors.New("--port needs --watch")
		}
	})
	if err != nil {
		return err
	}
	if o.port < 0 || o.port > math.MaxUint16 {
		return fmt.Errorf("--port is %d: it must be from 0 to %d", o.port, math.MaxUint16)
	}
	if o.records < 1000 {
		return fmt.Errorf("--records is %d: it must be at least 1000", o.records)
	}
	if o.parallelism < 1 {
		return fmt.Errorf("--parallelism is %d: it must be at least 1", o.parallelism)
	}
	return nil
}

func main() {
	if len(os.Args) > 1 && os.Args[1] == "job" {
		os.Args = append(os.Args[:1], os.Args[2:]...)
		if isFlinkWorker(os.Args[1:]) {
			new(job).workerMain()
		} else {
			new(job).main()
		}
		return
	}
	var o options
	o.define(flag.CommandLine)
	flag.Parse()
	if err := o.check(flag.CommandLine); err != nil {
		fmt.Fprintln(os.Stderr, "quickstart:", err)
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if o.watch {
		context.AfterFunc(ctx, stop) // A second Ctrl-C ends the process at once.
		if err := watch(ctx, &o, os.Stdout); err != nil {
			fmt.Fprintln(os.Stderr, "quickstart:", err)
			os.Exit(1)
		}
		return
	}
	r, err := drive(ctx, &o, os.Stdout)
	if err != nil {
		fmt.Fprintln(os.Stderr, "quickstart:", err)
		os.Exit(1)
	}
	if !r.exact() {
		os.Exit(1)
	}
}

// drive runs the scenario once, writes the report to out and returns the report.
func drive(ctx context.Context, o *options, out io.Writer) (*report, error) {
	began := time.Now()
	ctx, cancel := context.WithTimeoutCause(ctx, o.timeout, fmt.Errorf("timed out after %v (see --timeout)", o.timeout))
	defer cancel()
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)

	temporary, err := filepath.Abs(os.TempDir()) // The job ignores a runtime directory with a relative path.
	if err != nil {
		return nil, err
	}
	work, err := os.MkdirTemp(temporary, "weir-quickstart-")
	if err != nil {
		return nil, err
	}
	s := &scenario{options: o, logf: newLogf(out, began)}
	if s.broker, err = openBroker(ctx, o.servers, keepForever); err != nil {
		return nil, errors.Join(err, os.RemoveAll(work))
	}
	defer s.broker.close()
	s.logf("broker     %s", s.broker.describe())

	s.child = newChild(s.broker, o, work, fail, s.logf)
	got, err := s.prepareAndRun(ctx)
	err = errors.Join(err, s.child.stop())
	if err != nil {
		return nil, fmt.Errorf("%w\n(the checkpoints and the job's log are in %s)", err, work)
	}
	r := newReport(newVerdict(s.want, got.results, got.late), s.child.currentHistory(), o.flink != "", len(s.traffic.clicks)+len(s.traffic.closing)+len(s.traffic.late), time.Since(began))
	err = s.cleanUp(work, r.exact()) // It can print a line, and the JSON must be the last one.
	return r, errors.Join(r.write(out, o.json), err)
}

func (s *scenario) prepareAndRun(ctx context.Context) (_ *output, err error) {
	s.traffic = newTraffic(s.options.records, s.options.seed)
	s.want = newReference(s.traffic)
	s.logf("input      %s clicks from seed %d; expecting %s output records", thousands(len(s.traffic.clicks)), s.options.seed, thousands(s.want.size()))
	if s.producer, err = s.broker.producer(); err != nil {
		return nil, err
	}
	defer s.producer.close()
	return s.run(ctx)
}

// cleanUp deletes the work directory and the topics, unless --keep is set or the output was not
// exact.
func (s *scenario) cleanUp(work string, exact bool) error {
	if s.options.keep || !exact {
		s.logf("cleanup    kept the checkpoints and the job's log in %s", filepath.Clean(work))
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	return errors.Join(s.broker.deleteTopics(ctx), os.RemoveAll(work))
}
