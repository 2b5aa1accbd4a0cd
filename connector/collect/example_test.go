package collect_test

import (
	"context"
	"fmt"

	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

// A test collects the output of a job.
func ExampleNew() {
	out := collect.New[string]()
	err := runner.Run(context.Background(), "example", func(job *stream.Job) {
		stream.To(stream.FromSlice(job, "in", []string{"a", "b"}), "out", out)
	}, runner.WithParallelism(1))
	if err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println(out.Values())
	// Output:
	// [a b]
}
