//go:build long

package kafka

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/internal/testutil/expect"
)

func TestExactlyOnceOnKafka3(t *testing.T) {
	parallel(t)
	for name, versions := range map[string]*kversion.Versions{"3.0": kversion.V3_0_0(), "3.7": kversion.V3_7_0()} {
		t.Run(name, func(t *testing.T) {
			j := newJob(newCluster(t, kfake.MaxVersions(versions)), twoPhase, Witness())
			j.start(1, nil)
			for range 4 {
				j.write(1)
				j.full()
			}
			j.write(1)
			s := j.checkpoint()
			j.write(3)
			j.flush()
			j.crash()
			j.start(1, s) // It commits one transaction and aborts another.
			j.wantExact([]int{5})
		})
	}
}

func TestBrokerWithoutTransactionRequestsIsRefused(t *testing.T) {
	parallel(t)
	c := newCluster(t, kfake.MaxVersions(kversion.V2_8_0()))
	topic := c.topic(1)
	ctx := &connectortest.Context{Ctx: c.deadline(), LineageID: "l", Interval: time.Second}
	sink := Sink(topic, text{}, ExactlyOnce("p"), c.brokers())
	committer, err := sink.NewCommitter(ctx)
	if err != nil {
		t.Fatal(err)
	}
	defer committer.Close()
	_, ofWriter := sink.NewWriter(ctx)
	for _, err := range []error{
		ofWriter,
		committer.Sweep(ctx.Ctx, func() error { return nil }),
		committer.Commit(ctx.Ctx, []committable{{Txn: Transaction{ID: "p-1", EndTxn: endTxnV1}}}),
	} {
		expect.Error(t, err, c.servers[0], "exactly-once delivery needs Kafka 3.0 or newer", "DescribeTransactions")
		wantFatal(t, err, true)
	}
	// This broker has all that the other deliveries need.
	c.mustWrite(writeBatches(c, Sink(topic, text{}, c.brokers()), &connectortest.Context{}, []string{"a"}))
	wantValues(t, c.values(topic), "a")
}

func TestOnlyExactlyOnceNeedsListTransactions(t *testing.T) {
	parallel(t)
	versions := kversion.V3_8_0()
	versions.SetMaxKeyVersion(int16(kmsg.ListTransactions), -1)
	j := newLogJob(newCluster(t, kfake.MaxVersions(versions)))
	j.mustWrite(j.publish(j.sink(), j.store(j.sink(), 1, "a")))
	j.wantPublished("a")

	sink := Sink(j.topic, text{}, ExactlyOnce("p"), j.brokers())
	committer, err := sink.NewCommitter(j.attempt())
	j.mustWrite(err)
	defer committer.Close()
	_, ofWriter := sink.NewWriter(j.attempt())
	for _, err := range []error{ofWriter, committer.Sweep(j.deadline(), func() error { return nil })} {
		expect.Error(t, err, "does not support ListTransactions")
		wantFatal(t, err, true)
	}
}

func TestBrokerWithoutRecordBatchesIsRefused(t *testing.T) {
	parallel(t)
	c := newCluster(t, kfake.MaxVersions(kversion.V0_10_2()))
	_, err := Sink("t", text{}, c.brokers()).NewWriter(&connectortest.Context{Ctx: c.deadline()})
	expect.Error(t, err, "a Kafka sink needs Kafka 3.0 or newer", "Produce v3")
	wantFatal(t, err, true)

	_, err = checkBroker(c.deadline(), &Source("t", text{}, c.brokers()).config.Config, c.client, featureSource)
	expect.Error(t, err, "a Kafka source needs Kafka 3.0 or newer", "Fetch v4")
	wantFatal(t, err, true)
}

func TestCommitOfSecondProtocolOnKafka3IsRefused(t *testing.T) {
	parallel(t)
	c := newV1(t)
	err := c.transactions().Commit(c.deadline(), Transaction{ID: "p-1", EndTxn: endTxnV2})
	expect.Error(t, err, "needs Kafka 4.0 or newer", "EndTxn v5")
	wantFatal(t, err, true)
}

// Before Kafka 3.6, a partition refuses a zombie only if the abort marker has a newer
// epoch. With the first protocol, only InitProducerID writes such a marker.
func TestSweepAbortsByFencingWithTheFirstProtocol(t *testing.T) {
	parallel(t)
	c := newCluster(t, kfake.MaxVersions(kversion.V3_0_0()))
	j := newJob(c)
	j.start(1, nil)
	j.write(1)
	j.flush()
	id := transactionalID("weir.test", twophaseName(j, 0))
	j.crash()
	w := watch(c)
	j.start(1, nil)
	if inits, ends := w.initialised(), w.ended(); !slices.Contains(inits, id) || len(ends) != 0 {
		t.Errorf("the sweep initialized %q and sent %d EndTxn requests", inits, len(ends))
	}
	j.wantExact([]int{0})
}
