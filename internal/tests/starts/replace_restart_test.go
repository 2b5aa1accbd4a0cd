//go:build long

package starts

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/hybrid"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/connector/kafka/kafkatest"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

const repeatsInput = "this restart repeats the source's input"

// restarts runs a test with each way in which a Kafka source can restart. in reads from the position start.
func restarts(t *testing.T, start kafka.Position, test func(*testing.T, *cluster, minuteInput, ...runner.Option)) {
	for _, name := range []string{"job", "region", "hybrid", "hybrid region"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, kafkatest.Start(t).Addr())
			empty := hybrid.New(c.source(kafka.Until(kafka.Earliest())))
			c.start = start
			in := fromTopic("in", c.source())
			if name == "hybrid" || name == "hybrid region" {
				chain := hybrid.Then(empty, c.source())
				in = func(j *stream.Job) stream.Stream[int] { return stream.From(j, "in", chain) }
			}
			if name == "job" || name == "hybrid" {
				test(t, c, in, failsAsAWhole)
			} else {
				test(t, c, in)
			}
		})
	}
}

// fail lets the job read the values, and then fail at the record 99.
func (c *copier) fail(in *cluster, values ...int) {
	c.t.Helper()
	c.awaitReading(in)
	in.put(values...)
	await(c.t, "the output", func() bool { return slices.Contains(c.out.Values(), values[len(values)-1]) })
	in.put(99)
	await(c.t, "the restart", func() bool { return c.Status().Restarts > 0 })
}

// finish returns the output, once the job has read a last record. It omits repetitions of that record.
func (c *copier) finish(in *cluster) []int {
	c.t.Helper()
	await(c.t, "the last record", func() bool {
		in.put(109)
		return c.ended.Load()
	})
	return slices.DeleteFunc(c.stop(), func(n int) bool { return n == 109 })
}

// commitBeforeLast commits the offset of the last record, as a consumer does that has processed all others.
func (c *cluster) commitBeforeLast(group string) {
	ends, err := c.admin.ListEndOffsets(c.t.Context(), c.In)
	if err == nil {
		last := kadm.Offset{Topic: c.In, At: ends[c.In][0].Offset - 1}
		err = c.admin.CommitAllOffsets(c.t.Context(), group, kadm.Offsets{c.In: {0: last}})
	}
	if err != nil {
		c.t.Error(err)
	}
}

func TestRestartAtOwnGroupOffsets(t *testing.T) {
	t.Parallel()
	restarts(t, kafka.Committed("own", kafka.Latest()), func(t *testing.T, c *cluster, in minuteInput, opts ...runner.Option) {
		j := newCopier(t)
		j.beforeFailure = func() { c.commitBeforeLast("own") }
		j.start(in, opts...).fail(c, 1, 2)
		await(t, "the record that has failed", func() bool { return slices.Contains(j.out.Values(), 99) })
		if got := j.stop(); !slices.Equal(got, []int{1, 2, 99}) {
			t.Errorf("the output is %v, want each record once", got)
		}
		j.wantLog(repeatsInput, 0)
	})
}

func TestRestartIgnoresAnEarlierOffsetOfTheGroup(t *testing.T) {
	t.Parallel()
	restarts(t, kafka.Committed("own", kafka.Latest()), func(t *testing.T, c *cluster, in minuteInput, opts ...runner.Option) {
		c.put(old)
		j := newCopier(t)
		j.beforeFailure = func() {
			if err := c.admin.CommitAllOffsets(t.Context(), "own", kadm.Offsets{c.In: {0: {Topic: c.In}}}); err != nil {
				t.Error(err)
			}
		}
		j.start(in, opts...).fail(c, 1)
		if got := j.finish(c); !slices.Equal(got, []int{1, 1, 99}) {
			t.Errorf("the output is %v, want it to begin again at the first position", got)
		}
	})
}

func TestRestartAtLatestWarnsThatItRepeatsItsInput(t *testing.T) {
	t.Parallel()
	restarts(t, kafka.Latest(), func(t *testing.T, c *cluster, in minuteInput, opts ...runner.Option) {
		j := newCopier(t).start(in, opts...)
		j.fail(c, 1, 2)
		if got := j.finish(c); !slices.Equal(got, []int{1, 2, 1, 2, 99}) {
			t.Errorf("the output is %v, want a repetition and no loss", got)
		}
		j.wantLog(repeatsInput, 1)
		j.log.want(t, "--checkpoint-dir")
	})
}

func TestRegionResumesFromARequestedCheckpoint(t *testing.T) {
	t.Parallel()
	c := newCluster(t, kafkatest.Start(t).Addr())
	c.start = kafka.Latest()
	j := newCopier(t).start(fromTopic("in", c.source()), checkpointsIn(c.dir))
	j.awaitReading(c)
	_, err := j.Checkpoint(t.Context())
	expect.NoError(t, err)
	j.fail(c, 1)
	if got := j.finish(c); !slices.Equal(got, []int{1, 1, 99}) {
		t.Errorf("the output is %v, want all records after the checkpoint", got)
	}
}

// deployments starts jobs at Latest that share a checkpoint directory, and read topics with an old record each.
type deployments struct {
	*cluster
	hybrid bool
}

func (d deployments) topic(name string) *cluster {
	c := *d.cluster
	c.In = d.In + "-" + name
	_, err := c.admin.CreateTopic(c.t.Context(), 1, 1, nil, c.In)
	expect.NoError(c.t, err)
	c.put(old)
	return &c
}

func (d deployments) deploy(topic string, more ...string) *copier {
	source := kafka.Source(topic, codec.JSON[int](), kafka.Brokers(d.Broker), kafka.StartAt(kafka.Latest()),
		kafka.Topics(more...))
	in := fromTopic("in", source)
	if d.hybrid {
		chain := hybrid.Then(hybrid.New(d.source(kafka.Until(kafka.Earliest()))), source)
		in = func(j *stream.Job) stream.Stream[int] { return stream.From(j, "in", chain) }
	}
	noRestart := runner.WithOption("restart-strategy.type", "none")
	return newCopier(d.t).start(in, append(rarely(), checkpointsIn(d.dir), noRestart)...)
}

// crash ends the job with a failure, once it has a checkpoint.
func (c *copier) crash(in *cluster) {
	c.t.Helper()
	c.awaitReading(in)
	await(c.t, "a checkpoint", func() bool { return c.Status().Checkpoints > 0 })
	in.put(99)
	if err := c.Wait(); err == nil {
		c.t.Fatal("the job has not failed")
	}
}

func TestCorrectTheTopicAfterAFailedFirstStart(t *testing.T) {
	t.Parallel()
	for name, inHybrid := range map[string]bool{"alone": false, "hybrid": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := deployments{newCluster(t, kafkatest.Start(t).Addr()), inHybrid}
			for _, wrong := range []string{"wrong", "wrong-again"} {
				c := d.topic(wrong)
				j := d.deploy(c.In)
				j.crash(c)
				if slices.Contains(j.out.Values(), old) {
					t.Errorf("the job has read an old record of the topic %s", wrong)
				}
			}
			right := d.topic("right")
			d.deploy(right.In).crash(right)
			// The corrected position is stored too, so the next start skips nothing.
			if got := d.deploy(right.In).awaitFailure(); slices.Contains(got, old) {
				t.Errorf("the corrected job has read %v", got)
			}
		})
	}
}

// awaitFailure returns the output of a job that meets the record 99 and does not restart.
func (c *copier) awaitFailure() []int {
	c.t.Helper()
	await(c.t, "the record that fails", c.failed.Load)
	<-c.Done()
	return c.out.Values()
}

func TestNewTopicIsReadFromItsOldestRecord(t *testing.T) {
	t.Parallel()
	t.Run("after progress", func(t *testing.T) {
		t.Parallel()
		d := deployments{cluster: newCluster(t, kafkatest.Start(t).Addr())}
		first, second := d.topic("first"), d.topic("second")
		j := d.deploy(first.In)
		j.awaitReading(first)
		_, err := j.Checkpoint(t.Context())
		expect.NoError(t, err)
		j.crash(first)
		if got := d.deploy(second.In).finish(second); !slices.Equal(got, []int{old}) {
			t.Errorf("the job has read %v", got)
		}
	})
	t.Run("beside a stored topic", func(t *testing.T) {
		t.Parallel()
		d := deployments{cluster: newCluster(t, kafkatest.Start(t).Addr())}
		first, second := d.topic("first"), d.topic("second")
		j := d.deploy(first.In)
		j.awaitReading(first)
		await(t, "the early checkpoint", func() bool { return j.Status().Checkpoints > 0 })
		j.Cancel()
		<-j.Done()
		if got := d.deploy(first.In, second.In).finish(second); !slices.Equal(got, []int{old}) {
			t.Errorf("the job has read %v", got)
		}
	})
}
