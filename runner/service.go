package runner

import (
	"context"
	"fmt"
	"sync"

	"github.com/weirstream/weir/internal/engine/worker"
)

// WithService runs serve beside the job, for example an HTTP server that reads a table.View:
//
//	runner.WithService(func(ctx context.Context) error {
//		context.AfterFunc(ctx, func() { server.Close() })
//		return server.ListenAndServe()
//	})
//
// serve starts once the job is built and its options are valid, so it also runs while the job loads, restarts or
// stands by. ctx ends when the job has ended. The runner then waits for serve, and ignores its result. If serve
// fails or panics before that, the job stops with a final snapshot, and its result is that error. If serve
// returns nil, the job continues.
//
// The option may be repeated. Of the commands of [Main], only run starts services, and a dry run does not.
func WithService(serve func(ctx context.Context) error) Option {
	return func(o *options) { o.services = append(o.services, serve) }
}

// startServices runs the services until stop is called, which returns the first failure.
func (x *execution) startServices(ctx context.Context) (stop func() error) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	var (
		running sync.WaitGroup
		failed  sync.Once
		failure error
	)
	for _, serve := range x.services {
		running.Go(func() {
			if err := worker.Guard(func() error { return serve(ctx) }); err != nil && ctx.Err() == nil {
				failed.Do(func() { failure = fmt.Errorf("the service beside the job: %w", err) })
				x.log.Error("a service has failed, so the job stops", "error", err)
				x.tracker.suspend()
				x.engine.Suspend()
			}
		})
	}
	return func() error {
		cancel()
		running.Wait()
		return failure
	}
}
