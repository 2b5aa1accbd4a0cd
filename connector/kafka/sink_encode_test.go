//go:build long

package kafka

import (
	"errors"
	"math"
	"testing"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/connectortest"
)

func TestDeadLettersFollowPointers(t *testing.T) {
	parallel(t)
	type offer struct{ Price *float64 }
	c := newCluster(t)
	topic, dead := c.topic(1), c.topic(1)
	offers := []offer{{new(math.NaN())}}
	refuse := func(offer, *Record) error { return errors.New("no price") }
	c.mustWrite(writeBatches(c, Sink(topic, codec.JSON[offer](), DeadLetterTopic(dead), c.brokers()), &connectortest.Context{}, offers))
	c.mustWrite(writeBatches(c, SinkFunc(topic, refuse, DeadLetterTopic(dead), c.brokers()), &connectortest.Context{}, offers))
	wantValues(t, c.values(dead), "{Price:&NaN}", "{Price:&NaN}")
}
