package storage

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"path"
	"sync"
	"time"

	"github.com/weirstream/weir/internal/base/backoff"
)

// probeCallers is how many calls of PutIfAbsent a probe sends at once.
const probeCallers = 8

// Probe checks that a storage implements PutIfAbsent atomically. Some servers ignore the condition
// of a write, or check it and write in two separate steps. Probe writes a blob below dir and
// deletes it again. If the error wraps ErrFatal, the storage must not be used.
//
// A storage that limits rewrites would reject concurrent writes, so it gets two writes with a pause.
func Probe(ctx context.Context, b Blobs, dir string) error {
	name := path.Join(dir, "probe-"+rand.Text())
	callers, pause := probeCallers, time.Duration(0)
	if l, ok := b.(RewriteLimiter); ok && l.LimitsRewrites() {
		callers, pause = 1, RewritePause
	}
	won, err := race(ctx, b, name, callers)
	switch {
	case err != nil:
		err = fmt.Errorf("a trial write to %s: %w", b, err)
	case len(won) != 1:
		err = notAtomic(b, fmt.Sprintf("of %d concurrent writes of one name \"only if absent\" %d were accepted", callers, len(won)))
	case pause > 0 && !backoff.Sleep(ctx, pause):
		err = fmt.Errorf("a trial write to %s: %w", b, ctx.Err())
	default:
		err = probeAgain(ctx, b, name, won[0])
	}
	if failed := cleanUp(ctx, b, name, err == nil); failed != nil && err == nil {
		err = fmt.Errorf("a trial delete in %s failed, and the job must be able to delete old checkpoints: %w", b, failed)
	}
	return err
}

// cleanUp deletes the probe's blob, even if ctx is canceled. If the probe has failed, it uses a
// short timeout, so that the client's retries do not delay the report of the failure.
func cleanUp(ctx context.Context, b Blobs, name string, works bool) error {
	timeout := 30 * time.Second
	if !works {
		timeout = 3 * time.Second
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
	defer cancel()
	return b.Delete(ctx, name)
}

// race calls PutIfAbsent concurrently for one name and returns the indexes of the calls that
// succeeded.
func race(ctx context.Context, b Blobs, name string, callers int) (won []int, err error) {
	errs := make([]error, callers)
	var wg sync.WaitGroup
	for i := range errs {
		wg.Go(func() { errs[i] = b.PutIfAbsent(ctx, name, probeContent(i)) })
	}
	wg.Wait()
	var failures []error
	for i, err := range errs {
		switch {
		case err == nil:
			won = append(won, i)
		case !errors.Is(err, ErrExists):
			failures = append(failures, err)
		}
	}
	if len(failures) > 0 {
		return nil, failures[0] // The errors are usually all the same.
	}
	return won, nil
}

const lastProbeContent = "again"

func probeContent(i int) []byte { return fmt.Appendf(nil, "probe %d", i) }

// probeAgain checks that a further PutIfAbsent fails and that the blob still has the winner's
// content.
func probeAgain(ctx context.Context, b Blobs, name string, winner int) error {
	switch err := b.PutIfAbsent(ctx, name, []byte(lastProbeContent)); {
	case err == nil:
		return notAtomic(b, "it replaced a blob that was to be written \"only if absent\"")
	case !errors.Is(err, ErrExists):
		return fmt.Errorf("a trial write to %s: %w", b, err)
	}
	data, err := b.Get(ctx, name)
	switch {
	case err != nil:
		return fmt.Errorf("a trial read from %s: %w", b, err)
	case string(data) == string(probeContent(winner)):
		return nil
	case !wasProbed(string(data)):
		return altered(b, probeContent(winner), data)
	}
	return notAtomic(b, "a rejected write still replaced the blob")
}

// wasProbed reports whether one of the probe's writes had the content.
func wasProbed(content string) bool {
	for i := range probeCallers {
		if content == string(probeContent(i)) {
			return true
		}
	}
	return content == lastProbeContent
}

// altered returns the error for a storage that returns bytes which the probe never wrote.
func altered(b Blobs, wrote, read []byte) error {
	advice := "check the server, and any proxy in front of it"
	if a, ok := b.(interface{ AlteredAdvice() string }); ok && a.AlteredAdvice() != "" {
		advice = a.AlteredAdvice()
	}
	return fmt.Errorf("%s does not return what was written: wrote %q and read %.80q: %s: %w", b, wrote, read, advice, ErrFatal)
}

func notAtomic(b Blobs, how string) error {
	return fmt.Errorf("%s does not support atomic conditional writes: %s. The ledger and the exactly-once guarantee depend on them: "+
		"use a storage that supports them (docs/reference/storages.md lists some), or a newer version of this server: %w", b, how, ErrFatal)
}
