package jetstream

import (
	"context"
	"errors"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/internal/retry"
)

const (
	// The pauses between two tries.
	minRetryPause = 20 * time.Millisecond
	maxRetryPause = time.Second
	// doubtTime is how long a doubtful error may last.
	doubtTime = 5 * time.Second
)

// doubtful is an error that is final if it lasts. Servers that start or elect a leader may cause it for a moment.
type doubtful struct{ error }

// patience follows the results of one repeated operation.
type patience struct{ doubtfulSince time.Time }

// judge returns the result of a try, as a fatal error if it has been doubtful for too long.
func (p *patience) judge(err error) error {
	switch _, isDoubtful := errors.AsType[doubtful](err); {
	case !isDoubtful:
		p.doubtfulSince = time.Time{}
	case p.doubtfulSince.IsZero():
		p.doubtfulSince = time.Now()
	case time.Since(p.doubtfulSince) >= doubtTime:
		return connector.Fatal(err)
	}
	return err
}

// persist calls try until it succeeds or fails permanently, or ctx ends.
func (c *clientConfig) persist(ctx context.Context, operation string, try func() error) error {
	var p patience
	loop := retry.Loop{Operation: operation, Address: c.address, First: minRetryPause, Limit: maxRetryPause}
	return loop.Do(ctx, func(*connector.Retry) (bool, error) {
		err := p.judge(try())
		return errors.Is(err, connector.ErrFatal), err
	})
}
