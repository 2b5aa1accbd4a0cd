package hybrid_test

import (
	"context"
	"fmt"

	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/connector/hybrid"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

// The second source starts when the first has ended.
func ExampleThen() {
	err := runner.Run(context.Background(), "example", func(job *stream.Job) {
		chain := hybrid.Then(hybrid.New(datagen.FromSlice([]string{"history"})), datagen.FromSlice([]string{"live"}))
		stream.Print(stream.From(job, "orders", chain), "")
	}, runner.WithParallelism(1))
	if err != nil {
		fmt.Println(err)
	}
	// Output:
	// 0> history
	// 0> live
}
