//go:build long

package registry

import (
	"encoding/json"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/stream"
)

func TestSchemaIDInAHeader(t *testing.T) {
	for _, c := range []struct {
		newCodec func(*Registry, ...Option) (codec.Codec[order], error)
		schema   sr.Schema
		payload  string
	}{
		{Avro[order], sr.Schema{Schema: orderSchema}, "\x02a\x0e"},
		{JSON[order], sr.Schema{Schema: "{}", Type: sr.TypeJSON}, `{"ID":"a","Amount":7}`},
	} {
		b := newBroker(t)
		s := newServer(t)
		want := order{"a", 7}
		s.SeedSchema("in-value", 1, 2, c.schema)
		s.Intercept(func(w http.ResponseWriter, r *http.Request) bool {
			return r.URL.Path == guidPath && json.NewEncoder(w).Encode(c.schema) == nil
		})
		values, err := c.newCodec(s.client())
		if err != nil {
			t.Fatal(err)
		}
		b.put(append(prefix(2), c.payload...))
		for id, wantErr := range map[string]string{string(prefix(2)): "", guidPrefix: "", "\x00\x00\x00\x00": "wire format", guidPrefix[:16]: "wire format"} {
			header := kafka.Header{Key: "__value_schema_id", Value: []byte(id)}
			if err := b.client.ProduceSync(t.Context(), &kgo.Record{Topic: "in", Value: []byte(c.payload), Headers: []kgo.RecordHeader{kgo.RecordHeader(header)}}).FirstErr(); err != nil {
				t.Fatal(err)
			}
			var got kafka.Decoded[order]
			err := kafka.WithUndecodable(values)(&kafka.Record{Value: []byte(c.payload), Headers: []kafka.Header{header}}, func(d kafka.Decoded[order], _ int64) { got = d })
			if err != nil || !strings.Contains(got.Err, wantErr) || (got.Value == want) != (wantErr == "") {
				t.Errorf("header %x: got %+v, %v", id, got, err)
			}
		}
		// The header is copied from another record, whose schema may be unknown or of Protobuf.
		copied := []string{string(prefix(2)), guidPrefix, string(prefix(9)), string(prefix(9)) + "\x00", string(prefix(9)) + "\x04\x00\x02"}
		for _, id := range copied {
			data := append(prefix(2), c.payload...)
			r := kafka.Record{Key: data, Headers: []kafka.Header{{Key: "__key_schema_id", Value: []byte(id)}}}
			if got, err := values.Decode(r.KeyWithSchemaID()); got != want || err != nil {
				t.Errorf("copied header %x: the key is %v, %v", id, got, err)
			}
			r.Key = data[:len(data)-1]
			if _, err := values.Decode(r.KeyWithSchemaID()); err == nil || id != string(prefix(2)) && !strings.Contains(err.Error(), "schema id header") {
				t.Errorf("copied header %x: a truncated key gives %v", id, err)
			}
			if err := b.client.ProduceSync(t.Context(), &kgo.Record{Topic: "in", Value: data, Headers: []kgo.RecordHeader{{Key: "__value_schema_id", Value: []byte(id)}}}).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
		run, err := connectortest.StartSource(kafka.Source("in", values, kafka.Brokers(b.servers...), kafka.Until(kafka.Latest()), kafka.SkipUndecodable()), 1, nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		if err := run.Run(limit(t)); err != nil || !slices.Equal(run.Values(), slices.Repeat([]order{want}, 3+len(copied))) {
			t.Errorf("got %v, %v", run.Values(), err)
		}
		run.Close()

		tombstone := kafka.Record{Key: []byte(c.payload), Headers: []kafka.Header{{Key: "__key_schema_id", Value: []byte(guidPrefix)}, {Key: "__value_schema_id", Value: prefix(9)}}}
		if got, err := values.Decode(tombstone.KeyWithSchemaID()); got != want || tombstone.ValueWithSchemaID() != nil {
			t.Errorf("the tombstone has the key %v and the value %x: %v", got, tombstone.ValueWithSchemaID(), err)
		}
		if n := s.count("GET " + guidPath); n != 1 {
			t.Errorf("the schema was fetched %d times", n)
		}
	}
}

// A message takes the ids of its key and value from headers, and the sink writes its own ids before the data.
func TestMessagesUseAndDropSchemaIDs(t *testing.T) {
	const payload = "\x02a\x0e"
	b, s, ctx := newBroker(t), newServer(t), limit(t)
	s.SeedSchema("in-value", 1, 7, sr.Schema{Schema: orderSchema})
	trace := kgo.RecordHeader{Key: "traceparent", Value: []byte("00-0af7-b7ad-01")}
	headers := []kgo.RecordHeader{
		{Key: "__key_schema_id", Value: prefix(7)}, trace, {Key: "__value_schema_id", Value: prefix(7)},
	}
	in := &kgo.Record{Topic: "in", Key: []byte(payload), Value: []byte(payload), Headers: headers}
	expect.NoError(t, b.client.ProduceSync(ctx, in).FirstErr())
	keys := newAvro[order](t, s.client(), Subject("out-key"))
	values := newAvro[order](t, s.client(), Subject("out-value"))
	to := kafka.Brokers(b.servers...)
	jobtest.Run(t, local.Options{Parallelism: 1}, func(j *stream.Job) {
		in := stream.From(j, "in", kafka.MessageSource("in", keys, values, to, kafka.Until(kafka.Latest())))
		stream.To(in, "out", kafka.MessageSink("out", keys, values, to))
	})
	out := b.client.PollFetches(ctx).Records()
	if len(out) != 1 || !reflect.DeepEqual(out[0].Headers, []kgo.RecordHeader{trace}) {
		t.Fatalf("got %+v, want one record with only the trace header", out)
	}
	for _, data := range [][]byte{out[0].Key, out[0].Value} {
		if got, err := values.Decode(data); err != nil || got != (order{"a", 7}) {
			t.Errorf("%x decodes as %v, %v", data, got, err)
		}
	}
}
