//go:build long

package reports

import (
	"encoding/binary"
	"strconv"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"
	"github.com/twmb/franz-go/pkg/sr/srfake"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/codec/protobuf"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/connector/kafka/kafkatest"
	"github.com/weirstream/weir/connector/kafka/registry"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/stream"
)

// topicWith starts a broker whose topic "in" has one record.
func topicWith(t *testing.T, key, value string) kafka.SourceOption {
	broker := kafkatest.Start(t)
	broker.CreateTopic("in", 1)
	client, err := kgo.NewClient(kgo.SeedBrokers(broker.Addr()))
	expect.NoError(t, err)
	defer client.Close()
	expect.NoError(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: "in", Key: []byte(key), Value: []byte(value)}).FirstErr())
	return kafka.Brokers(broker.Addr())
}

// withSchema returns a registry in which the schema has the id 1.
func withSchema(t *testing.T, schema sr.Schema) *registry.Registry {
	server := srfake.New()
	t.Cleanup(server.Close)
	server.SeedSchema("in-value", 1, 1, schema)
	schemas, err := registry.New(sr.URLs(server.URL()))
	expect.NoError(t, err)
	return schemas
}

func readValue[T any](t *testing.T, values codec.Codec[T], value string) func(*stream.Job) {
	source := kafka.Source("in", values, topicWith(t, markedText, value))
	return func(j *stream.Job) { discard(stream.From(j, "op", source), "out") }
}

func TestCodecsOfKafka(t *testing.T) {
	t.Parallel()
	const schemaID = "\x00\x00\x00\x00\x01"
	type amount struct{ Cents int8 }
	type id struct{ ID int8 }
	avro := func(t *testing.T) func(*stream.Job) {
		values, err := registry.Avro[amount](withSchema(t, sr.Schema{Schema: `{"type":"record","name":"amount","fields":[{"name":"Cents","type":"long"}]}`}))
		expect.NoError(t, err)
		cents, err := strconv.ParseInt(marker, 10, 64)
		expect.NoError(t, err)
		return readValue(t, values, string(binary.AppendVarint([]byte(schemaID), cents)))
	}
	json := func(t *testing.T) func(*stream.Job) {
		values, err := registry.JSON[amount](withSchema(t, sr.Schema{Type: sr.TypeJSON, Schema: `{"type":"object","properties":{"Cents":{"type":"integer"}}}`}))
		expect.NoError(t, err)
		return readValue(t, values, schemaID+badJSON["number"].value)
	}
	message := func(t *testing.T) func(*stream.Job) {
		return readValue(t, protobuf.JSON(new(descriptorpb.FieldDescriptorProto)), `{"number":`+marker+`}`)
	}
	debezium := func(key, value string) func(*testing.T) func(*stream.Job) {
		return func(t *testing.T) func(*stream.Job) {
			source := kafka.DebeziumSource("in", codec.JSON[id](), codec.JSON[kafka.Debezium[amount]](), topicWith(t, key, value))
			return func(j *stream.Job) { discard(stream.From(j, "op", source), "out") }
		}
	}
	searchForMarker(t, map[string]leakScenario{
		"registry Avro": {avro, `column "Cents"`, true},
		"registry JSON": {json, "Cents of type int8", true},
		"Protobuf JSON": {message, "invalid value", true},
		"Debezium key":  {debezium(`{"id":`+marker+`}`, `{"op":"c","after":{"cents":1}}`), "int8", true},
		"Debezium row":  {debezium(`{"id":1}`, `{"op":"c","after":{"cents":`+marker+`}}`), "int8", true},
	})
}
