//go:build long

package kafka

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/health"
)

// monitored is a context whose retries a test can see.
type monitored struct {
	*cluster
	ctx     context.Context
	monitor *health.Monitor
}

func (c *cluster) monitored() monitored {
	m := health.NewMonitor(slog.New(slog.DiscardHandler))
	return monitored{c, health.NewContext(c.deadline(), m), m}
}

// awaitProblem waits until the operation is reported with the broker's address and the cause.
func (m monitored) awaitProblem(operation, cause string) {
	m.Helper()
	for {
		problems := m.monitor.Problems()
		for _, p := range problems {
			if p.Operation == operation && p.Address == m.servers[0] && strings.Contains(p.Cause, cause) {
				return
			}
		}
		if !backoff.Sleep(m.ctx, minPause) {
			m.Errorf("%q is not reported with %q; the last problems: %+v", operation, cause, problems)
			return
		}
	}
}

func (m monitored) awaitNoProblem() {
	m.Helper()
	for len(m.monitor.Problems()) > 0 && backoff.Sleep(m.ctx, minPause) {
	}
	if m.ctx.Err() != nil {
		m.Error("a problem is still reported")
	}
}

// faultUntil is fault for all requests until the returned function is called.
func faultUntil(c *kfake.Cluster, key kmsg.Key, answer func(kmsg.Request) kmsg.Response) (heal func()) {
	var healed atomic.Bool
	c.ControlKey(int16(key), func(req kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		if healed.Load() {
			return nil, nil, false
		}
		if resp := answer(req); resp != nil {
			return resp, nil, true
		}
		return nil, errors.New("fault"), true
	})
	return func() { healed.Store(true) }
}

func TestRetriesAreReported(t *testing.T) {
	parallel(t)
	for _, test := range []struct {
		operation, cause string
		key              kmsg.Key
		answer           func(kmsg.Request) kmsg.Response
	}{
		{"listing Kafka transactions", "", kmsg.ListTransactions, listTransactions(kerr.CoordinatorLoadInProgress)},
		{"reading the settings of a Kafka topic", "", kmsg.DescribeConfigs, lost},
		{"beginning a Kafka transaction", "no answer", kmsg.InitProducerID, initProducerID(kerr.ConcurrentTransactions)},
		{"writing to Kafka", "NOT_ENOUGH_REPLICAS", kmsg.Produce, refuseProduce(kerr.NotEnoughReplicas)},
		{"committing a Kafka transaction", "CONCURRENT_TRANSACTIONS", kmsg.EndTxn, endTxn(kerr.ConcurrentTransactions)},
	} {
		t.Run(test.operation, func(t *testing.T) {
			parallel(t)
			m := newCluster(t).monitored()
			topic := m.topic(1)
			heal := faultUntil(m.fake, test.key, test.answer)
			done := make(chan error, 1)
			go func() { done <- commitOneRecord(m.ctx, Sink(topic, text{}, TwoPhase("p"), m.brokers())) }()
			m.awaitProblem(test.operation, test.cause)
			heal()
			m.mustWrite(<-done)
			m.awaitNoProblem()
			wantValues(t, m.values(topic), "a")
		})
	}
}

// commitOneRecord goes through all steps of an exactly-once sink.
func commitOneRecord(ctx context.Context, sink *TopicSink[string]) error {
	engine := &connectortest.Context{Ctx: ctx, LineageID: "l", Interval: time.Second}
	committer, err := sink.NewCommitter(engine)
	if err != nil {
		return err
	}
	defer committer.Close()
	if err := committer.Sweep(ctx, func() error { return nil }); err != nil {
		return err
	}
	w, err := sink.NewWriter(engine)
	if err != nil {
		return err
	}
	defer w.Close()
	if err := errors.Join(w.Write([]string{"a"}, []int64{now()}), w.Flush(ctx)); err != nil {
		return err
	}
	committables, err := w.PreCommit(1)
	if err != nil {
		return err
	}
	return committer.Commit(ctx, committables)
}

func TestWritingIsReportedUntilItWorksAgain(t *testing.T) {
	parallel(t)
	m := newCluster(t).monitored()
	w, err := Sink(m.topic(1), text{}, m.brokers()).NewWriter(&connectortest.Context{Ctx: m.ctx})
	m.mustWrite(err)
	defer w.Close()
	heal := faultUntil(m.fake, kmsg.Produce, lost)
	m.mustWrite(w.Write([]string{"a"}, []int64{now()}))
	m.awaitProblem("writing to Kafka", "")
	heal()
	m.mustWrite(w.Flush(m.ctx))
	m.awaitNoProblem()

	m.fake.Close()
	m.mustWrite(w.Write([]string{"b"}, []int64{now()}))
	m.awaitProblem("writing to Kafka", "refused")
}
