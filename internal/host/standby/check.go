package standby

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/base/newer"
	"github.com/weirstream/weir/internal/base/redact"
	"github.com/weirstream/weir/internal/engine/localcopy"
	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/storage"
)

const (
	// ledgerEvery is the pause between two reads of the ledger, which show a new attempt of the leader. They cost
	// $0.10 a month on S3.
	ledgerEvery = 10 * time.Second
	// The pause after a failed round grows from minRetry to maxRetry, because a round may list the job.
	minRetry, maxRetry = time.Second, 30 * time.Second
	// roundLimit ends a round whose request is never answered. A round reads the ledger and some metadata, which
	// takes about a second.
	roundLimit = 2 * time.Minute
	// rareInterval sets the pace of the search in a job without periodic checkpoints, whose first checkpoint may
	// never come. It yields a poll every 15 s.
	rareInterval = time.Minute
)

// Verdict is the result of a Check. The zero value means that the standby has no objection.
type Verdict struct {
	// Reason says why the standby is not known to be compatible. It has no secrets.
	Reason string
	// Refused is true if a takeover would fail, and false if the check has no result yet.
	Refused bool
}

const unchecked = "the leader's checkpoint has not been checked yet"

// Config describes a standby. All fields but Interval are required.
type Config struct {
	// Blobs is the checkpoint storage, and Job the job's directory in it.
	Blobs storage.Blobs
	Job   string
	// Interval is the standby's own checkpoint interval, or 0.
	Interval time.Duration
	// Preview is master.Master.Preview for the standby's job and flags.
	Preview func(context.Context) (*recovery.Outlook, error)
	Logger  *slog.Logger
}

// Check validates a standby against the newest checkpoint, and again against the first checkpoint of each later
// attempt. The other checkpoints of an attempt come from the same program, so it reads them only if the preview calls
// its answer provisional, and then at most one in ledgerEvery.
type Check struct {
	cfg     Config
	verdict atomic.Pointer[Verdict]
	// firstAttempt is the result of FirstAttempt.
	firstAttempt atomic.Int64

	// Only Run uses the remaining fields.
	search *localcopy.Search
	// outlook is the result of the last preview, or nil if a preview is due.
	outlook *recovery.Outlook
	// complete is true once a checkpoint of the newest attempt has been checked.
	complete bool
	// provisionalAttempt is the last attempt that had a checkpoint with a provisional answer, or 0.
	provisionalAttempt int64
	// reported is the attempt for which a refusal was last logged.
	reported int64
}

// NewCheck returns a check without a result. It does not access the storage.
func NewCheck(cfg Config) *Check {
	if cfg.Interval <= 0 {
		cfg.Interval = rareInterval
	}
	c := &Check{cfg: cfg, search: localcopy.NewSearch(cfg.Blobs, cfg.Job, cfg.Interval)}
	c.verdict.Store(&Verdict{Reason: unchecked})
	c.firstAttempt.Store(recovery.SinceUnknown)
	return c
}

// Verdict returns the current result, or the zero value if c is nil. It may be called from any goroutine.
func (c *Check) Verdict() Verdict {
	if c == nil {
		return Verdict{}
	}
	return *c.verdict.Load()
}

// FirstAttempt returns the newest attempt that the first preview has found. It returns recovery.SinceUnknown before
// that preview, and if c is nil. It may be called from any goroutine.
func (c *Check) FirstAttempt() int64 {
	if c == nil {
		return recovery.SinceUnknown
	}
	return c.firstAttempt.Load()
}

// Run keeps the verdict current until ctx ends. It logs and retries failures.
func (c *Check) Run(ctx context.Context) {
	// A problem in the job's own monitor would fail the probes that do not ask for the verdict.
	ctx = health.NewContext(ctx, health.NewMonitor(c.cfg.Logger))
	retry := health.NewRetry(ctx, "checking the leader's checkpoint")
	delay := backoff.New(minRetry, maxRetry)
	for ctx.Err() == nil {
		err := c.round(ctx)
		switch {
		case ctx.Err() != nil:
		case err != nil:
			c.noteFailure(err)
			retry.Failed(c.cfg.Blobs.String(), err)
			delay.Wait(ctx)
		default:
			retry.Succeeded()
			delay = backoff.New(minRetry, maxRetry)
			backoff.Sleep(ctx, c.pause())
		}
	}
}

func (c *Check) pause() time.Duration {
	if c.complete {
		return ledgerEvery
	}
	return c.search.Poll()
}

// round previews the start if the ledger has changed, or if the newest attempt has taken a checkpoint that can change
// the verdict.
func (c *Check) round(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, roundLimit)
	defer cancel()
	if c.outlook == nil {
		return c.previewListed(ctx)
	}
	switch outdated, err := c.outlook.Outdated(ctx); {
	case err != nil:
		return err
	case outdated:
		return c.previewListed(ctx)
	case c.complete && !c.isProvisional():
		return nil
	}
	newest, err := c.search.ByName(ctx)
	if err != nil || newest <= c.outlook.NewestID {
		return err
	}
	if err := c.preview(ctx, newest); err != nil {
		return err
	}
	// A checkpoint in a newer format does not show its attempt, and each further poll would cost a preview.
	c.complete = c.complete || c.outlook.Refusal != nil
	return nil
}

// isProvisional reports whether a later checkpoint of the newest attempt can change the verdict. That lasts for the
// whole attempt: a source that has failed on one split can pass with the next checkpoint, and then fail again.
func (c *Check) isProvisional() bool {
	return c.outlook.Provisional || c.outlook.Attempt == c.provisionalAttempt
}

func (c *Check) previewListed(ctx context.Context) error {
	c.outlook = nil
	newest, err := c.search.ByListing(ctx)
	if err != nil {
		return err
	}
	return c.preview(ctx, newest)
}

var errMovedOn = errors.New("the leader has deleted the checkpoint or written to the ledger during the check")

// preview sets the verdict. newest is the id of a checkpoint that has just been seen, or 0. A preview that races with
// the leader may find no checkpoint that it can use, which must not pass for a job without checkpoints.
func (c *Check) preview(ctx context.Context, newest int64) error {
	c.outlook = nil
	outlook, err := c.cfg.Preview(ctx)
	if err != nil {
		return err
	}
	c.firstAttempt.CompareAndSwap(recovery.SinceUnknown, outlook.Attempt)
	switch outdated, err := outlook.Outdated(ctx); {
	case err != nil:
		return err
	case outdated, outlook.NewestID < newest && !outlook.Checkpointed:
		return errMovedOn
	}
	c.outlook = outlook
	c.complete = outlook.Checkpointed
	if outlook.Checkpointed && outlook.Provisional {
		c.provisionalAttempt = outlook.Attempt
	}
	if outlook.Refusal != nil {
		c.refuse(outlook.Refusal, outlook.Attempt)
		return nil //nolint:nilerr // A refusal is the result of the check, and not its failure.
	}
	if previous := c.verdict.Swap(&Verdict{}); previous.Refused {
		c.cfg.Logger.Info("this standby no longer refuses the job's checkpoint", "leader_attempt", outlook.Attempt)
	}
	return nil
}

// refuse sets the verdict. It logs a refusal when that begins, and again for each later attempt of the leader.
func (c *Check) refuse(cause error, attempt int64) {
	const refusal = "this standby would fail if it took over"
	reason := redact.Message(cause.Error())
	previous := c.verdict.Swap(&Verdict{Reason: refusal + ": " + reason, Refused: true})
	if !previous.Refused || attempt != c.reported {
		c.reported = attempt
		c.cfg.Logger.Error(refusal+", so keep the leader running", "error", reason)
	}
}

// noteFailure sets the verdict after a failed round. A verdict stands until it is known to be outdated, and a refusal
// stands until a preview succeeds.
func (c *Check) noteFailure(err error) {
	switch {
	case errors.Is(err, newer.Err): // A later release has written to the ledger.
		c.refuse(err, c.reported)
	case c.outlook == nil && !c.Verdict().Refused:
		c.verdict.Store(&Verdict{Reason: unchecked + ": " + redact.Message(err.Error())})
	}
}
