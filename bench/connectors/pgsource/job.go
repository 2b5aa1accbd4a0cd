package main

import (
	"context"
	"errors"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector/postgres"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
)

type order struct {
	Customer string
	Cents    int64
	At       time.Time
	Note     string
}

// job stores all orders and serves the amounts of those that the benchmark reads.
type job struct {
	*runner.Handle
	view *table.View[int64, int64]
}

func (b *benchmark) start(ctx context.Context, opts ...runner.Option) (*job, error) {
	view := table.NewView[int64, int64]()
	h, err := runner.Start(ctx, "pgsource", func(j *stream.Job) {
		j.Parallelism(b.parallelism)
		j.Checkpoints(checkpoint.Options{Dir: b.dir, Interval: 5 * time.Second})
		orders := postgres.Table[int64, order](postgres.Open(j, "db", postgres.URL(b.url)), "orders")
		if !b.serveAll {
			orders = table.Filter(orders, func(id int64, _ order) bool { return id == 1 || id == b.changes || id == b.rows })
		}
		table.Serve(table.Map(orders, func(_ int64, o order) int64 { return o.Cents }), "cents", view)
	}, opts...)
	return &job{h, view}, err
}

// await polls until an order has an amount.
func (j *job) await(ctx context.Context, id, cents int64, pause time.Duration) error {
	return j.poll(pause, func() bool {
		got, found, _ := j.view.Get(ctx, id) // A read fails while the job loads.
		return found && got == cents
	})
}

func (j *job) poll(pause time.Duration, done func() bool) error {
	for {
		if done() {
			return nil
		}
		select {
		case <-j.Done():
			return errors.Join(errors.New("the job has ended"), j.Wait())
		case <-time.After(pause):
		}
	}
}
