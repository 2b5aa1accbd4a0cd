package registry_test

import (
	"fmt"
	"os"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/connector/kafka/registry"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

// This job needs a broker and a schema registry.
func ExampleAvro() {
	type Payment struct {
		Order    string `avro:"order,alias=id"` // named id in earlier schemas
		Amount   int64  `avro:"amount"`
		Currency string `avro:"currency,default=EUR"` // missing in earlier schemas
	}
	schemas, err := registry.New(sr.URLs("https://registry:8081"), sr.BasicAuth("weir", os.Getenv("REGISTRY_PASSWORD")))
	if err != nil {
		fmt.Println(err)
		return
	}
	payments, err := registry.Avro[Payment](schemas, registry.Subject("large-payments-value"))
	if err != nil {
		fmt.Println(err)
		return
	}
	runner.Main("payments", func(job *stream.Job) {
		in := stream.From(job, "payments", kafka.Source("payments", payments))
		large := stream.Filter(in, func(p Payment) bool { return p.Amount > 1000 })
		stream.To(large, "large", kafka.Sink("large-payments", payments))
	})
}

// This job drops the small withdrawals from a topic with two types of events. It needs a broker and a schema registry.
func ExampleAvroOneOf() {
	type Transfer struct {
		Account string `avro:"account"`
		Cents   int64  `avro:"cents"`
	}
	type AccountEvent struct {
		Deposited *Transfer `record:"bank.Deposited"`
		Withdrawn *Transfer `record:"bank.Withdrawn"`
	}
	schemas, err := registry.New(sr.URLs("https://registry:8081"))
	if err != nil {
		fmt.Println(err)
		return
	}
	events, err := registry.AvroOneOf[AccountEvent](schemas,
		registry.TopicRecordNameStrategy("audit"), registry.SkipUnknownTypes())
	if err != nil {
		fmt.Println(err)
		return
	}
	runner.Main("audit", func(job *stream.Job) {
		in := stream.From(job, "accounts", kafka.Source("accounts", events))
		audited := stream.Filter(in, func(e AccountEvent) bool { return e.Withdrawn == nil || e.Withdrawn.Cents > 1000 })
		stream.To(audited, "audit", kafka.Sink("audit", events))
	})
}
