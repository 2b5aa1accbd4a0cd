package hybrid_test

import (
	"context"
	"encoding/json"
	"os"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/connector/hybrid"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

type Order struct{ ID string }

// Orders reads the archive, and then the topic from the offsets in its manifest,
// such as {"orders": {"0": 5120, "1": 4873}}.
func Orders() *hybrid.Source[Order] {
	archive := file.Source("/archive/orders", file.JSONLines[Order]())
	return hybrid.ThenAt(hybrid.New(archive), hybrid.Switch[Order, kafka.Split, kafka.Enumeration]{
		Position: func(context.Context, []byte) ([]byte, error) { return os.ReadFile("/archive/orders/_manifest") },
		Source: func(manifest []byte) (connector.Source[Order, kafka.Split, kafka.Enumeration], error) {
			var offsets map[string]map[int32]int64
			err := json.Unmarshal(manifest, &offsets)
			return kafka.Source("orders", codec.JSON[Order](), kafka.StartAt(kafka.Specific(offsets, kafka.Earliest()))), err
		},
		Endless: true,
	})
}

// This job needs the archive and a Kafka broker.
func ExampleThenAt() {
	runner.Main("orders", func(job *stream.Job) { stream.Print(stream.From(job, "orders", Orders()), "") })
}
