//go:build long && !race

package scale

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/connector/kafka/kafkatest"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
)

// splitRecords is the number of records in each partition or file. They are a minute apart.
const splitRecords = 10

type strategy = watermark.Strategy[int64]

func sourceScenarios() []scenario {
	inOrder := watermark.Bounded(time.Second, func(minute int64) time.Time { return time.Unix(60*minute, 0) })
	idle := inOrder.Idle(time.Minute)
	aligned := idle.Align("all", 3*time.Minute).AlignInterval(10 * time.Millisecond)
	return []scenario{
		{"partitions with Idle", 300, loadTopics(100), catchUp(idle)},
		{"partitions with Align", 300, loadTopics(100), catchUp(aligned)},
		{"partitions of a bounded source", 300, loadTopics(100), func(x *trial) {
			x.runToEnd(x.n*splitRecords, x.topics(inOrder, kafka.Until(kafka.Latest())))
		}},
		{"topics", 200, loadTopics(1), catchUp(idle)},
		{"files", 300, writeFiles, func(x *trial) { x.runToEnd(x.n*splitRecords, x.files(inOrder)) }},
		{"files in order", 300, writeFiles, func(x *trial) { x.runToEnd(x.n*splitRecords, x.files(inOrder)) }},
		{"watched files", 300, writeFiles, func(x *trial) {
			x.runUntil(x.n*splitRecords, x.files(idle, file.Watch(time.Hour), file.QuietFor(0)))
		}},
	}
}

func catchUp(s strategy) func(*trial) {
	return func(x *trial) { x.runUntil(x.n*splitRecords, x.topics(s)) }
}

// loadTopics starts a broker with n partitions, in topics of a size, and returns its address.
func loadTopics(size int) func(t *testing.T, n int) string {
	return func(t *testing.T, n int) string {
		broker := kafkatest.Start(t)
		for i := range n / size {
			broker.CreateTopic(numbered("events-", i), size)
		}
		var records []*kgo.Record
		for i := range n {
			for minute := range splitRecords {
				value := []byte(strconv.Itoa(minute))
				records = append(records, &kgo.Record{Topic: numbered("events-", i/size), Partition: int32(i % size), Value: value})
			}
		}
		client, err := kgo.NewClient(
			kgo.SeedBrokers(broker.Addr()), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MaxBufferedRecords(len(records)))
		expect.NoError(t, err)
		defer client.Close()
		expect.NoError(t, client.ProduceSync(t.Context(), records...).FirstErr())
		return broker.Addr()
	}
}

// topics reads the topics of loadTopics.
func (x *trial) topics(s strategy, opts ...kafka.SourceOption) func(*stream.Job) numbers {
	opts = append(opts, kafka.Brokers(x.input), kafka.Pattern("events-.*"), kafka.StartAt(kafka.Earliest()))
	return func(j *stream.Job) numbers {
		return stream.From(j, "in", kafka.Source("", codec.JSON[int64](), opts...), s)
	}
}

// writeFiles returns a folder with n files, which follow each other in event time.
func writeFiles(t *testing.T, n int) string {
	dir := t.TempDir()
	for i := range n {
		var lines strings.Builder
		for minute := range splitRecords {
			lines.WriteString(strconv.Itoa(i*splitRecords+minute) + "\n")
		}
		const equalWidth = 1_000_000 // The names sort like the numbers.
		expect.NoError(t, os.WriteFile(filepath.Join(dir, numbered("events-", equalWidth+i)), []byte(lines.String()), 0o600))
	}
	return dir
}

// files reads the files of writeFiles.
func (x *trial) files(s strategy, opts ...file.Option) func(*stream.Job) numbers {
	return func(j *stream.Job) numbers {
		return stream.From(j, "in", file.Source(x.input, file.JSONLines[int64](), opts...), s)
	}
}
