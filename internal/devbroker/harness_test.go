package devbroker

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// fixture is a broker with a directory. Each start has a new port, so it needs new clients.
type fixture struct {
	*testing.T
	config Config
	broker *Broker
}

func newFixture(t *testing.T, topics map[string]int) *fixture {
	t.Parallel()
	f := &fixture{T: t, config: Config{Dir: t.TempDir(), Topics: topics, Log: func(line string) { t.Log(line) }}}
	f.start()
	t.Cleanup(f.stop)
	return f
}

func (f *fixture) must(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

func (f *fixture) start() {
	f.Helper()
	var err error
	f.broker, err = Start(f.config)
	f.must(err)
}

func (f *fixture) stop() {
	f.Helper()
	if f.broker != nil {
		f.must(f.broker.Close())
		f.broker = nil
	}
}

// crash stops the broker and leaves its files as SIGKILL would: without what Close writes.
func (f *fixture) crash() {
	f.Helper()
	copied := filepath.Join(f.TempDir(), "data")
	f.must(os.CopyFS(copied, os.DirFS(f.config.Dir)))
	f.stop()
	f.must(os.RemoveAll(f.config.Dir))
	f.must(os.Rename(copied, f.config.Dir))
}

func (f *fixture) client() *Client {
	f.Helper()
	c, err := Dial(f.Context(), f.broker.Addr())
	f.must(err)
	f.Cleanup(c.Close)
	return c
}

func (f *fixture) kafka(opts ...kgo.Opt) *kgo.Client {
	f.Helper()
	cl, err := kgo.NewClient(append(opts, kgo.SeedBrokers(f.broker.Addr()), kgo.ProducerLinger(0), kgo.DisableClientMetrics(), kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
	f.must(err)
	f.Cleanup(cl.Close)
	return cl
}

func (f *fixture) produce(topic string, values ...string) {
	f.Helper()
	var records []Record
	for _, v := range values {
		records = append(records, Record{Value: []byte(v)})
	}
	_, err := f.client().Produce(f.Context(), topic, records)
	f.must(err)
}

// begin opens a transaction and writes the i-th value to partition i of topic t.
func (f *fixture) begin(id string, values ...string) *kgo.Client {
	f.Helper()
	cl := f.kafka(kgo.TransactionalID(id))
	f.must(cl.BeginTransaction())
	for i, v := range values {
		f.must(cl.ProduceSync(f.Context(), &kgo.Record{Topic: "t", Partition: int32(i), Value: []byte(v)}).FirstErr())
	}
	return cl
}

// expect compares the committed values of a topic.
func (f *fixture) expect(name string, want ...string) {
	f.Helper()
	c := f.client()
	topic, err := c.Topic(f.Context(), name)
	f.must(err)
	var got []string
	f.must(c.Read(f.Context(), topic, func(records []Record) error {
		for _, r := range records {
			got = append(got, string(r.Value))
		}
		return nil
	}))
	if !slices.Equal(got, want) {
		f.Fatalf("topic %s has %q, want %q", name, got, want)
	}
}
