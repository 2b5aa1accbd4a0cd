package kafka

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/connector/kafka/internal/client"
	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/testutil/testparallel"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) {
	testparallel.AtLeast(8)
	goleak.VerifyTestMain(m)
}

// shortTimeout is a timeout that a test expects to expire. The requests before the one
// that hangs must finish within it too, even under the race detector on a busy machine.
const shortTimeout = 3 * time.Second

// parallel marks a test as parallel if every test has its own in-process broker. A real
// broker is shared, and the tests list and abort the open transactions on it.
func parallel(t *testing.T) {
	if os.Getenv("WEIR_KAFKA") == "" {
		t.Parallel()
	}
}

// protocols runs a test with both transaction protocols, and on a real broker
// if there is one. With the older protocol, only the client fetches.
func protocols(t *testing.T, test func(t *testing.T, c *cluster)) {
	t.Run("V2", func(t *testing.T) { test(t, newCluster(t)) })
	t.Run("V1", func(t *testing.T) { test(t, newV1(t).fetchByClient()) })
	t.Run("real", func(t *testing.T) { test(t, realCluster(t)) })
}

// cluster is a broker to test with; fake is nil for a real one.
type cluster struct {
	*testing.T
	fake    *kfake.Cluster
	servers []string
	client  *kgo.Client
	adm     *kadm.Client
	// byClient is true if sources do not fetch directly. WEIR_KAFKA_BY_CLIENT sets it for all tests.
	byClient bool
}

func (c *cluster) fetchByClient() *cluster {
	c.byClient = true
	return c
}

// recordHook is a hook that needs the client's own fetches.
type recordHook struct{}

func (recordHook) OnFetchRecordUnbuffered(*kgo.Record, bool) {}

func newCluster(t *testing.T, opts ...kfake.Opt) *cluster {
	t.Helper()
	fake, err := kfake.NewCluster(append([]kfake.Opt{kfake.NumBrokers(1)}, opts...)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(fake.Close)
	return connect(t, &cluster{T: t, fake: fake, servers: fake.ListenAddrs()})
}

func realCluster(t *testing.T) *cluster {
	t.Helper()
	server := os.Getenv("WEIR_KAFKA")
	if server == "" {
		t.Skip("set WEIR_KAFKA=host:port to run on a real broker")
	}
	return connect(t, &cluster{T: t, servers: []string{server}})
}

func connect(t *testing.T, c *cluster) *cluster {
	t.Helper()
	cl, err := kgo.NewClient(kgo.SeedBrokers(c.servers...), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cl.Close)
	c.client, c.adm = cl, kadm.NewClient(cl)
	c.byClient = c.byClient || os.Getenv("WEIR_KAFKA_BY_CLIENT") != ""
	return c
}

var topics atomic.Int64

// topic creates a topic with a unique name.
func (c *cluster) topic(partitions int32) string {
	c.Helper()
	name := fmt.Sprintf("t%d-%d", time.Now().UnixNano(), topics.Add(1))
	c.create(name, partitions)
	return name
}

func (c *cluster) create(name string, partitions int32) {
	c.Helper()
	// Many tests write timestamps of 1970, which a real broker would delete at its next retention check.
	if _, err := c.adm.CreateTopic(c.Context(), partitions, 1, map[string]*string{"retention.ms": new("-1")}, name); err != nil {
		c.Fatal(err)
	}
}

// put writes values to a partition, outside of transactions.
func (c *cluster) put(topic string, part int32, vals ...string) {
	c.Helper()
	for _, v := range vals {
		c.record(&kgo.Record{Topic: topic, Partition: part, Value: []byte(v)})
	}
}

func (c *cluster) record(r *kgo.Record) {
	c.Helper()
	if err := c.client.ProduceSync(c.Context(), r).FirstErr(); err != nil {
		c.Fatal(err)
	}
}

// transaction writes values in a transaction of their own and ends it, or
// leaves it open.
func (c *cluster) transaction(topic string, end string, vals ...string) {
	c.Helper()
	id := fmt.Sprintf("upstream-%d-%d", time.Now().UnixNano(), topics.Add(1))
	cl, err := kgo.NewClient(kgo.SeedBrokers(c.servers...), kgo.TransactionalID(id), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		c.Fatal(err)
	}
	defer cl.Close()
	if err := cl.BeginTransaction(); err != nil {
		c.Fatal(err)
	}
	for _, v := range vals {
		if err := cl.ProduceSync(c.Context(), &kgo.Record{Topic: topic, Value: []byte(v)}).FirstErr(); err != nil {
			c.Fatal(err)
		}
	}
	if end == "open" {
		return
	}
	c.endTransaction(cl, end == "commit")
}

// endTransaction ends the transaction of a client, and waits until consumers can see the outcome. A real
// broker answers before it has written the control records, and the last stable offset moves only then.
func (c *cluster) endTransaction(cl *kgo.Client, commit kgo.TransactionEndTry) {
	c.Helper()
	err := cl.EndTransaction(c.deadline(), commit)
	if err != nil {
		c.Fatal(err)
	}
	if c.fake != nil {
		return
	}
	producer, _, err := cl.ProducerID(c.deadline())
	if err != nil {
		c.Fatal(err)
	}
	c.eventually(func() bool {
		ending, err := c.adm.ListTransactions(c.Context(), []int64{producer}, []string{"PrepareCommit", "PrepareAbort"})
		return err == nil && len(ending) == 0
	})
}

// eventually waits for a change that brokers apply asynchronously.
func (c *cluster) eventually(done func() bool) {
	c.Helper()
	for ctx := c.deadline(); !done(); {
		if !backoff.Sleep(ctx, minPause) {
			c.Fatal("the brokers did not reach the expected state")
		}
	}
}

// committed reads a topic up to its last stable offset.
func (c *cluster) committed(topic string) []string {
	c.Helper()
	run, err := connectortest.StartSource(Source(topic, text{}, Until(Latest()), c.brokers()), 1, nil, nil)
	if err != nil {
		c.Fatal(err)
	}
	defer run.Close()
	if err := run.Run(c.deadline()); err != nil {
		c.Fatal(err)
	}
	return run.Values()
}

// blocked reports whether an open transaction blocks read_committed consumers of a topic.
func (c *cluster) blocked(topic string) bool {
	c.Helper()
	stable, err := c.adm.ListCommittedOffsets(c.Context(), topic)
	if err != nil {
		c.Fatal(err)
	}
	ends, err := c.adm.ListEndOffsets(c.Context(), topic)
	if err != nil {
		c.Fatal(err)
	}
	held := false
	ends.Each(func(o kadm.ListedOffset) {
		s, _ := stable.Lookup(o.Topic, o.Partition)
		held = held || s.Offset < o.Offset
	})
	return held
}

func (c *cluster) brokers() ClientOption {
	brokers, hook := Brokers(c.servers...), Client()
	if c.byClient {
		hook = Client(kgo.WithHooks(recordHook{}))
	}
	return ClientOption{func(config *client.Config) { brokers.apply(config); hook.apply(config) }}
}

// deadline returns a context whose timeout ends a test that hangs.
func (c *cluster) deadline() context.Context { return deadline(c.T) }

func deadline(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 60*time.Second)
	t.Cleanup(cancel)
	return ctx
}

func wantValues(t *testing.T, got []string, want ...string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func numbers(from, n int) []string {
	vals := make([]string, n)
	for i := range vals {
		vals[i] = strconv.Itoa(from + i)
	}
	return vals
}

// text is a string codec that rejects values beginning with "bad".
type text struct{}

func (text) Append(dst []byte, v string) ([]byte, error) {
	if strings.HasPrefix(v, "bad") {
		return dst, errors.New("a bad value")
	}
	return append(dst, v...), nil
}

func (text) Decode(src []byte) (string, error) {
	switch {
	case src == nil:
		return "<nil>", nil
	case strings.HasPrefix(string(src), "bad"):
		return "", errors.New("a bad value")
	case strings.HasPrefix(string(src), "panic"):
		panic("boom")
	}
	return string(src), nil
}

func (text) Format() codec.Format { return codec.Format{ID: "text", Version: 1} }

func v1() kfake.Opt { return kfake.MaxVersions(kversion.V3_8_0()) }

func newV1(t *testing.T) *cluster { return newCluster(t, v1()) }
