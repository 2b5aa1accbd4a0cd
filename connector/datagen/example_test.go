package datagen_test

import (
	"context"
	"fmt"

	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

// Each record is a function of its index, so the source can resume after a restart.
func ExampleSource() {
	err := runner.Run(context.Background(), "example", func(job *stream.Job) {
		stream.Print(stream.From(job, "squares", datagen.Source(3, func(i int64) int64 { return i * i })), "")
	}, runner.WithParallelism(1))
	if err != nil {
		fmt.Println(err)
	}
	// Unordered output:
	// 0> 0
	// 0> 1
	// 0> 4
}
