package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// pollInterval is the time between two samples of the CPU times.
const pollInterval = 200 * time.Millisecond

// figures describe the steady period of a run.
type figures struct {
	Rate float64 `json:"records_per_second"`
	// CPU is the CPU time of all processes per record, and JVM is the JVMs' part of it.
	CPU     float64 `json:"cpu_us_per_record"`
	JVM     float64 `json:"jvm_us_per_record"`
	Seconds float64 `json:"seconds"`
	// OtherCores is the load of the rest of the machine.
	OtherCores float64 `json:"other_cores"`
}

// measure runs a job, verifies its result and returns its figures.
func (b *bench) measure(ctx context.Context, j job) (figures, error) {
	dir, err := os.MkdirTemp(b.dir, j.name()+"-")
	if err != nil {
		return figures{}, err
	}
	defer os.RemoveAll(dir)
	progressDir, checkpointDir := filepath.Join(dir, "progress"), filepath.Join(dir, "checkpoints")
	if err := os.Mkdir(progressDir, 0o700); err != nil {
		return figures{}, err
	}
	run := b.runOnCluster
	if j.engine == embedded {
		run = b.runEmbedded
	}
	samples, err := run(ctx, j, b.arguments(j, progressDir, checkpointDir))
	if err != nil {
		return figures{}, err
	}
	p, err := readProgress(progressDir)
	if err != nil {
		return figures{}, err
	}
	if err := p.verify(j.records); err != nil {
		return figures{}, err
	}
	return steadyFigures(p, samples)
}

// steadyFigures evaluates the first and the last sample of the steady period.
func steadyFigures(p progress, samples []sample) (figures, error) {
	from, to := p.steady()
	samples = slices.DeleteFunc(samples, func(s sample) bool { return s.at < from || s.at > to })
	if len(samples) < 2 {
		return figures{}, errors.New("the run was too short to measure: raise -scale")
	}
	first, last := samples[0], samples[len(samples)-1]
	return figuresBetween(first, last, p.recordsAt(last.at)-p.recordsAt(first.at)), nil
}

func figuresBetween(first, last sample, records float64) figures {
	micros := float64(last.at - first.at)
	cpu, jvm := last.cpuSince(first)
	return figures{
		Rate: records / micros * 1e6, CPU: float64(cpu) / records, JVM: float64(jvm) / records,
		Seconds: micros / 1e6, OtherCores: max(0, float64(last.busy-first.busy-cpu)/micros),
	}
}

// arguments returns the program arguments of a job.
func (b *bench) arguments(j job, progressDir, checkpointDir string) []string {
	records, interval := strconv.FormatInt(j.records, 10), fmt.Sprintf("%dms", b.interval.Milliseconds())
	switch j.engine {
	case java:
		return []string{records, progressDir, checkpointDir, interval, j.keyType}
	case pyFlink:
		return []string{records, progressDir, checkpointDir, interval, b.pythonMode}
	}
	return []string{
		"--records", records, "--progress-dir", progressDir, "--string-keys=" + strconv.FormatBool(j.keyType == stringKeys),
		"--checkpoint-dir", checkpointDir, "--checkpoint-interval", interval, "--parallelism", strconv.Itoa(parallelism),
	}
}

func (b *bench) runEmbedded(ctx context.Context, _ job, args []string) ([]sample, error) {
	var output bytes.Buffer
	cmd := exec.CommandContext(ctx, b.program, append([]string{"job", "run"}, args...)...)
	cmd.Stdout, cmd.Stderr = &output, &output
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	running, ended := context.WithCancel(context.Background())
	exit := make(chan error)
	go func() {
		err := cmd.Wait()
		ended()
		exit <- err
	}()
	samples, sampleErr := sampleUntil(ctx, []int{cmd.Process.Pid}, func() (bool, error) { return running.Err() != nil, nil })
	if err := <-exit; err != nil {
		return nil, fmt.Errorf("%w: %s", err, &output)
	}
	return samples, sampleErr
}

func (b *bench) runOnCluster(ctx context.Context, j job, args []string) ([]sample, error) {
	id, err := b.submit(ctx, j, args)
	if err != nil {
		return nil, err
	}
	// Each request costs the JobManager CPU time, so only every fifth poll sends one.
	polls := 0
	samples, err := sampleUntil(ctx, b.cluster.pids, func() (bool, error) {
		polls++
		if polls%5 != 0 {
			return false, nil
		}
		return b.cluster.finished(ctx, id)
	})
	if err != nil {
		return nil, err
	}
	return samples, errors.Join(b.cluster.checkPlacement(ctx, id), b.cluster.awaitFreeSlots(ctx))
}

var jobID = regexp.MustCompile(`\b[0-9a-f]{32}\b`)

// submit starts a job on the cluster and returns its id. No client keeps running.
func (b *bench) submit(ctx context.Context, j job, args []string) (id string, err error) {
	switch j.engine {
	case java:
		return b.cluster.runJar(ctx, args)
	case pyFlink:
		id, _, err = runClient(ctx, b.flink, append([]string{
			"run", "--detached", "--jobmanager", strings.TrimPrefix(b.cluster.url, "http://"),
			"-pyclientexec", b.python, "-pyexec", b.python, "--python", b.script,
		}, args...))
	default:
		id, _, err = b.submitProgram(ctx, args)
	}
	return id, err
}

// submitProgram submits the Weir job. Its results are those of runClient.
func (b *bench) submitProgram(ctx context.Context, args []string) (id string, cpu time.Duration, err error) {
	return runClient(ctx, b.program, append([]string{"job", "flink", "submit", b.cluster.url, "--detach"}, args...))
}

// runClient runs a command that submits a job, and returns the job's id and the command's CPU time.
func runClient(ctx context.Context, command string, args []string) (id string, cpu time.Duration, err error) {
	cmd := exec.CommandContext(ctx, command, args...)
	output, err := cmd.CombinedOutput()
	if err != nil {
		return "", 0, fmt.Errorf("submit: %w: %s", err, output)
	}
	id = string(jobID.Find(output))
	if id == "" {
		return "", 0, fmt.Errorf("submit: the output has no job id: %s", output)
	}
	return id, cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime(), nil
}

func sampleUntil(ctx context.Context, roots []int, done func() (bool, error)) (samples []sample, err error) {
	err = poll(ctx, func() (bool, error) {
		s, err := takeSample(roots)
		if err != nil {
			return false, err
		}
		samples = append(samples, s)
		return done()
	})
	return samples, err
}

// poll calls done until it returns true or an error, or ctx ends.
func poll(ctx context.Context, done func() (bool, error)) error {
	for {
		if ok, err := done(); ok || err != nil {
			return err
		}
		select {
		case <-time.After(pollInterval):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}
