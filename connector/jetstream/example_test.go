package jetstream_test

import (
	"encoding/json"
	"fmt"

	"github.com/nats-io/nats.go"

	"github.com/weirstream/weir/connector/jetstream"
)

type Order struct{ ID, Region string }

// The source takes the region from the subject, and can use two subtasks.
func ExampleSourceFunc() {
	source := jetstream.SourceFunc("ORDERS", func(m *jetstream.Message, emit func(Order, int64)) error {
		order := Order{Region: m.Subject[len("orders."):]}
		if err := json.Unmarshal(m.Data, &order); err != nil {
			return err
		}
		emit(order, m.Millis())
		return nil
	}, jetstream.Subjects("orders.eu", "orders.us"), jetstream.Until(jetstream.Latest()))
	fmt.Println(source.Bounded())
	// Output: true
}

// The sink chooses a subject and a header for each record.
func ExampleSinkFunc() {
	sink := jetstream.SinkFunc("SHIPPED", "", func(o Order, m *jetstream.Message) (err error) {
		m.Subject, m.Header = "shipped."+o.Region, nats.Header{"Order": {o.ID}}
		m.Data, err = json.Marshal(o)
		return err
	}, jetstream.URL("tls://nats.example.com"), jetstream.Credentials("/etc/weir/nats.creds"))
	fmt.Println(sink.Delivery())
	// Output: exactly-once
}
