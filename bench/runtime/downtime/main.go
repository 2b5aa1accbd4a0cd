// Command downtime measures how long the output of a job with much state pauses after an error, a crash or a
// deployment.
//
// The program fills the state of a job in a child process, slows its input to 2,000 records per second, and then
// causes the -events one after the other. Checkpoints are incremental, and go to an imitation of an object storage.
// It prints one line for each event:
//
//	first     from the event until the new attempt has produced a result
//	commit    until such a result is committed; this includes one checkpoint interval
//	read      bytes that the new attempt has read from the storage by then, in that many requests
//	written   bytes that it has written by then
//	cpu       its CPU time by then
//	rss       the peak resident memory of its process, which for "error" includes the earlier attempts
//
// The line "steady" has the bytes that are written for each checkpoint while nothing happens, and the peak memory
// of the running job. The storage and all imitated machines share one disk, which is synced before each event.
//
// "bench/compare.sh downtime" alternates the program with the same job on Flink, which has RocksDB and local recovery.
package main

import (
	"bufio"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"time"
)

var (
	shape    = flag.String("shape", "values", "values, timers, many (40 operators), dedupe, window or join")
	keys     = flag.Int64("keys", 4e6, "keys; each has about 250 bytes, or 30 in dedupe")
	backend  = flag.String("backend", "lsm", "heap or lsm")
	memory   = flag.String("memory", "256mb", "memory of the lsm backend")
	subtasks = flag.Int("p", 2, "parallelism")
	interval = flag.Duration("interval", 2*time.Second, "checkpoint interval")
	events   = flag.String("events", "error,kill,move,deploy,failover,rescale,edit,savepoint",
		"see the function cause")
	delay     = flag.Duration("delay", 30*time.Millisecond, "time for each request to the storage")
	bandwidth = flag.Float64("bandwidth", 200, "MB/s of the storage in each direction; one request gets two fifths")
	settle    = flag.Duration("settle", 8*time.Second, "time between events, and for a standby to get ready")
	localCopy = flag.Bool("local-copy", false, "keep a local copy on each machine, and wait until a standby is warm")
	options   = flag.String("options", "",
		"further options, as key=value,key=value; MACHINE stands for the local directory")

	root    = flag.String("child", "", "internal: the directory of the run")
	machine = flag.Int("machine", 0, "internal: selects the local directory")
	edited  = flag.Int("edited", 0, "internal: the function declares that many more states")
	standby = flag.Bool("standby", false, "internal")
)

// figures is what a child reports every 20 ms. An attempt is named by the time of its start, in milliseconds.
type figures struct{ live, working, committed, commits, read, requests, written, cpu, rss, warm int64 }

type child struct {
	*exec.Cmd
	mu    sync.Mutex
	now   figures
	ended chan struct{}
}

func start(dir string) *child {
	args := append(os.Args[1:len(os.Args):len(os.Args)], "-child", dir, fmt.Sprint("-p=", *subtasks),
		fmt.Sprint("-machine=", *machine), fmt.Sprint("-edited=", *edited), fmt.Sprint("-standby=", *standby))
	c := &child{Cmd: exec.Command(os.Args[0], args...), ended: make(chan struct{})}
	c.Stderr = os.Stderr
	out, err := c.StdoutPipe()
	must(err)
	must(c.Start())
	go func() {
		for lines := bufio.NewScanner(out); lines.Scan(); {
			c.mu.Lock()
			f := &c.now
			_, _ = fmt.Sscan(lines.Text(), &f.live, &f.working, &f.committed, &f.commits,
				&f.read, &f.requests, &f.written, &f.cpu, &f.rss, &f.warm)
			c.mu.Unlock()
		}
		_ = c.Wait()
		close(c.ended)
	}()
	return c
}

func (c *child) figures() figures {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.now
}

func (c *child) await(done func(figures) bool) figures {
	for !done(c.figures()) {
		select {
		case <-c.ended:
			panic("the job has ended")
		case <-time.After(10 * time.Millisecond):
		}
	}
	return c.figures()
}

func (c *child) end(signal syscall.Signal) {
	must(c.Process.Signal(signal))
	<-c.ended
}

// rest waits for -settle, and until the disk is idle. The storage and all imitated machines share one disk, so an event
// would otherwise wait for the gigabytes that the others have written.
func rest() {
	settled := time.After(*settle)
	syscall.Sync()
	<-settled
}

// cause returns the process that continues the job, its figures before the event, and the time of the event.
func cause(event string, old *child, dir string) (*child, figures, time.Time) {
	signal := syscall.SIGTERM
	if event == "kill" || event == "failover" {
		signal = syscall.SIGKILL
	}
	*standby = event == "deploy" || event == "failover"
	switch event {
	case "error": // A function fails once, and the job restarts within its process.
		must(old.Process.Signal(syscall.SIGUSR1))
		return old, old.figures(), time.Now()
	case "deploy", "failover": // The leader is stopped or killed, and a standby on another machine takes over.
		*machine++
		next := start(dir)
		next.await(func(f figures) bool { return f.warm > 0 || !*localCopy })
		rest()
		before, at := next.figures(), time.Now()
		old.end(signal)
		return next, before, at
	case "kill": // The process is killed, and is started again on the same machine.
	case "move": // It is stopped, and is started on a new machine.
		*machine++
	case "rescale": // It is stopped, and is started on a new machine with one more subtask.
		*machine++
		*subtasks++
	case "edit": // It is stopped, and is started on a new machine with one more state.
		*machine++
		*edited++
	case "savepoint": // It is stopped with a savepoint, and resumes from that.
		signal = syscall.SIGUSR2
	default:
		panic("unknown event " + event)
	}
	at := time.Now()
	old.end(signal)
	return start(dir), figures{}, at
}

func main() {
	flag.Parse()
	if *root != "" {
		runJob()
		return
	}
	dir, err := os.MkdirTemp("", "downtime")
	must(err)
	defer os.RemoveAll(dir)
	name := fmt.Sprintf("%s %s keys=%d", *shape, *backend, *keys)
	job := start(dir)
	filled := job.await(func(f figures) bool { return f.live > 0 })
	from := job.await(func(f figures) bool { return f.commits >= filled.commits+4 })
	to := job.await(func(f figures) bool { return f.commits >= from.commits+4 })
	fmt.Printf("%s steady    written=%dMB rss=%dMB\n", name, (to.written-from.written)/4e6, to.rss)
	for _, event := range strings.Split(*events, ",") {
		rest()
		next, before, at := cause(event, job, dir)
		job = next
		job.await(func(f figures) bool { return f.working > at.UnixMilli() })
		first := time.Since(at)
		f := job.await(func(f figures) bool { return f.committed > at.UnixMilli() })
		fmt.Printf("%s %-9s first=%.1fs commit=%.1fs read=%dMB requests=%d written=%dMB cpu=%.1fs rss=%dMB\n",
			name, event, first.Seconds(), time.Since(at).Seconds(),
			(f.read-before.read)/1e6, f.requests-before.requests,
			(f.written-before.written)/1e6, float64(f.cpu-before.cpu)/1e9, f.rss)
		must(os.RemoveAll(fmt.Sprint(dir, "/machine", *machine-1)))
	}
	job.end(syscall.SIGKILL)
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}
