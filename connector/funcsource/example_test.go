package funcsource_test

import (
	"context"
	"fmt"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/funcsource"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

// A service sends order numbers to its job. The job drops the number that is sent twice.
func ExampleNew() {
	ctx := context.Background()
	orders := funcsource.New[int]()
	job, err := runner.Start(ctx, "orders", func(j *stream.Job) {
		j.Checkpoints(checkpoint.Options{Dir: checkpoint.Memory, Interval: time.Minute}) // A service needs a directory.
		byNumber := stream.KeyBy(stream.From(j, "orders", orders), func(number int) int { return number })
		stream.To(stream.Dedupe(byNumber, "distinct", 24*time.Hour), "out", connector.Discard[int]())
	})
	if err != nil {
		panic(err)
	}
	for _, number := range []int{1, 2, 1} {
		for orders.Send(ctx, number) != nil { // A service would give up at some point.
		}
	}
	status := job.Status()
	fmt.Println(status.RecordsIn, "in,", status.RecordsOut, "out:", job.Stop(ctx))
	// Output: 3 in, 2 out: <nil>
}
