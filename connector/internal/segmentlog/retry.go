package segmentlog

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/internal/retry"
	"github.com/weirstream/weir/storage"
)

const (
	// The pauses between two tries of a call to the publisher or the storage.
	minRetryPause = 20 * time.Millisecond
	maxRetryPause = 5 * time.Second
	// stallTime is how long a try may make no progress before the job reports it.
	stallTime = 15 * time.Second
)

// RetryWatched calls try until it succeeds or fails permanently, or ctx ends. It reports failed tries, and
// tries that neither return nor call progress.
func RetryWatched(ctx context.Context, operation string, try func(progress func()) error) error {
	loop := retry.Loop{Operation: operation, First: minRetryPause, Limit: maxRetryPause}
	return loop.Do(ctx, func(report *connector.Retry) (bool, error) {
		err := watch(report, try)
		return isFatal(err) || errors.Is(err, ErrLost), err
	})
}

// RetryStorage repeats a request to the checkpoint storage until it succeeds or fails permanently, or ctx ends. An outage
// then only delays checkpoints, whose timeout and tolerable failures decide whether the job restarts. A full disk is
// not awaited, because a restart frees the segments that no completed checkpoint needs.
func RetryStorage(ctx context.Context, operation string, request func() error) error {
	loop := retry.Loop{Operation: operation, First: minRetryPause, Limit: maxRetryPause}
	return loop.Do(ctx, func(*connector.Retry) (bool, error) {
		err := request()
		return isFatal(err) || errors.Is(err, syscall.ENOSPC), err
	})
}

func isFatal(err error) bool {
	return errors.Is(err, connector.ErrFatal) || errors.Is(err, storage.ErrFatal)
}

// watch calls try, and marks the operation as failing while try makes no progress.
func watch(report *connector.Retry, try func(progress func()) error) error {
	steps := make(chan struct{}, 1)
	done := make(chan struct{})
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		timer := time.NewTimer(stallTime)
		defer timer.Stop()
		for stalled := false; ; {
			select {
			case <-done:
				return
			case <-timer.C:
				stalled = true
				report.Failed("", fmt.Errorf("the call has made no progress for %v; check whether the destination is blocked", stallTime))
			case <-steps:
				timer.Reset(stallTime)
				if stalled {
					stalled = false
					report.Succeeded()
				}
			}
		}
	}()
	defer func() {
		close(done)
		<-stopped
	}()
	return try(func() {
		select {
		case steps <- struct{}{}:
		default:
		}
	})
}
