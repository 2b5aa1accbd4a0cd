// Package retry is the retry loop of the connectors. It reports failed tries in the job's log and status.
package retry

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/backoff"
)

// Loop describes how an operation is retried.
type Loop struct {
	// Operation is a phrase such as "writing to PostgreSQL". Address names the server and may be empty.
	Operation, Address string
	// The pause doubles from First up to Limit. Each pause is up to a fifth longer, at random, so that
	// subtasks which have failed together do not retry together.
	First, Limit time.Duration
}

// Do calls try until it returns a nil error or final, or until ctx ends. try may use report for a call
// that does not return.
func (l Loop) Do(ctx context.Context, try func(report *connector.Retry) (final bool, err error)) error {
	report := connector.NewRetry(ctx, l.Operation)
	defer report.Succeeded()
	for pause := l.First; ; pause += min(pause, l.Limit-pause) {
		final, err := try(report)
		if final || err == nil {
			return err
		}
		if ctx.Err() == nil {
			report.Failed(l.Address, err)
		}
		if !backoff.Sleep(ctx, pause+rand.N(pause/5+1)) {
			return fmt.Errorf("%s: %w; the last try failed: %w", l.Operation, context.Cause(ctx), err)
		}
	}
}
