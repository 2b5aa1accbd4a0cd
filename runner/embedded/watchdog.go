package embedded

import (
	"context"
	"sync"
	"time"
)

// watchdogInterval is how often a running job looks for conditions to warn about.
const watchdogInterval = time.Second

// startWatchdog starts the goroutine that logs retries and dropped records. The
// returned function stops the goroutine and logs the drops that remain.
func (j *Job) startWatchdog() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		for pause(ctx, watchdogInterval) {
			j.health.Check()
		}
	})
	return func() {
		cancel()
		running.Wait()
		j.health.Flush()
	}
}
