package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"syscall"
	"time"

	"github.com/weirstream/weir/checkpoint"
)

const (
	// laterCheckpoints is the number of checkpoints after a restore.
	laterCheckpoints = 3
	// deployedFee is the change of the last report in the deployment.
	deployedFee = 250
)

// result is what a child process reports about a phase.
type result struct {
	Phase                         string
	First, Last                   uint64
	Memory                        int64
	CPU, ChangeCPU, CheckpointCPU time.Duration
}

func (r result) String() string {
	return fmt.Sprintf("phase=%-10s rss=%dMB cpu=%.2fs change-cpu=%.2fms checkpoint-cpu=%.0fms first=%016x last=%016x",
		r.Phase, r.Memory>>20, r.CPU.Seconds(), 1e3*r.ChangeCPU.Seconds(), 1e3*r.CheckpointCPU.Seconds(), r.First, r.Last)
}

// child is one process of the life cycle.
type child struct {
	settings
	// earlier counts the checkpoints with changes that earlier processes have taken.
	earlier int64
	fee     int64
	job     *shopJob
}

// runChild runs the phases of one process, and writes their results to standard output as JSON.
func runChild(ctx context.Context, s settings) error {
	c := &child{settings: s}
	checkpoints, changes := int64(laterCheckpoints), s.changes
	switch s.child {
	case "changes":
		if err := c.phase(ctx, "load", 1, 0); err != nil {
			return err
		}
		if err := c.phase(ctx, "changes", s.checkpoints, changes); err != nil {
			return err
		}
		return syscall.Kill(os.Getpid(), syscall.SIGKILL)
	case "restart":
		c.earlier = s.checkpoints
	case "deployment":
		c.earlier, c.fee = s.checkpoints+laterCheckpoints, deployedFee
	case "fresh":
		c.earlier, c.fee = s.checkpoints+2*laterCheckpoints, deployedFee
		checkpoints, changes = 1, 0
	}
	if err := c.phase(ctx, s.child, checkpoints, changes); err != nil {
		return err
	}
	return c.job.Stop(ctx)
}

// phase starts the job unless it runs, takes checkpoints with a number of changes before each, and reports the cost.
func (c *child) phase(ctx context.Context, name string, checkpoints, changes int64) error {
	r := result{Phase: name}
	err := profiled(c.settings, name, func() (err error) {
		began := cpuTime()
		if c.job == nil {
			// Periodic checkpoints would count as the cost of changes.
			options := checkpoint.Options{Dir: c.dir, Interval: 24 * time.Hour}
			if c.job, err = start(ctx, c.settings, options, c.earlier*c.changes, c.fee); err != nil {
				return err
			}
		}
		if r.First, err = c.job.awaitDigest(ctx); err != nil {
			return err
		}
		for range checkpoints {
			before := cpuTime()
			for range changes {
				if err := c.job.changeRow(ctx); err != nil {
					return err
				}
			}
			changed := cpuTime()
			if _, err := c.job.Checkpoint(ctx); err != nil {
				return err
			}
			r.ChangeCPU += (changed - before) / time.Duration(max(1, checkpoints*changes))
			r.CheckpointCPU += (cpuTime() - changed) / time.Duration(checkpoints)
		}
		r.Last, err = c.job.awaitDigest(ctx)
		r.CPU, r.Memory = cpuTime()-began, peakMemory()
		return err
	})
	if err != nil {
		return err
	}
	return json.NewEncoder(os.Stdout).Encode(r)
}
