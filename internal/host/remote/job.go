package remote

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/base/redact"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/master"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/engine/worker"
	"github.com/weirstream/weir/internal/host/remote/frame"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/storage/location"
)

// Job is a job with its options. Every process builds it from the same program and options. Fields
// without a comment are as in local.Options, with the same defaults.
type Job struct {
	Graph *graph.Graph
	// Parallelism serves only Check. The host chooses the parallelism of each vertex.
	Parallelism int
	// ShareVertices also serves only Check. If it is nil, stages share vertices in a job of more than largeJob stages.
	ShareVertices                    *bool
	MaxParallelism                   int
	Checkpoint                       checkpoint.Options
	Restore                          Restore
	BufferTimeout, WatermarkInterval time.Duration
	// LSM selects the lsm backend.
	LSM    bool
	LSMDir string
	// LSMMemory and HeapMemory are in bytes per worker process. 0 is a share of the host's budget.
	LSMMemory, HeapMemory int64
	Schemes               []storage.Scheme
	Logger                *slog.Logger
}

// Restore is the user's request for the start of the job. Its fields are as in local.Options.
type Restore struct {
	Path                                        string
	Claim, AllowNonRestoredState, Rewind, Fresh bool
	Nth                                         int
	AcceptLoss                                  int64
}

// ErrNoSharedDir is the error of Check for a job without a checkpoint directory, or with one in memory.
var ErrNoSharedDir = errors.New("a job on a cluster needs a checkpoint directory that all its machines can reach: set --checkpoint-dir to a URL or a shared mount")

// largeJob is the number of stages up to which each keeps its own vertex, by which the cluster's metrics and
// settings name it.
const largeJob = 64

// Check returns the layout of the job, or all reasons why it cannot run in several processes. It
// opens no storage, source or sink.
func (j Job) Check() (*graph.Layout, error) {
	separate, shared, err := j.layouts()
	if err != nil {
		return nil, err
	}
	if *cmp.Or(j.ShareVertices, new(len(separate.Vertices) > largeJob)) {
		return shared, nil
	}
	return separate, nil
}

// layouts returns both layouts in which the job can run, or the error of Check.
func (j Job) layouts() (separate, shared *graph.Layout, err error) {
	_, err = j.prepare()
	errs := []error{err}
	switch {
	case j.Checkpoint.Dir == "" || j.Checkpoint.Dir == checkpoint.Memory:
		errs = append(errs, ErrNoSharedDir)
	case j.Checkpoint.Mode == checkpoint.AtLeastOnce:
		errs = append(errs, errors.New("a job on a cluster takes only exactly-once checkpoints: remove the setting execution.checkpointing.mode"))
	}
	for _, n := range j.Graph.Nodes {
		if reason, ok := stage.InProcess(n); ok {
			errs = append(errs, fmt.Errorf("%s: %s %q cannot run on a cluster: %s", n.Site, n.Role, n.ID, reason))
		}
	}
	plan, err := j.Graph.PlanScalable(max(j.Parallelism, 1), nil, j.MaxParallelism)
	if err != nil {
		return nil, nil, errors.Join(append(errs, err)...)
	}
	for _, e := range plan.Edges() {
		_, err := stage.NewBatchCodec(j.Graph, e)
		errs = append(errs, err)
	}
	fused, err := j.Graph.PlanFused(max(j.Parallelism, 1), nil, j.MaxParallelism)
	if err := errors.Join(append(errs, err)...); err != nil {
		return nil, nil, err
	}
	return graph.SeparateLayout(plan), graph.SharedLayout(plan, fused), nil
}

// Fingerprint summarizes the vertices, stages, operators, edges and record types of a layout from Check. It
// does not depend on the parallelism. It begins with the release, because the shim in a jar is tested only with
// the binaries of its own release.
func (j Job) Fingerprint(layout *graph.Layout) string {
	h, plan := sha256.New(), layout.Plan
	if layout.Shared {
		fmt.Fprintln(h, "shared", layout.Links)
	}
	fmt.Fprintf(h, "%q\n", plan.Job)
	for _, s := range plan.Stages {
		for _, n := range s.Nodes {
			fmt.Fprintf(h, "%q %q %q %d\n", s.ID, n.ID, n.Kind, n.Parallelism)
		}
	}
	for _, e := range plan.Edges() {
		fmt.Fprintf(h, "%q %q %q %q %t", e.Producer.ID, e.Edge.Tag, e.Consumer.ID, e.Edge.Partition, e.Edge.Second)
		if codec, err := stage.NewBatchCodec(j.Graph, e); err == nil {
			fmt.Fprintf(h, " %q\n", codec.Signature())
		}
	}
	return fmt.Sprintf("%s%x", releasePrefix, h.Sum(nil)[:16])
}

// releasePrefix begins each fingerprint of this release.
var releasePrefix = fmt.Sprintf("release-%d-", snapshot.Release)

// prepare applies the defaults and normalizes the locations. The caller must close the opener if it uses it.
func (j *Job) prepare() (*location.Opener, error) {
	j.Checkpoint.EnsureDefaults()
	s := j.Graph.Settings
	s.BufferTimeout, s.WatermarkInterval = j.BufferTimeout, j.WatermarkInterval
	j.Graph = j.Graph.WithSettings(s)
	j.Logger = redact.Logger(cmp.Or(j.Logger, slog.New(slog.DiscardHandler)))
	return location.ForJob(j.Schemes, &j.Checkpoint, &j.Restore.Path)
}

func (j *Job) planOptions(layout *graph.Layout, byVertex []int) master.PlanOptions {
	return master.PlanOptions{
		ByStage: layout.ByStage(byVertex), Fused: layout.Shared, MaxParallelism: j.MaxParallelism,
		RestoreOptions: worker.RestoreOptions{AllowNonRestoredState: j.Restore.AllowNonRestoredState},
	}
}

// identity is what a process knows about its job before an attempt begins.
type identity struct {
	// layouts is keyed by fingerprint. The host has chosen the layout.
	layouts map[string]*graph.Layout
	// err is the reason why the job cannot run.
	err error
}

func (j Job) identify() identity {
	j.Parallelism = 1
	separate, shared, err := j.layouts()
	if err != nil {
		return identity{err: err}
	}
	return identity{layouts: map[string]*graph.Layout{j.Fingerprint(separate): separate, j.Fingerprint(shared): shared}}
}

// check reads the version and the fingerprint that begin the first frame of the host, and returns its layout.
func (id identity) check(f *frame.Fields) (*graph.Layout, error) {
	version, fingerprint := f.Int(), f.Text()
	switch {
	case id.err != nil:
		return nil, id.err
	case version != frame.Version:
		return nil, fmt.Errorf("the host speaks protocol %d, but this binary speaks %d: submit the job with the binary that the cluster runs", version, frame.Version)
	case !strings.HasPrefix(fingerprint, releasePrefix):
		return nil, errors.New("the jar was written with another release of Weir than this binary: write the jar again with the binary that the cluster runs")
	case id.layouts[fingerprint] == nil:
		return nil, errors.New("this process has built another job than the one that was submitted: use the same program, and do not let the job's operators depend on the environment or on local files")
	}
	return id.layouts[fingerprint], nil
}
