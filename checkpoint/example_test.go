package checkpoint_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

// This job fails once, restarts, and commits each record once.
func Example() {
	var failed atomic.Bool
	out := collect.NewExactlyOnce[string]()
	err := runner.Run(context.Background(), "example", func(job *stream.Job) {
		job.Checkpoints(checkpoint.Options{Interval: 10 * time.Second, Dir: "memory:"}) // Use a directory in production.
		job.Restarts(checkpoint.FixedDelay{Attempts: 3, Delay: time.Millisecond})
		stream.To(stream.TryMap(stream.FromSlice(job, "in", []string{"a", "b"}), func(v string) (string, error) {
			if v == "b" && !failed.Swap(true) {
				return "", errors.New("temporary failure")
			}
			return v, nil
		}), "out", out)
	}, runner.WithParallelism(1))
	if err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println(out.Values())
	// Output:
	// [a b]
}
