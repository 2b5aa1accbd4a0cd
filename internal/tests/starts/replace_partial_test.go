//go:build long

package starts

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/connector/hybrid"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/connector/kafka/kafkatest"
	"github.com/weirstream/weir/connector/ratelimit"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// putAt writes records with their minutes as keys and timestamps to the first partition.
func (c *cluster) putAt(minutes ...int) {
	for _, m := range minutes {
		value := fmt.Append(nil, m)
		r := &kgo.Record{Topic: c.In, Key: value, Value: value, Timestamp: at(m)}
		expect.NoError(c.t, c.client.ProduceSync(c.t.Context(), r).FirstErr())
	}
}

// runToEnd runs a bounded job, and returns its results.
func runToEnd(t *testing.T, in minuteInput, l minuteLogic, dir string, opts ...runner.Option) ([]string, *jobLog, error) {
	t.Helper()
	out, log := collect.New[string](), new(jobLog)
	err := startWithRequestedCheckpoints(t, func(j *stream.Job) { stream.To(l(in(j)), "out", out) }, dir, log, opts...).Wait()
	return out.Values(), log, err
}

func timed[S connector.Split, E any](source connector.Source[int, S, E]) minuteInput {
	return func(j *stream.Job) stream.Stream[int] { return stream.From(j, "in", source, watermark.Monotonous(at)) }
}

// between returns a bounded source of the cluster's input.
func (c *cluster) between(from, to kafka.Position, opts ...kafka.SourceOption) *kafka.TopicSource[int] {
	return kafka.Source(c.In, codec.JSON[int](), append(opts, kafka.Brokers(c.Broker), kafka.StartAt(from), kafka.Until(to))...)
}

func TestStartTimeLeavesNoGap(t *testing.T) {
	onClusters(t, func(t *testing.T, c *cluster) {
		c.putAt(10, 20, 30)
		_, err := c.admin.DeleteRecords(t.Context(), kadm.Offsets{c.In: {0: {At: 1}}})
		expect.NoError(t, err)
		early, end := kafka.Timestamp(at(5)), kafka.Latest()
		for _, in := range []minuteInput{
			timed(hybrid.Then(hybrid.New(minuteFiles(t.TempDir())), c.between(early, end))),
			timed(c.between(kafka.Committed("nobody", early), end)),
		} {
			got, _, err := runToEnd(t, in, passOn, t.TempDir())
			expect.Error(t, err, c.In+"[0]", "gap", "kafka.OnMissingOffset")
			wantResults(t, got)
		}

		dir, all := t.TempDir(), timed(c.between(kafka.Earliest(), end))
		_, _, err = runToEnd(t, all, passOn, dir, startAt(5))
		expect.Error(t, err, "gap", "--fresh at a time after the oldest record")
		read := func(in minuteInput, dir string, want []string, opts ...runner.Option) string {
			t.Helper()
			got, log, err := runToEnd(t, in, passOn, dir, opts...)
			expect.NoError(t, err)
			wantResults(t, got, want...)
			return log.String()
		}
		read(all, dir, []string{minuteText(30)}, runner.WithFresh(), startAt(25))
		remaining := []string{minuteText(20), minuteText(30)}
		read(timed(c.between(early, end, kafka.OnMissingOffset(kafka.GoToEarliest))), t.TempDir(), remaining)
		read(timed(c.between(kafka.Specific(map[string]map[int32]int64{c.In: {0: 1}}, early), end)), t.TempDir(), remaining)

		_, err = c.admin.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: "cleanup.policy", Value: new("compact")}}, c.In)
		expect.NoError(t, err)
		await(t, "the new policy", func() bool {
			_, _, err := runToEnd(t, all, passOn, t.TempDir(), startAt(5))
			return err == nil
		})
		if log := read(all, t.TempDir(), remaining, startAt(5)); strings.Contains(log, "deleted") {
			t.Errorf("compaction is reported as a gap:\n%s", log)
		}
	})
}

func oneKey(in stream.Stream[int]) stream.Keyed[int, int] {
	return stream.KeyBy(in, func(int) int { return 0 })
}

func total(opts ...stream.Option) minuteLogic {
	return func(in stream.Stream[int]) stream.Stream[string] {
		return stream.RunningAggregate(oneKey(in), "total", agg.Count[int](), func(_ int, n int64) string { return fmt.Sprint(n) }, opts...)
	}
}

// ownSource is a user's source that asks for the time of --start-at.
type ownSource struct{ *datagen.Sequence[int] }

func (s ownSource) NewEnumerator(ctx connector.EnumeratorContext[datagen.Split], restored *datagen.Enumeration) (
	connector.Enumerator[datagen.Split, datagen.Enumeration], error,
) {
	connector.ChooseStart(ctx, "", restored != nil)
	return s.Sequence.NewEnumerator(ctx, restored)
}

func TestRebuildPublishesNoPartialTotal(t *testing.T) {
	t.Parallel()
	expect.SkipWithoutLocks(t)
	c := newCluster(t, kafkatest.Start(t).Addr())
	c.putAt(10, 20, 70)
	topic := timed(ratelimit.Limit(c.between(kafka.Earliest(), kafka.Latest()), ratelimit.PerSecond(1e6)))
	for operator, l := range map[string]minuteLogic{
		"total": total(),
		"max": func(in stream.Stream[int]) stream.Stream[string] {
			return passOn(stream.Reduce(oneKey(in), "max", func(a, b int) int { return max(a, b) }))
		},
		"windows": aggregateMinutes(window.Global(), agg.Count[int](), stream.Trigger(window.CountTrigger(1))),
		"rows": func(in stream.Stream[int]) stream.Stream[string] {
			table.To(table.Latest(oneKey(in), "rows"), "copy", collect.NewExactlyOnce[table.Upsert[int, int]]())
			return passOn(in)
		},
	} {
		got, _, err := runToEnd(t, topic, l, t.TempDir(), startAt(60))
		expect.Error(t, err, "--start-at", fmt.Sprintf("operator %q", operator), "--fresh and --publish-from")
		wantResults(t, got)
	}

	dir, slice := t.TempDir(), datagen.FromSlice([]int{10, 20, 70})
	for _, in := range []minuteInput{timed(ownSource{slice}), topic} {
		got, _, err := runToEnd(t, in, total(), dir, startAt(60))
		expect.Error(t, err, `operator "total"`)
		wantResults(t, got)
	}
	got, _, err := runToEnd(t, topic, total(), dir, runner.WithFresh(), publishFrom(60), runner.WithStandby())
	expect.NoError(t, err)
	wantResults(t, got, "3")

	// A source that cannot begin at a time skips nothing.
	got, _, err = runToEnd(t, timed(slice), total(), t.TempDir(), startAt(60))
	expect.NoError(t, err)
	wantResults(t, got, "3")
	_, log, err := runToEnd(t, topic, total(stream.TimeToLive(time.Minute)), t.TempDir(), startAt(60))
	expect.NoError(t, err)
	log.want(t, "depend on records before --start-at")
}
