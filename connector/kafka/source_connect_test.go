package kafka

import (
	"context"
	"encoding/base64"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/splitreader"
	"github.com/weirstream/weir/internal/testutil/expect"
)

type decodingContext struct{ connector.Counter }

func (decodingContext) Context() context.Context { return context.Background() }

type orderKey struct{ ID int64 }

type orderRow struct {
	Total float64
	Note  string
	Days  []time.Time
	Doc   map[string]int
}

// describeRow decodes a record with the key 1.
func describeRow[V any](s *TopicSource[connector.Upsert[orderKey, V]], key, value string) string {
	var batch splitreader.Batch[connector.Upsert[orderKey, V]]
	if err := s.decode(decodingContext{}).one(&kgo.Record{Key: []byte(key), Value: []byte(value)}, eraseBatch(&batch), 1); err != nil {
		return "error: " + err.Error()
	}
	if u := batch.Vals[0]; u.Value != nil {
		return fmt.Sprint("set ", u.Key.ID, *u.Value)
	}
	return fmt.Sprint("delete ", batch.Vals[0].Key.ID)
}

func rowsOf[V any](values codec.Codec[V], opts ...SourceOption) *TopicSource[connector.Upsert[orderKey, V]] {
	return TableSource("t", codec.JSON[orderKey](), values, opts...)
}

const orderSchema = `"type":"struct","fields":[
	{"field":"total","type":"bytes","name":"org.apache.kafka.connect.data.Decimal","parameters":{"scale":"2"}},
	{"field":"days","type":"array","items":{"type":"int32","name":"io.debezium.time.Date"}},
	{"field":"doc","type":"string","name":"io.debezium.data.Json"}]`

func flattened(row string) string { return `{"schema":{` + orderSchema + `},"payload":` + row + `}` }

func enveloped(row string) string {
	return `{"schema":{"type":"struct","name":"shop.orders.Envelope","fields":[{"field":"after",` + orderSchema + `}]},"payload":{"op":"u","after":` + row + `}}`
}

// ownCodec handles the wrapper itself.
type ownCodec struct{ codec.Codec[orderRow] }

func (ownCodec) Decode(src []byte) (orderRow, error) { return orderRow{Note: string(src[:9])}, nil }

func TestRowsOfKafkaConnect(t *testing.T) {
	const key = `{"id":1}`
	type marked struct {
		Deleted string `json:"__deleted"`
	}
	type wrapper struct{ Payload struct{ Total string } }
	rows := rowsOf(codec.JSON[orderRow]())
	events := func(opts ...SourceOption) *TopicSource[connector.Upsert[orderKey, orderRow]] {
		return DebeziumSource("t", codec.JSON[orderKey](), codec.JSON[Debezium[orderRow]](), opts...)
	}
	numbers := strings.ReplaceAll(fmt.Sprint([]byte(defaultPlaceholder)), " ", ",")
	for i, c := range [][2]string{
		{describeRow(events(), key, enveloped(`{"total":"B88=","days":[19783],"doc":"{\"a\":1}"}`)), "set 1 {19.99  [2024-03-01 00:00:00 +0000 UTC] map[a:1]}"},
		{describeRow(events(), key, enveloped(`{"doc":"`+defaultPlaceholder+`"}`)), "REPLICA IDENTITY FULL"},
		{describeRow(events(), key, enveloped(`{"days":`+numbers+`}`)), "REPLICA IDENTITY FULL"},
		{describeRow(events(UnavailableValue("<gone>")), key, enveloped(`{"note":"<gone>"}`)), `the placeholder <gone>`},
		{describeRow(events(UnavailableValue("<gone>")), key, enveloped(`{"note":"is <gone>"}`)), "set 1"},
		{describeRow(events(UnavailableValue("hex:fffe")), key, enveloped(`{"note":"`+base64.StdEncoding.EncodeToString([]byte{255, 254})+`"}`)), "the placeholder"},
		{describeRow(rowsOf(codec.JSON[orderRow](), UnavailableValue(`"`)), key, `{"note":"\""}`), "the placeholder"},

		{describeRow(rows, withSchema(key), flattened(`{"total":"B88=","__deleted":"false"}`)), "set 1 {19.99"},
		{describeRow(rows, withSchema(key), flattened(`{"total":"","__deleted":"true"}`)), "delete 1"},
		{describeRow(rows, withSchema(key), enveloped(`{}`)), "kafka.DebeziumSource"},
		{describeRow(rows, key, `{"total":5,"__deleted":"true"}`), "delete 1"},
		{describeRow(rows, key, `{"__deleted": true}`), "delete 1"},
		{describeRow(rows, key, `{"total":5,"other":{"__deleted":"true"}}`), "set 1 {5"},
		{describeRow(rows, key, `{"total":5,"schema":null,"payload":{"total":6}}`), "set 1 {5"},
		{describeRow(rows, key, `{"total":"B88="}`), "if Debezium writes the topic"},
		{describeRow(rowsOf(codec.JSON[marked]()), key, `{"__deleted":"true"}`), "set 1 {true}"},
		{describeRow(rowsOf(codec.JSON[map[string]string]()), key, `{"__deleted":"true"}`), "set 1 map[__deleted:true]"},
		{describeRow(rowsOf(codec.JSON[wrapper]()), key, flattened(`{"total":"B88="}`)), "set 1 {{B88=}}"},
		{describeRow(rowsOf[orderRow](ownCodec{codec.JSON[orderRow]()}), key, flattened(`{}`)), `set 1 {0 {"schema"`},
	} {
		if !strings.Contains(c[0], c[1]) {
			t.Errorf("case %d: got %q, want %q", i, c[0], c[1])
		}
	}
	for _, row := range []string{`{"total":"B88=","__deleted":"false"}`, `{"days":[19783],"__deleted":"false"}`} {
		for _, got := range []string{describeRow(events(), key, `{"op":"c","after":`+row+`}`), describeRow(rows, key, row)} {
			if !strings.Contains(got, "value.converter.schemas.enable=true") || strings.Contains(got, "codec.") {
				t.Errorf("%s: got %q, want the connector's setting and no field type", row, got)
			}
		}
	}
}

func TestUnavailableValueIsChecked(t *testing.T) {
	for _, text := range []string{"", "hex:", "hex:f"} {
		_, err := rowsOf(codec.JSON[orderRow](), UnavailableValue(text)).NewEnumerator(nil, nil)
		expect.Error(t, err, "kafka.UnavailableValue needs")
	}
	_, err := Source("t", codec.JSON[orderRow](), UnavailableValue("x")).NewEnumerator(nil, nil)
	expect.Error(t, err, "applies only to")
}
