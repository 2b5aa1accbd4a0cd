//go:build long

package local_test

import (
	"context"
	"log/slog"
	"maps"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/twophase"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/storage/mem"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/stream"
)

// sharedBroker lists the open transactions of all sinks to each of them, as Kafka does. Its keys are the
// sinks that have a transaction of attempt 0, and its sinks write nothing.
type sharedBroker struct{ open sync.Map }

func (*sharedBroker) HandleCodec() codec.Codec[string] { return codec.String() }

func (b *sharedBroker) NewParticipant(connector.SinkContext) (twophase.Participant[string, string], error) {
	return b, nil
}

func (b *sharedBroker) NewCoordinator(connector.CommitterContext) (twophase.Coordinator[string], error) {
	return b, nil
}

func (b *sharedBroker) Open(_ context.Context, lineages []string) (open []twophase.Open[string], _ error) {
	for sink := range b.open.Range {
		open = append(open, twophase.Open[string]{Name: twophase.Name{Lineage: lineages[0], Operator: sink.(string)}, Txn: sink.(string)})
	}
	return open, nil
}

func (b *sharedBroker) RecoverAndAbort(_ context.Context, sink string) error {
	b.open.Delete(sink)
	return nil
}

func (*sharedBroker) Begin(context.Context, twophase.Name) (string, error)    { return "", nil }
func (*sharedBroker) Write(string, []string, []int64) error                   { return nil }
func (*sharedBroker) Flush(context.Context, string) error                     { return nil }
func (*sharedBroker) PreCommit(context.Context, string) (string, bool, error) { return "", false, nil }
func (*sharedBroker) Abort(context.Context, string) error                     { return nil }
func (*sharedBroker) Commit(context.Context, string) error                    { return nil }
func (*sharedBroker) RecoverAndCommit(context.Context, string) error          { return nil }
func (*sharedBroker) Close() error                                            { return nil }

func TestAbortedTransactionIsLoggedAndCountedWithItsSink(t *testing.T) {
	t.Parallel()
	broker, sinks := &sharedBroker{}, []string{"a", "b", "removed"}
	for _, sink := range sinks {
		broker.open.Store(sink, true)
	}
	var log strings.Builder
	registry := prometheus.NewRegistry()
	o := local.Options{
		Parallelism: 1, Registerer: registry, Logger: slog.New(slog.NewTextHandler(&log, nil)),
		Storage: mem.New(), Checkpoint: checkpoint.Options{Interval: time.Second},
	}
	expect.NoError(t, jobtest.Job(t, o, func(j *stream.Job) {
		in := stream.FromSlice(j, "in", []string{"x"})
		stream.To(in, "a", twophase.Sink[string, string](broker))
		stream.To(in, "b", twophase.Sink[string, string](broker))
	}).Run(t.Context()))
	for _, sink := range sinks {
		_, rest, _ := strings.Cut(log.String(), "operator="+sink+" transaction=")
		if line, _, _ := strings.Cut(rest, "\n"); !strings.HasSuffix(line, ".0."+sink+".0.0") {
			t.Errorf("the transaction of %s is not logged with its sink:\n%s", sink, &log)
		}
	}
	families, err := registry.Gather()
	expect.NoError(t, err)
	aborted := map[string]float64{}
	for _, family := range families {
		for _, m := range family.GetMetric() {
			// The labels are job, name, operator and weir_job.
			if labels := m.GetLabel(); labels[1].GetValue() == "transactionsAborted" {
				aborted[labels[2].GetValue()] = m.GetCounter().GetValue()
			}
		}
	}
	if want := map[string]float64{"a": 2, "b": 1}; !maps.Equal(aborted, want) {
		t.Errorf("counted %v, want %v", aborted, want)
	}
}
