//go:build long

package registry_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/connector/kafka/registry"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

type Payment struct {
	Account string
	Cents   int64
}

// A stream processor upstream has copied the headers of its input, and has written the value with the
// usual prefix of five bytes. The value is complete and names its own schema.
func TestValueWithPrefixAndCopiedSchemaHeader(t *testing.T) {
	const schema = `{"type":"record","name":"Payment","fields":[{"name":"Account","type":"string"},{"name":"Cents","type":"long"}]}`
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.HasPrefix(r.URL.Path, "/schemas/ids/") {
			http.NotFound(w, r)
			return
		}
		fmt.Fprintf(w, `{"schema":%q}`, schema)
	}))
	defer server.Close()
	cluster := kfake.MustCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "payments"))
	defer cluster.Close()
	client, err := kgo.NewClient(kgo.SeedBrokers(cluster.ListenAddrs()...))
	expect.NoError(t, err)
	defer client.Close()
	id := []byte{0, 0, 0, 0, 7}
	record := &kgo.Record{Topic: "payments", Value: append(slices.Clone(id), 6, 'a', 'n', 'n', 84), Headers: []kgo.RecordHeader{{Key: "__value_schema_id", Value: id}}}
	expect.NoError(t, client.ProduceSync(t.Context(), record).FirstErr())

	schemas, err := registry.New(sr.URLs(server.URL))
	expect.NoError(t, err)
	values, err := registry.Avro[Payment](schemas)
	expect.NoError(t, err)
	got := streamtest.Run(t, func(j *stream.Job) stream.Stream[string] {
		source := kafka.Source("payments", values, kafka.Brokers(cluster.ListenAddrs()...), kafka.StartAt(kafka.Earliest()), kafka.Until(kafka.Latest()))
		return stream.Map(stream.From(j, "in", source), func(p Payment) string { return fmt.Sprint(p) })
	})
	if want := []string{"{ann 42}"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
