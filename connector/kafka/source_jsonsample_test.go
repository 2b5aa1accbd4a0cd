//go:build long

package kafka

import (
	"errors"
	"testing"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/internal/base/health"
	"github.com/weirstream/weir/internal/testutil/expect"
)

func TestSourceWarnsOfFieldsThatStayZero(t *testing.T) {
	parallel(t)
	type order struct{ UserID string }
	c := newCluster(t)
	topic := c.topic(1)
	c.mustWrite(writeBatches(c, Sink(topic, codec.String(), c.brokers()), &connectortest.Context{}, []string{`{"user_id":"a"}`, `{"payload":{"UserID":"a"}}`}))
	oneByOne := struct{ codec.Codec[order] }{codec.JSON[order]()}
	for _, values := range []codec.Codec[order]{codec.JSON[order](), oneByOne} {
		ctx, log := loggingContext()
		ctx.Ctx = health.NewContext(c.deadline(), health.NewMonitor(ctx.Log)) //nolint:fatcontext // It does not derive from the previous context.
		run, err := connectortest.StartSource(Source(topic, values, Until(Latest()), c.brokers()), 1, nil, ctx)
		if err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(run.Run(c.deadline()), run.Close()); err != nil {
			t.Fatal(err)
		}
		expect.Error(t, errors.New(log.String()), "field UserID", "user_id", "payload", "codec.StrictJSON")
	}
}
