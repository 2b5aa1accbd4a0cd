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
// serve can read the job's keyed state through [HandleOf].
//
// The option may be repeated. Of the commands of [Main], only run starts services, and a dry run does not. A job on
// Flink has no services, and the commands that ship it warn of this option.
func WithService(serve func(ctx context.Context) error) Option {
	return func(o *options) { o.services = append(o.services, serve) }
}

// HandleOf returns the handle of the job for the context of a service, or for a context derived from it; see
// [WithService]. For any other context it returns nil. The context of an HTTP request is derived from that of the
// service only if the server's BaseContext returns it.
//
//	runner.WithService(func(ctx context.Context) error {
//		job := runner.HandleOf(ctx)
//		...
//		total, found, err := runner.Value[int64](r.Context(), job, "totals", "sum", "ann")
//
// The handle is valid for all restarts of the job. While the job starts, restarts or stands by, reads return
// state.ErrNotReady; [Handle.WaitRunning] waits for the job. The service may also stop the job or wait for it: for this
// handle, the job has ended just before the context of the service ends, and its result omits the errors of services.
func HandleOf(ctx context.Context) *Handle {
	h, _ := ctx.Value(handleKey{}).(*Handle)
	return h
}

type handleKey struct{}

var errCanceledByService = fmt.Errorf("a service has cancelled the job: %w", context.Canceled)

// startServices runs the services until stop is called with the result of the job. stop returns the first failure of a service.
func (x *execution) startServices(ctx context.Context, cancelJob context.CancelCauseFunc) (stop func(result error) error) {
	// The handle of Start ends only after the services, so a service that waited on it would wait for itself.
	h := &Handle{x: x, cancel: func() { cancelJob(errCanceledByService) }, done: make(chan struct{})}
	ctx = context.WithValue(ctx, handleKey{}, h)
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	var (
		running sync.WaitGroup
		failed  sync.Once
		failure error
	)
	for _, serve := range x.services {
		running.Go(func() {
			if err := worker.Guard(func() error { return serve(ctx) }); err != nil && !h.hasEnded() {
				failed.Do(func() { failure = fmt.Errorf("the service beside the job: %w", err) })
				x.log.Error("a service has failed, so the job stops", "error", err)
				x.tracker.suspend()
				x.engine.Suspend()
			}
		})
	}
	return func(result error) error {
		h.err = result
		close(h.done)
		cancel()
		running.Wait()
		return failure
	}
}
