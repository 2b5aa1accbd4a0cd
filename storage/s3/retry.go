package s3

import (
	"context"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
)

// The SDK's pauses are random, below a bound that doubles from 50 ms, or from 1 s after throttling. Its default of three
// tries thus ends within 150 ms. These values give about 8 s, like the clients of the other clouds, and 20 s after throttling.
const (
	defaultAttempts = 10
	maxPause        = 3 * time.Second
)

// conflicts are the error codes of requests that collided with a concurrent request and should be
// retried. versitygw returns the last code when a write races with the removal of an empty
// directory.
var conflicts = []string{"ConditionalRequestConflict", "OperationAborted", "ExistingObjectIsDirectory"}

// extendRetries returns the storage's retryer. It does not use s3.Options.RetryMaxAttempts, which would also override a
// retryer of the user.
func extendRetries(ctx context.Context, r aws.Retryer, cfg aws.Config) aws.Retryer {
	r = retry.AddWithErrorCodes(shortPauses{r}, conflicts...)
	return retry.AddWithMaxAttempts(r, maxAttempts(ctx, cfg))
}

// maxAttempts returns AWS_MAX_ATTEMPTS, the profile's max_attempts or the default. The SDK ignores both settings,
// because gocloud.dev installs a retryer.
func maxAttempts(ctx context.Context, cfg aws.Config) int {
	type setting interface {
		GetRetryMaxAttempts(context.Context) (int, bool, error)
	}
	for _, source := range cfg.ConfigSources {
		s, ok := source.(setting)
		if !ok {
			continue
		}
		if n, found, err := s.GetRetryMaxAttempts(ctx); err == nil && found && n > 0 {
			return n
		}
	}
	return defaultAttempts
}

// shortPauses limits pauses to maxPause. retry.AddWithMaxBackoffDelay would also raise the first pause to a second.
type shortPauses struct{ aws.Retryer }

func (r shortPauses) RetryDelay(attempt int, cause error) (time.Duration, error) {
	pause, err := r.Retryer.RetryDelay(attempt, cause)
	return min(pause, maxPause), err
}
