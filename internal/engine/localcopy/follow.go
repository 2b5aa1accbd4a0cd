package localcopy

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/base/concurrent"
	"github.com/weirstream/weir/internal/base/humanize"
	"github.com/weirstream/weir/internal/base/redact"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
)

const (
	// A standby reads followFiles files at once, which share followAhead requests for reading ahead. All requests
	// together hold 48 MiB, and a single large file is read at 200 MB/s.
	followFiles, followAhead = 8, 4
	// negligible is the number of bytes that a warm standby may lack because the leader has deleted them
	// first, as it does with ten checkpoints a second. A restore reads them in about 0.1 s.
	negligible = 16 << 20
	// warmRounds is the number of successive checkpoints that a standby must have copied to be warm. The
	// first may take ten minutes, and the second then has what the leader wrote in that time.
	warmRounds = 2
)

// Lag says how far a standby is behind the leader.
type Lag struct {
	// Known is false until the standby has listed the checkpoints.
	Known bool
	// Bytes is the size of the files that the copy lacks of the newest checkpoint that it has seen.
	Bytes int64
	// Warm is true while the standby keeps up with the leader, also during the download of a new checkpoint.
	Warm bool
	// Failure is the error of the last round, without secrets, or empty.
	Failure string
	// due is when the round in progress should have ended. It is zero between two rounds.
	due time.Time
}

// Behind reports whether the standby is not warm, or has been copying one checkpoint for longer than an interval.
// Lacking the newest checkpoint is not enough, because every standby lacks the one that a stop has just written.
func (l Lag) Behind() bool { return !l.Warm || !l.due.IsZero() && time.Now().After(l.due) }

// String describes the lag in one line.
func (l Lag) String() string {
	switch {
	case l.Warm:
		return "the local copy is warm"
	case l.Failure != "":
		return "the local copy is not warm: " + l.Failure
	case l.Bytes > 0:
		return "the local copy is not warm: it lacks " + humanize.Size(l.Bytes)
	}
	return "the local copy is not warm: looking for the newest checkpoint"
}

// Lag returns the progress of Follow. c must not be nil.
func (c *Copy) Lag() Lag {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.lag
}

func (c *Copy) changeLag(change func(*Lag)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change(&c.lag)
}

// Follow begins to copy each new checkpoint that another process takes. interval is this process's own
// checkpoint interval, or 0, and sets how often it polls.
func (c *Copy) Follow(ctx context.Context, interval time.Duration) {
	if c == nil {
		return
	}
	ctx, c.stopFollowing = context.WithCancel(health.NewContext(ctx, c.monitor))
	f := follower{Copy: c, search: NewSearch(c.cfg.Blobs, c.cfg.Job, interval)}
	c.following.Go(func() { f.run(ctx) })
}

// StopFollowing ends the work of Follow, if there is any. The goroutine that has called Follow must
// call it before the first attempt and before Close.
func (c *Copy) StopFollowing() {
	if c != nil && c.stopFollowing != nil {
		c.stopFollowing()
		c.following.Wait()
	}
}

// follower is the state of Follow.
type follower struct {
	*Copy
	search *Search
	// id and files describe the checkpoint of the last round.
	id    int64
	files items
	// copied holds the files that the copy had after the last round.
	copied items
	// rounds counts the successive rounds that have copied their checkpoint.
	rounds int
}

func (f *follower) run(ctx context.Context) {
	poll := f.search.poll
	retry := health.NewRetry(ctx, "copying the leader's checkpoints")
	delay := backoff.New(poll, maxRetryDelay)
	for announced := false; ctx.Err() == nil; {
		if err := f.round(ctx); err != nil {
			f.rounds = 0
			f.changeLag(func(l *Lag) { l.Warm, l.Failure = false, redact.Message(err.Error()) })
			retry.Failed(f.cfg.Blobs.String(), err)
			delay.Wait(ctx)
			continue
		}
		retry.Succeeded()
		f.writing.Succeeded()
		delay = backoff.New(poll, maxRetryDelay)
		warm := f.rounds >= warmRounds
		f.changeLag(func(l *Lag) { l.Warm, l.Failure = warm, "" })
		if warm && !announced {
			announced = true
			f.cfg.Logger.Info("the standby is warm", "snapshot", f.id, "local", humanize.Size(f.copied.size()))
		}
		if warm || f.rounds == 0 {
			backoff.Sleep(ctx, poll)
		}
	}
}

// round copies the newest checkpoint.
func (f *follower) round(ctx context.Context) error {
	f.changeLag(func(l *Lag) { l.due = time.Now().Add(pollsPerInterval * f.search.poll) })
	defer f.changeLag(func(l *Lag) { l.due = time.Time{} })
	if len(f.folder.missing(f.copied)) > 0 { // Another program has removed files.
		f.rounds = 0
		f.changeLag(func(l *Lag) { l.Warm = false })
	}
	find := f.search.ByName
	if f.rounds < warmRounds { // Only a listing shows that the copy has the newest checkpoint.
		find = f.search.ByListing
	}
	err := f.loadNewest(ctx, find)
	for errors.Is(err, errOutdated) && backoff.Sleep(ctx, minPoll) {
		err = f.loadNewest(ctx, f.search.ByListing)
	}
	if err != nil {
		return err
	}
	missing := f.switchTo(f.files)
	f.changeLag(func(l *Lag) { l.Known, l.Bytes = true, missing.size() })
	f.prune()
	f.diskFailed(f.folder.sweepOutdated())
	if err := f.fetchAll(ctx, missing); err != nil {
		return err
	}
	missing = f.folder.missing(missing)
	f.copied = maps.Clone(f.files)
	maps.DeleteFunc(f.copied, func(key string, _ item) bool { return missing.has(key) })
	f.rounds++
	if missing.size() > negligible {
		f.rounds = 0
	}
	return nil
}

var errOutdated = errors.New("the leader has deleted the checkpoint since the search")

// loadNewest sets id and files to those of the checkpoint that find returns. Both are zero if the job has no
// checkpoint.
func (f *follower) loadNewest(ctx context.Context, find func(context.Context) (int64, error)) error {
	newest, err := find(ctx)
	if err != nil {
		return err
	}
	if newest == 0 {
		f.id, f.files = 0, nil
	}
	if newest == f.id {
		return nil
	}
	dir := snapshot.CheckpointDir(f.cfg.Job, newest)
	m, err := snapshot.Load(ctx, f.cfg.Blobs, dir)
	switch {
	case errors.Is(err, storage.ErrNotFound):
		return errOutdated
	case err != nil:
		return err
	}
	f.id, f.files = newest, itemsOf(m.Lineage, dir, m.Files)
	return nil
}

// fetchAll skips the files that the leader has deleted. It returns the first other failure, but tries
// all files, so that one corrupt file does not keep the rest from being copied.
func (f *follower) fetchAll(ctx context.Context, set items) error {
	limit := min(followFiles, storage.Concurrency(f.cfg.Blobs))
	ctx = storage.WithReadAhead(ctx, storage.NewReadAheadOf(followAhead, chunkSize))
	first := make(chan error, 1)
	_ = concurrent.Each(ctx, limit, slices.Collect(maps.Values(set)), func(ctx context.Context, it item) error {
		switch err := f.fetch(ctx, it); {
		case err == nil:
			f.changeLag(func(l *Lag) { l.Bytes -= it.Size })
		case !errors.Is(err, storage.ErrNotFound):
			select {
			case first <- err:
			default:
			}
		}
		return ctx.Err()
	})
	close(first)
	return <-first
}
