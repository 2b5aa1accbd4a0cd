package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/bench/internal/delay"
	"github.com/weirstream/weir/bench/internal/process"
)

// result holds the figures of one run.
type result struct {
	delay.Summary
	// cpu and brokerCPU are in percent of one core. brokerCPU is 0 without -broker-pid.
	cpu, brokerCPU float64
	// memory is the engine's peak resident memory in MB.
	memory float64
}

func (r result) String() string {
	text := fmt.Sprintf("%v; CPU %.1f %%, %.0f MB", r.Summary, r.cpu, r.memory)
	if r.brokerCPU > 0 {
		text += fmt.Sprintf("; the broker's CPU %.1f %%", r.brokerCPU)
	}
	return text
}

// usage is what the processes of a run have used until a moment.
type usage struct {
	at             time.Time
	engine, broker time.Duration
	memory         int64
}

func readUsage(enginePID, brokerPID int) (u usage, err error) {
	u.at = time.Now()
	u.memory = process.PeakMemoryOf(enginePID)
	u.engine, err = process.CPUTimeOf(enginePID)
	if err == nil && brokerPID != 0 {
		u.broker, err = process.CPUTimeOf(brokerPID)
	}
	return u, err
}

// measure runs an engine as a child process, so that its CPU time and memory exclude those of the traffic.
func measure(ctx context.Context, s settings) (result, error) {
	dir, err := os.MkdirTemp("", "weir-live-")
	if err != nil {
		return result{}, err
	}
	defer os.RemoveAll(dir)
	var pid atomic.Int64
	var edges []usage
	r := delay.Run{
		Job: s.delayJob(), Client: []kgo.Opt{kgo.SeedBrokers(s.servers)},
		Rate: s.rate, Keys: s.keys, Partitions: int32(s.partitions), Preload: true,
		Interval: s.interval, Warm: s.warm, Span: s.span,
	}
	r.Engine = func(ctx context.Context, topic string) error {
		child := engineCommand(ctx, s, topic, dir)
		if err := child.Start(); err != nil {
			return err
		}
		pid.Store(int64(child.Process.Pid))
		if err := child.Wait(); err != nil {
			return fmt.Errorf("the engine %s failed: %w", s.engine, err)
		}
		return nil
	}
	r.Probe = func() error {
		u, err := readUsage(int(pid.Load()), s.brokerPID)
		edges = append(edges, u)
		return err
	}
	summary, err := r.Measure(ctx)
	if err != nil {
		return result{}, err
	}
	first, last := edges[0], edges[1]
	percent := func(cpu time.Duration) float64 { return 100 * cpu.Seconds() / last.at.Sub(first.at).Seconds() }
	return result{
		Summary: summary, memory: float64(last.memory >> 20),
		cpu: percent(last.engine - first.engine), brokerCPU: percent(last.broker - first.broker),
	}, nil
}

// engineCommand returns the command of the engine's process, which ctx stops.
func engineCommand(ctx context.Context, s settings, topic, dir string) *exec.Cmd {
	name, args := os.Args[0], slices.Concat(s.flags, []string{"-topic", topic, "-dir", dir})
	if s.engine == "flink" {
		name = s.flink
		args = []string{
			"live", s.job, s.servers, topic, dir, strconv.Itoa(s.parallelism), s.backend,
			strconv.FormatBool(s.exact), strconv.FormatInt(s.interval.Milliseconds(), 10), s.options,
		}
	}
	child := exec.CommandContext(ctx, name, args...)
	child.Stderr = os.Stderr
	child.Cancel = func() error { return child.Process.Signal(syscall.SIGTERM) }
	child.WaitDelay = 30 * time.Second // After this time, the child is killed.
	return child
}
