//go:build long

package kafka

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/testutil/expect"
)

// The search follows two keys at a time, so it needs several scans.
func TestSearchForTransactionalRows(t *testing.T) {
	t.Parallel()
	fake, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "rows"))
	expect.NoError(t, err)
	defer fake.Close()
	c := newSinkConfig("rows", []SinkOption{Brokers(fake.ListenAddrs()[0])})
	open := func(opts ...kgo.Opt) *kgo.Client {
		cl, err := kgo.NewClient(append(opts, kgo.SeedBrokers(fake.ListenAddrs()...))...)
		expect.NoError(t, err)
		t.Cleanup(cl.Close)
		return cl
	}
	plain, transactional := open(), open(kgo.TransactionalID("rows"))
	write := func(cl *kgo.Client, value []byte, keys string) {
		for _, key := range []byte(keys) {
			expect.NoError(t, cl.ProduceSync(t.Context(), &kgo.Record{Topic: "rows", Key: []byte{key}, Value: value}).FirstErr())
		}
	}
	transact := func(end kgo.TransactionEndTry, value []byte, keys string) {
		expect.NoError(t, transactional.BeginTransaction())
		write(transactional, value, keys)
		expect.NoError(t, transactional.EndTransaction(t.Context(), end))
	}
	want := func(want bool) {
		t.Helper()
		readers, err := locatePartitions(t.Context(), &c.Config, plain, "rows", func(int32) bool { return true })
		expect.NoError(t, err)
		if got, err := readers[0].hasTransactionalRow(t.Context(), 2); got != want || err != nil {
			t.Fatalf("got %t, %v; want %t", got, err, want)
		}
	}
	row := []byte("row")
	write(plain, row, "x")
	transact(kgo.TryAbort, row, "y")
	want(false)
	transact(kgo.TryCommit, row, "abcde")
	write(plain, nil, "abcd")
	want(true)
	transact(kgo.TryAbort, nil, "e")
	want(true)
	transact(kgo.TryCommit, nil, "e")
	want(false)
}
