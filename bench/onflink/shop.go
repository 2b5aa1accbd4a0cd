package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// shopInterval is the checkpoint interval of the shop.
const shopInterval = 10 * time.Second

// reportShop prints the CPU time of each load of bench/shop and of the idle job after it. Round 0 runs on JVMs that
// have yet to compile Flink's code. flags go to the job.
func (b *bench) reportShop(ctx context.Context, rounds int, flags []string) error {
	want, err := b.embeddedReports(ctx, flags)
	if err != nil {
		return fmt.Errorf("the embedded shop: %w", err)
	}
	for round := range rounds + 1 {
		if err := b.runShop(ctx, round, want, flags); err != nil {
			return err
		}
	}
	return nil
}

// runShop runs the job until it has the reports want, measures the idle job, and cancels it.
func (b *bench) runShop(ctx context.Context, round int, want, flags []string) error {
	began, err := takeSample(b.cluster.pids)
	if err != nil {
		return err
	}
	reports, args := b.shopArguments(fmt.Sprint("round-", round), shopInterval, flags)
	id, client, err := b.submitProgram(ctx, args)
	if err != nil {
		return err
	}
	limited, cancel := context.WithTimeout(ctx, b.limit)
	defer cancel()
	loadErr := poll(limited, func() (bool, error) {
		got, err := readReports(reports)
		if len(got) >= len(want) && !slices.Equal(got, want) {
			return false, errors.New("the reports differ from those of the embedded job")
		}
		return len(got) == len(want), err
	})
	loaded, err := takeSample(b.cluster.pids)
	if err != nil {
		return err
	}
	cpu, jvm := loaded.cpuSince(began)
	load := fmt.Sprintf("seconds=%.1f cpu=%.1fs jvm=%.1fs", float64(loaded.at-began.at)/1e6, float64(cpu)/1e6+client.Seconds(), float64(jvm)/1e6)
	if loadErr != nil {
		return fmt.Errorf("the load is not committed after %s: %w", load, loadErr)
	}
	fmt.Printf("shop load round=%d rows=%d %s\n", round, len(want), load)
	if b.idle > 0 {
		err = b.reportIdle(ctx, id)
	}
	if err := errors.Join(err, b.cluster.call(ctx, http.MethodPatch, "/jobs/"+id, nil, &struct{}{})); err != nil {
		return err
	}
	return b.cluster.awaitFreeSlots(ctx)
}

// reportIdle measures a job without input. It leaves out one interval, in which the JVMs still compile the code of the load.
func (b *bench) reportIdle(ctx context.Context, id string) (err error) {
	var samples [2]sample
	for i, wait := range []time.Duration{shopInterval, b.idle} {
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		if samples[i], err = takeSample(b.cluster.pids); err != nil {
			return err
		}
	}
	var job struct{ Plan struct{ Nodes []struct{} } }
	var checkpoints struct {
		Counts struct{ Restored, Failed int }
		Latest struct {
			Completed struct {
				Millis int `json:"end_to_end_duration"`
			}
		}
	}
	err = errors.Join(b.cluster.call(ctx, http.MethodGet, "/jobs/"+id+"/plan", nil, &job),
		b.cluster.call(ctx, http.MethodGet, "/jobs/"+id+"/checkpoints", nil, &checkpoints))
	if err != nil {
		return err
	}
	cpu, jvm := samples[1].cpuSince(samples[0])
	micros := float64(samples[1].at - samples[0].at)
	fmt.Printf("shop idle cores=%.3f jvm=%.3f vertices=%d checkpoint=%dms failed-checkpoints=%d restores=%d\n", float64(cpu)/micros, float64(jvm)/micros,
		len(job.Plan.Nodes), checkpoints.Latest.Completed.Millis, checkpoints.Counts.Failed, checkpoints.Counts.Restored)
	return nil
}

// shopArguments returns the directory of the reports of a run, and its flags.
func (b *bench) shopArguments(run string, interval time.Duration, flags []string) (reports string, args []string) {
	reports = filepath.Join(b.dir, run, "reports")
	return reports, append([]string{
		"--reports", reports, "--checkpoint-dir", filepath.Join(b.dir, run, "checkpoints"),
		"--checkpoint-interval", interval.String(), "--parallelism", strconv.Itoa(parallelism),
	}, flags...)
}

// embeddedReports returns the reports of the embedded job. The first row proves that the source has delivered
// its load, so the stop commits all others.
func (b *bench) embeddedReports(ctx context.Context, flags []string) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	reports, args := b.shopArguments(embedded, time.Second, flags)
	var output bytes.Buffer
	cmd := exec.CommandContext(ctx, b.program, append([]string{"job", "run"}, args...)...)
	cmd.Stderr = &output
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	err := poll(ctx, func() (bool, error) {
		rows, err := readReports(reports)
		return len(rows) > 0, err
	})
	if err := errors.Join(err, cmd.Process.Signal(syscall.SIGTERM), cmd.Wait()); err != nil {
		return nil, fmt.Errorf("%w: %s", err, &output)
	}
	return readReports(reports)
}

// readReports returns the committed rows of all reports, sorted.
func readReports(dir string) (rows []string, err error) {
	files, err := filepath.Glob(filepath.Join(dir, "*", "[^._]*"))
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		for line := range strings.Lines(string(text)) {
			rows = append(rows, filepath.Base(filepath.Dir(file))+line)
		}
	}
	slices.Sort(rows)
	return rows, err
}
