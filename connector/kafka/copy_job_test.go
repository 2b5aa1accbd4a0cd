//go:build long

package kafka

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/connector/twophase"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
)

// The job ends between a checkpoint and its commit, and stays down until the brokers have aborted its transactions.
func TestExactlyOnceSurvivesALongOutage(t *testing.T) {
	parallel(t)
	for name, build := range map[string]func(j *stream.Job, in, out string){
		"stream": func(j *stream.Job, in, out string) {
			stream.To(stream.From(j, "in", Source(in, text{})), "out", Sink(out, text{}, ExactlyOnce("orders")))
		},
		"table": func(j *stream.Job, in, out string) {
			table.To(table.From(j, "in", TableSource(in, text{}, text{})), "out", TableSink(out, text{}, text{}))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, dir := newCluster(t), t.TempDir()
			in, out := c.topic(1), c.topic(1)
			if name == "table" {
				out = c.topicWith("cleanup.policy=compact")
			}
			produce := func(values ...string) {
				for _, v := range values {
					c.record(&kgo.Record{Topic: in, Key: []byte(v), Value: []byte(v)})
				}
			}
			start := func() *runner.Handle {
				handle, err := runner.Start(t.Context(), "orders", func(j *stream.Job) { build(j, in, out) },
					runner.WithParallelism(1), runner.WithLogger(slog.New(slog.NewTextHandler(t.Output(), nil))),
					runner.WithOption("kafka.bootstrap.servers", strings.Join(c.servers, ",")),
					runner.WithOption("execution.checkpointing.dir", dir), runner.WithOption("execution.checkpointing.interval", "100 ms"))
				c.mustWrite(err)
				return handle
			}
			var down, committing atomic.Bool
			down.Store(true)
			c.fake.ControlKey(int16(kmsg.EndTxn), func(req kmsg.Request) (kmsg.Response, error, bool) {
				c.fake.KeepControl()
				if !down.Load() || !req.(*kmsg.EndTxnRequest).Commit {
					return nil, nil, false
				}
				committing.Store(true)
				return endTxn(kerr.CoordinatorLoadInProgress)(req), nil, true
			})
			produce("a", "b", "c")
			first := start()
			c.eventually(committing.Load)
			first.Cancel()
			_ = first.Wait()
			tool := c.transactions()
			open, err := tool.List(c.deadline(), false, func(string, twophase.Name) bool { return true })
			c.mustWrite(err)
			for _, l := range open {
				c.mustWrite(tool.Abort(c.deadline(), l.Transaction))
			}
			down.Store(false)

			produce("d")
			second := start()
			c.eventually(func() bool { return slices.Contains(c.committed(out), "d") })
			err = second.Stop(c.deadline())
			got := c.committed(out)
			if name == "table" {
				slices.Sort(got) // The rows of different keys have no order.
			}
			if fmt.Sprint(got) != "[a b c d]" || err != nil || len(open) == 0 {
				t.Errorf("after %d aborted transactions, the topic has %q, and the stop returns %v", len(open), got, err)
			}
		})
	}
}
