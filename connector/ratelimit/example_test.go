package ratelimit_test

import (
	"context"
	"fmt"

	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/connector/ratelimit"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

// The limit applies to all subtasks together. Its method Set changes it while the job runs.
func ExampleLimit() {
	err := runner.Run(context.Background(), "example", func(job *stream.Job) {
		limited := ratelimit.Limit(datagen.FromSlice([]string{"a", "b"}), ratelimit.PerSecond(5000))
		stream.Print(stream.From(job, "in", limited), "")
	}, runner.WithParallelism(1))
	if err != nil {
		fmt.Println(err)
	}
	// Output:
	// 0> a
	// 0> b
}
