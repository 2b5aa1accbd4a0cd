package kafka

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/connector/kafka/internal/client"
)

// feature is something that the connector does, with the oldest version of each request
// that it needs. The check goes by requests and not by release, so that it also fits
// other servers that speak Kafka's protocol.
type feature struct {
	name    string
	release string // The oldest supported release of Kafka with the feature.
	needs   []apiVersion
}

type apiVersion struct {
	key     kmsg.Key
	version int16
}

var (
	featureSource       = feature{"a Kafka source", "3.0", []apiVersion{{kmsg.Fetch, 4}, {kmsg.ListOffsets, 2}}}
	featureSink         = feature{"a Kafka sink", "3.0", []apiVersion{{kmsg.Produce, 3}}}
	featureTransactions = feature{"exactly-once delivery", "3.0", []apiVersion{
		{kmsg.Produce, 3}, {kmsg.InitProducerID, 0}, {kmsg.AddPartitionsToTxn, 0}, {kmsg.EndTxn, 0}, {kmsg.DescribeTransactions, 0},
	}}
	// featureTwoPhase also finds the open transactions of earlier attempts.
	featureTwoPhase       = feature{"exactly-once delivery", "3.0", slices.Concat(featureTransactions.needs, []apiVersion{{kmsg.ListTransactions, 0}})}
	featureTransactionsV2 = feature{"a transaction that was written with transaction.version 2", "4.0", []apiVersion{{kmsg.EndTxn, endTxnV2}}}
)

// brokerAPIs is a broker's ApiVersions response.
type brokerAPIs struct{ *kmsg.ApiVersionsResponse }

// requestAPIs asks any broker for the requests that it supports.
func requestAPIs(ctx context.Context, cl *kgo.Client) (brokerAPIs, error) {
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = "weir", "0"
	resp, err := req.RequestWith(ctx, cl)
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	return brokerAPIs{resp}, err
}

// versions returns the range of versions of a request, or -1 twice if the broker lacks it.
func (b brokerAPIs) versions(key kmsg.Key) (oldest, newest int16) {
	for _, k := range b.ApiKeys {
		if k.ApiKey == int16(key) {
			return k.MinVersion, k.MaxVersion
		}
	}
	return -1, -1
}

func (b brokerAPIs) supports(key kmsg.Key) bool {
	_, newest := b.versions(key)
	return newest >= 0
}

// isKafka4 reports whether the broker is Kafka 4.0 or newer, which added Produce v12.
func (b brokerAPIs) isKafka4() bool {
	_, newest := b.versions(kmsg.Produce)
	return newest >= 12
}

// endTxnVersion returns the version of EndTxn that ends new transactions in the cluster.
func (b brokerAPIs) endTxnVersion() int16 {
	for _, f := range b.FinalizedFeatures {
		if f.Name == "transaction.version" && f.MaxVersionLevel >= 2 {
			return endTxnV2
		}
	}
	return endTxnV1
}

// check returns an error that names the requests that the broker lacks for a feature.
func (b brokerAPIs) check(f feature) error {
	var missing []string
	for _, need := range f.needs {
		if _, newest := b.versions(need.key); newest < need.version {
			missing = append(missing, fmt.Sprintf("%s v%d", need.key.Name(), need.version))
		}
	}
	if len(missing) == 0 {
		return nil
	}
	return fmt.Errorf("%s needs Kafka %s or newer, but the broker does not support %s; upgrade the brokers: %w",
		f.name, f.release, strings.Join(missing, ", "), kerr.UnsupportedVersion)
}

// checkBroker waits for a broker, up to the StartTimeout, and fails fatally if the broker
// does not support the feature.
func checkBroker(ctx context.Context, c *client.Config, cl *kgo.Client, f feature) (apis brokerAPIs, err error) {
	err = c.Await(ctx, "connecting to Kafka", func(ctx context.Context) (err error) {
		if apis, err = requestAPIs(ctx, cl); err != nil {
			return err
		}
		return apis.check(f)
	})
	return apis, err
}
