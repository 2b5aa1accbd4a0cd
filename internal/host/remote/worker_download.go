package remote

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/weirstream/weir/internal/host/remote/frame"
	"github.com/weirstream/weir/internal/state/download"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
)

// downloadRequest asks a task to verify files of a snapshot that the attempt may restore.
type downloadRequest struct {
	// Files are indexes of snapshot.Metadata.Files.
	Files []int
	// Pending is as in download.Snapshot.
	Pending bool
}

// downloadResult is the error of a download. Failure is nil if the files are intact.
type downloadResult struct {
	Failure *failure
	// Verdicts has bit i if the error wraps verdicts[i].
	Verdicts uint
}

// verdicts are the errors from which recovery concludes that a snapshot is unusable. storage.ErrNotFound is not among
// them: the master has listed each file, so a worker that misses one fails the attempt and causes no fallback.
var verdicts = []error{
	snapshot.ErrNotSnapshot, snapshot.ErrTruncated, snapshot.ErrChecksum, snapshot.ErrMalformed, snapshot.ErrNewer,
}

func newDownloadResult(err error) *downloadResult {
	if err == nil {
		return &downloadResult{}
	}
	r := &downloadResult{Failure: newFailure(0, err)}
	for i, verdict := range verdicts {
		if errors.Is(err, verdict) {
			r.Verdicts |= 1 << i
		}
	}
	return r
}

func (r *downloadResult) err() error {
	if r.Failure == nil {
		return nil
	}
	return r
}

func (r *downloadResult) Error() string { return r.Failure.Message }

func (r *downloadResult) Unwrap() []error {
	errs := []error{r.Failure.err()}
	for i, verdict := range verdicts {
		if r.Verdicts&(1<<i) != 0 {
			errs = append(errs, verdict)
		}
	}
	return errs
}

// download answers a start that has a Download. It returns an error only if it cannot reach the snapshot.
func (t *hostTask) download(ctx context.Context, a *workerAttempt, request *start) error {
	s, err := a.candidate.load(ctx, t.workers, request.From)
	if err != nil {
		return err
	}
	var files []snapshot.File
	for _, i := range request.Download.Files {
		if i < 0 || i >= len(s.Meta.Files) {
			return fmt.Errorf("%w: snapshot %d has no file %d", frame.ErrMalformed, s.Meta.ID, i)
		}
		files = append(files, s.Meta.Files[i])
	}
	s.Pending = request.Download.Pending
	s.OnRead = t.readReporter()
	t.reports.send(report{Downloaded: newDownloadResult(a.reader.Download(ctx, s, files))})
	return nil
}

// readReporter returns a download.Snapshot.OnRead that reports to the master at most once per metricsInterval.
func (t *hostTask) readReporter() func(int64) {
	var mu sync.Mutex
	var unreported int64
	last := time.Now()
	return func(bytes int64) {
		mu.Lock()
		defer mu.Unlock()
		unreported += bytes
		if unreported > 0 && time.Since(last) >= metricsInterval {
			t.reports.send(report{Read: unreported})
			unreported, last = 0, time.Now()
		}
	}
}

// candidate is the snapshot of the last download, whose metadata the tasks of a process share.
type candidate struct {
	mu       sync.Mutex
	at       restorePoint
	snapshot download.Snapshot
}

func (c *candidate) load(ctx context.Context, w *workers, p *restorePoint) (s download.Snapshot, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.at == *p {
		return c.snapshot, nil
	}
	checkpoints, err := w.opener.Open(ctx, w.job.Checkpoint.Dir)
	if err != nil {
		return s, err
	}
	s, err = w.load(ctx, checkpoints, p)
	switch {
	case p.Path == "" && errors.Is(err, storage.ErrNotFound):
		return s, notShared("the checkpoint directory", checkpoints, p.Dir+"/"+snapshot.MetadataName)
	case err != nil:
		return s, err
	}
	c.at, c.snapshot = *p, s
	return s, nil
}

// forget frees the metadata.
func (c *candidate) forget() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.at, c.snapshot = restorePoint{}, download.Snapshot{}
}
