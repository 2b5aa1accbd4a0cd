package protoschema_test

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/connector/kafka/registry"
	"github.com/weirstream/weir/connector/kafka/registry/protoschema"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

// This job reads Protobuf and writes JSON. It needs a broker and a schema registry.
func ExampleNew() {
	type Summary struct {
		Fields int `json:"fields"`
	}
	schemas, err := registry.New(sr.URLs("http://registry:8081"))
	if err != nil {
		fmt.Println(err)
		return
	}
	orders, err := protoschema.New(schemas, &structpb.Struct{}) // Pass your generated message.
	if err != nil {
		fmt.Println(err)
		return
	}
	summaries, err := registry.JSON[Summary](schemas, registry.Subject("summaries-value"))
	if err != nil {
		fmt.Println(err)
		return
	}
	runner.Main("summaries", func(job *stream.Job) {
		in := stream.From(job, "orders", kafka.Source("orders", orders))
		out := stream.Map(in, func(o *structpb.Struct) Summary { return Summary{len(o.GetFields())} })
		stream.To(out, "summaries", kafka.Sink("summaries", summaries))
	})
}
