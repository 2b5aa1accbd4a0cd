package connectortest_test

import (
	"context"
	"fmt"

	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/connector/datagen"
)

// A test runs a source without the engine.
func ExampleStartSource() {
	run, err := connectortest.StartSource(datagen.FromSlice([]string{"a", "b"}), 1, nil, nil)
	if err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println(run.Count(context.Background(), 2), run.Values(), run.Close())
	// Output: <nil> [a b] <nil>
}
