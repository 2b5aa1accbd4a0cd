package main

import (
	"context"
	"errors"
	"hash/fnv"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
)

// shopJob is the running job with its input and its output.
type shopJob struct {
	*runner.Handle
	database *database
	served   []report
}

// start starts the job over a database that has already had some changes.
func start(ctx context.Context, s settings, checkpoints checkpoint.Options, changes, fee int64) (job *shopJob, err error) {
	job = &shopJob{database: newDatabase(s.scale, changes)}
	job.Handle, err = runner.Start(ctx, "shop", func(j *stream.Job) {
		j.Checkpoints(checkpoints)
		indices := stream.From(j, "database", job.database, watermark.NoEventTime[int64]())
		tables := loadShop(indices, s.scale)
		job.served = reports(tables, s.scale, fee)
		if s.analytics {
			job.served = append(analytics(tables, s.scale), job.served...)
		}
	}, append([]runner.Option{runner.WithParallelism(s.parallelism)}, s.options...)...)
	return job, err
}

// changeRow changes one row, and waits for the last report, which depends on every table that changes.
func (job *shopJob) changeRow(ctx context.Context) error {
	job.database.commit()
	return job.served[len(job.served)-1].sync(ctx)
}

// awaitDigest waits for the end of the load, and returns a digest of all reports.
func (job *shopJob) awaitDigest(ctx context.Context) (uint64, error) {
	digest := fnv.New64a()
	for _, r := range job.served {
		err := r.write(ctx, digest)
		for ; errors.Is(err, state.ErrNotReady); err = r.write(ctx, digest) {
			select {
			case <-job.Done():
				return 0, errors.Join(err, job.Wait())
			case <-time.After(20 * time.Millisecond):
			}
		}
		if err != nil {
			return 0, err
		}
	}
	return digest.Sum64(), nil
}
