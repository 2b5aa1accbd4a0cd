package console_test

import (
	"context"
	"fmt"
	"os"

	"github.com/weirstream/weir/connector/console"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

// Each line begins with the label and the subtask.
func ExampleSink() {
	err := runner.Run(context.Background(), "example", func(job *stream.Job) {
		stream.To(stream.FromSlice(job, "in", []string{"a"}), "out", console.Sink[string](os.Stdout, "word"))
	}, runner.WithParallelism(1))
	if err != nil {
		fmt.Println(err)
	}
	// Output:
	// word:0> a
}
