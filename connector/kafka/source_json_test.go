//go:build long

package kafka

import (
	"errors"
	"testing"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/internal/testutil/expect"
)

func TestRecordThatLeavesAFieldZeroIsUndecodable(t *testing.T) {
	parallel(t)
	type order struct{ UserID string }
	c := newCluster(t)
	topic := c.topic(1)
	c.mustWrite(writeBatches(c, Sink(topic, codec.String(), c.brokers()), &connectortest.Context{}, []string{`{"userId":"a"}`, `{"user_id":"a"}`}))
	values, opts := codec.JSON[order](), []SourceOption{Until(Latest()), c.brokers()}
	decode := func(r *Record, emit func(order, int64)) error {
		v, err := values.Decode(r.Value)
		emit(v, connector.NoTimestamp)
		return err
	}
	for _, err := range []error{
		errorOfReading(c, Source(topic, values, opts...)),
		errorOfReading(c, Source[order](topic, struct{ codec.Codec[order] }{values}, opts...)),
		errorOfReading(c, SourceFunc(topic, decode, opts...)),
		errorOfReading(c, MessageSource(topic, codec.Bytes(), values, opts...)),
	} {
		expect.Error(t, err, "offset 1", "field UserID", `json:"user_id"`)
	}
}

func errorOfReading[T any](c *cluster, source *TopicSource[T]) error {
	run, err := connectortest.StartSource(source, 1, nil, nil)
	if err != nil {
		return err
	}
	return errors.Join(run.Run(c.deadline()), run.Close())
}
