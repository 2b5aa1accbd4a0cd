//go:build long

package kafka

import (
	"strconv"
	"testing"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/connectortest"
)

func TestExactlyOnceSinkAcceptance(t *testing.T) {
	parallel(t)
	for name, newBroker := range map[string]func(*testing.T) *cluster{
		"V2":   func(t *testing.T) *cluster { return newCluster(t) },
		"V1":   newV1,
		"real": realCluster,
	} {
		t.Run(name, func(t *testing.T) { runSinkSuite(t, newBroker, ExactlyOnce("acceptance")) })
	}
}

func TestAtLeastOnceSinkAcceptance(t *testing.T) {
	parallel(t)
	t.Run("fake", func(t *testing.T) {
		runSinkSuite(t, func(t *testing.T) *cluster { return newCluster(t) }, AtLeastOnce())
	})
	t.Run("real", func(t *testing.T) { runSinkSuite(t, realCluster, AtLeastOnce()) })
}

func TestNoGuaranteeSinkAcceptance(t *testing.T) {
	parallel(t)
	runSinkSuite(t, func(t *testing.T) *cluster { return newCluster(t) }, NoGuarantee())
}

// runSinkSuite runs the acceptance suite with a new topic for each subtest.
func runSinkSuite(t *testing.T, newBroker func(*testing.T) *cluster, delivery SinkOption) {
	connectortest.TestSink(t, func(t *testing.T) connectortest.SinkCase[string, committable] {
		t.Parallel() // Each subtest has its own lineage, so the subtests can share a real broker.
		c := newBroker(t)
		topic := c.topic(2)
		return connectortest.SinkCase[string, committable]{
			Sink:   func() connector.Sink[string, committable] { return Sink(topic, text{}, delivery, c.brokers()) },
			Record: strconv.Itoa,
			Read: func() (numbers []int, err error) {
				for _, value := range c.committed(topic) {
					n, err := strconv.Atoi(value)
					if err != nil {
						return nil, err
					}
					numbers = append(numbers, n)
				}
				return numbers, nil
			},
		}
	})
}
