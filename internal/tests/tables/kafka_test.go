//go:build long

package tables

import (
	"fmt"
	"testing"

	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"
	"github.com/twmb/franz-go/pkg/sr/srfake"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/connector/kafka/kafkatest"
	"github.com/weirstream/weir/connector/kafka/registry"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/tabletest"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/table"
)

func readTable(t *testing.T, b *kafkatest.Broker, source *kafka.TopicSource[upsert]) ([]upsert, error) {
	out := collect.New[upsert]()
	err := runner.Run(t.Context(), "read", func(j *stream.Job) { table.To(table.From(j, "in", source), "out", out) },
		runner.WithOption("kafka.bootstrap.servers", b.Addr()), runner.WithParallelism(2))
	return out.Values(), err
}

func TestTableTravelsThroughKafka(t *testing.T) {
	t.Parallel()
	b := kafkatest.Start(t)
	in := streamtest.NewSource[item](t)
	h := tabletest.NewHistory(0)
	b.CreateTopic("orders", 3)
	b.CreateTopic("logged", 3)
	keys := codec.Int64()
	values := codec.JSON[item]()
	end := kafka.Until(kafka.Latest())
	job := streamtest.Start(t, func(j *stream.Job) stream.Stream[item] {
		s := in.Stream(j, "in")
		orders := tabletest.Latest(s, "orders")
		table.To(orders, "out", kafka.TableSink("orders", keys, values, kafka.Brokers(b.Addr())))
		table.To(orders, "logged", kafka.TableSink("logged", keys, values, kafka.Brokers(b.Addr())).WriteAhead("log"))
		return s
	})
	for round := range 4 {
		in.Push(h.Changes(h.Orders, 100, 30, 9)...)
		if round == 2 {
			job.Crash()
			job.Restore(streamtest.Parallelism(2))
		}
		job.Checkpoint()
	}
	in.End()
	job.Wait()
	for _, topic := range []string{"orders", "logged"} {
		got, err := readTable(t, b, kafka.TableSource(topic, keys, values, end))
		expect.NoError(t, err)
		tabletest.ExpectRows(t, got, h.Orders)
	}

	b.Produce("orders", "{}")
	_, err := readTable(t, b, kafka.TableSource("orders", keys, values, end))
	expect.Error(t, err, "has no key", "kafka.SkipUndecodable", "bad-records.in.dir")
	got, err := readTable(t, b, kafka.TableSource("orders", keys, values, end, kafka.SkipUndecodable()))
	expect.NoError(t, err)
	tabletest.ExpectRows(t, got, h.Orders)
}

func TestDebeziumInAvro(t *testing.T) {
	t.Parallel()
	const schema = `{"type":"record","name":"Envelope","namespace":"shop.public.orders","fields":[
		{"name":"before","type":["null",{"type":"record","name":"Value","fields":[{"name":"id","type":"int"},{"name":"text","type":["null","string"]},
			{"name":"ref","type":"long","default":0},{"name":"n","type":"long","default":0},{"name":"deleted","type":"boolean","default":false}]}]},
		{"name":"after","type":["null","Value"]},
		{"name":"source","type":{"type":"record","name":"Source","fields":[{"name":"lsn","type":"long"}]}},
		{"name":"op","type":"string"}]}`
	b, fake := kafkatest.Start(t), srfake.New()
	defer fake.Close()
	fake.SeedSchema("orders-value", 1, 1, sr.Schema{Schema: schema})
	b.CreateTopic("orders", 1)
	client, err := kgo.NewClient(kgo.SeedBrokers(b.Addr()))
	expect.NoError(t, err)
	defer client.Close()
	produce := func(id int32, op, side, text string) {
		event := map[string]any{"before": nil, "after": nil, "source": map[string]any{"lsn": 1}, "op": op}
		event[side] = map[string]any{"id": id, "text": text}
		value, err := avro.MustParse(schema).AppendEncode([]byte{0, 0, 0, 0, 1}, event)
		expect.NoError(t, err)
		expect.NoError(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Key: fmt.Append(nil, id), Value: value}).FirstErr())
	}
	r, err := registry.New(sr.URLs(fake.URL()))
	expect.NoError(t, err)
	values, err := registry.Avro[kafka.Debezium[item]](r)
	expect.NoError(t, err)
	source := kafka.DebeziumSource("orders", codec.JSON[int64](), values, kafka.Until(kafka.Latest()))
	produce(1, "r", "after", "a")
	produce(2, "c", "after", "b")
	produce(1, "u", "after", "c")
	produce(2, "d", "before", "b")
	got, err := readTable(t, b, source)
	expect.NoError(t, err)
	tabletest.ExpectRows(t, got, rows{1: {ID: 1, Text: "c"}})

	produce(1, "u", "after", "__debezium_unavailable_value")
	_, err = readTable(t, b, source)
	expect.Error(t, err, "at offset 4", "REPLICA IDENTITY FULL")
}

func TestRegistryRowsThatAreMarkedAsDeleted(t *testing.T) {
	t.Parallel()
	type row struct{ Text string }
	const schema = `{"type":"record","name":"Value","fields":[{"name":"text","type":"string"},{"name":"__deleted","type":["null","string"]}]}`
	fake := srfake.New()
	defer fake.Close()
	fake.SeedSchema("avro-value", 1, 1, sr.Schema{Schema: schema})
	fake.SeedSchema("json-value", 1, 2, sr.Schema{Type: sr.TypeJSON, Schema: `{"type":"object","properties":{"text":{},"__deleted":{}}}`})
	r, err := registry.New(sr.URLs(fake.URL()))
	expect.NoError(t, err)
	inAvro, err := registry.Avro[row](r)
	expect.NoError(t, err)
	inJSON, err := registry.JSON[row](r)
	expect.NoError(t, err)
	for _, values := range []codec.Codec[row]{inAvro, inJSON} {
		topic := newTopic(t, "compact")
		for i, mark := range []string{"false", "false", "true"} {
			value := fmt.Appendf([]byte{0, 0, 0, 0, 2}, `{"text":"a","__deleted":%q}`, mark)
			if values.Format() == inAvro.Format() {
				value, err = avro.MustParse(schema).AppendEncode([]byte{0, 0, 0, 0, 1}, map[string]any{"text": "a", "__deleted": mark})
				expect.NoError(t, err)
			}
			topic.put(&kgo.Record{Key: fmt.Append(nil, i%2), Value: value})
		}
		out := collect.New[connector.Upsert[int64, row]]()
		source := kafka.TableSource("rows", codec.JSON[int64](), values, kafka.Brokers(topic.addr), kafka.Until(kafka.Latest()))
		expect.NoError(t, runner.Run(t.Context(), "read", func(j *stream.Job) { table.To(table.From(j, "in", source), "out", out) }))
		got := map[int64]row{}
		for _, u := range out.Values() {
			delete(got, u.Key)
			if u.Value != nil {
				got[u.Key] = *u.Value
			}
		}
		if len(got) != 1 || got[1].Text != "a" {
			t.Errorf("%s: got %v, want only row 1", values.Format().ID, got)
		}
	}
}
