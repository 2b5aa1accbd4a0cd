//go:build long

package hybrid_test

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/connector/filesink"
	"github.com/weirstream/weir/connector/hybrid"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/connector/splitreader"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

const hour = 3600

// secondOf returns the time of a record, which is a number of seconds.
func secondOf(record string) time.Time {
	n, _ := strconv.ParseInt(record, 10, 64)
	return time.Unix(n, 0)
}

// stalling is file.Lines, but never delivers a batch with the record at.
type stalling struct {
	file.Format[string]
	at string
}

func (s stalling) Open(p *file.Part) (file.RecordReader[string], error) {
	r, err := s.Format.Open(p)
	return stallingReader{r, p, s.at}, err
}

type stallingReader struct {
	file.RecordReader[string]
	part *file.Part
	at   string
}

func (r stallingReader) Read(into *splitreader.Batch[string], n int) error {
	err := r.RecordReader.Read(into, n)
	if slices.Contains(into.Vals, r.at) {
		<-r.part.Context().Done()
		return r.part.Context().Err()
	}
	return err
}

// Two subtasks of the file sink archive four hours, so two files cover each hour. The job that replays them is killed
// and rescaled twice within a file, and then continues with the topic.
func TestArchiveOfTheFileSinkIsReplayedBeforeATopic(t *testing.T) {
	fake, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(2, "old", "new"))
	expect.NoError(t, err)
	t.Cleanup(fake.Close)
	client, err := kgo.NewClient(kgo.SeedBrokers(fake.ListenAddrs()...), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	expect.NoError(t, err)
	defer client.Close()
	var records []*kgo.Record
	for second := range 5*hour + 6 {
		topic := "old"
		if second >= 4*hour {
			topic = "new"
		}
		for partition := range int32(2) {
			records = append(records, &kgo.Record{Topic: topic, Partition: partition, Value: fmt.Append(nil, second)})
		}
	}
	expect.NoError(t, client.ProduceSync(t.Context(), records...).FirstErr())
	broker, archive := kafka.Brokers(fake.ListenAddrs()...), t.TempDir()
	jobtest.Run(t, local.Options{Parallelism: 2, Checkpoint: checkpoint.Options{Dir: t.TempDir(), Interval: time.Hour}}, func(j *stream.Job) {
		old := stream.From(j, "old", kafka.Source("old", codec.String(), broker, kafka.Until(kafka.Latest())), watermark.Monotonous(secondOf))
		stream.To(old, "archive", filesink.New(filesink.Local(archive), filesink.Lines(), filesink.FolderByTime("2006-01-02/15")))
	})

	for _, parallelisms := range [][3]int{{1, 2, 16}, {2, 16, 1}, {16, 1, 2}} {
		t.Run(fmt.Sprint(parallelisms), func(t *testing.T) {
			t.Parallel()
			dir, out := t.TempDir(), collect.NewExactlyOnce[string]()
			// The windows of the hours before a stalled file must fire, or state would grow with the history.
			for i, run := range []struct{ stall, windows int }{{hour + hour/2, 59}, {3*hour + hour/2, 179}, {-1, 300}} {
				chain := hybrid.Then(hybrid.New(file.Source(archive, stalling{file.Lines(), strconv.Itoa(run.stall)})),
					kafka.Source("new", codec.String(), broker, kafka.DiscoverEvery(50*time.Millisecond)))
				options := local.Options{Parallelism: parallelisms[i], Checkpoint: checkpoint.Options{Dir: dir, Interval: 20 * time.Millisecond}}
				job := jobtest.Job(t, options, func(j *stream.Job) {
					in := stream.From(j, "in", chain, watermark.Bounded(5*time.Second, secondOf))
					stream.To(stream.Aggregate(stream.KeyBy(in, func(string) string { return "" }), "count", window.Tumbling(time.Minute), agg.Count[string](),
						func(_ string, _ window.Span, n int64) string { return fmt.Sprint(n) }), "out", out)
				})
				ctx, kill := context.WithTimeout(t.Context(), time.Minute)
				done := make(chan error, 1)
				go func() { done <- job.Run(ctx) }()
				err := out.Wait(ctx, run.windows)
				kill()
				if ended := <-done; err != nil {
					t.Fatalf("%d of %d windows: %v; the job ended with %v", out.Len(), run.windows, err, ended)
				}
			}
			if got := out.Values(); !slices.Equal(got, slices.Repeat([]string{"120"}, 300)) {
				t.Errorf("want 300 windows with 120 records, got %v", got)
			}
		})
	}
}
