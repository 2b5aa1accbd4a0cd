//go:build long && linux && !race

package kafka_test

import (
	"crypto/sha512"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

const backlogRecords = 500_000

// A job without state catches up on 48 partitions. The records have 1 KiB each, and zstd reduces
// them to about a tenth. The job has a process of its own, so that the brokers' memory does not count.
func TestBacklogOfACompressedTopicFitsInTheContainer(t *testing.T) {
	if broker := os.Getenv("BACKLOG_BROKER"); broker != "" {
		readBacklog(t, broker)
		return
	}
	cluster, err := kfake.NewCluster(kfake.NumBrokers(3), kfake.SeedTopics(48, "logs"))
	if err != nil {
		t.Fatal(err)
	}
	defer cluster.Close()
	client, err := kgo.NewClient(kgo.SeedBrokers(cluster.ListenAddrs()...),
		kgo.ProducerBatchCompression(kgo.ZstdCompression()), kgo.ProducerBatchMaxBytes(128<<10))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	text := strings.Repeat("the same ", 97)
	for i := range backlogRecords {
		key := fmt.Append(nil, i)
		value := fmt.Appendf(nil, `{"Key":"%x","Text":"%s"}`, sha512.Sum512(key), text)
		client.Produce(t.Context(), &kgo.Record{Topic: "logs", Key: key, Value: value}, nil)
	}
	if err := client.Flush(t.Context()); err != nil {
		t.Fatal(err)
	}
	for budget, limit := range map[string]int{"0": 384, "16mb": 128} { // 0 is the default, here 64 MiB.
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.v", "-test.run", "^"+t.Name()+"$")
		cmd.Env = []string{"BACKLOG_BROKER=" + cluster.ListenAddrs()[0], "BACKLOG_BUDGET=" + budget, "GOMAXPROCS=2", "GOGC=100"}
		out, err := cmd.CombinedOutput()
		_, peak, _ := strings.Cut(string(out), "VmHWM:")
		var kib int
		if _, scanErr := fmt.Sscan(peak, &kib); err != nil || scanErr != nil {
			t.Fatalf("budget %s: %v, %v\n%s", budget, err, scanErr, out)
		}
		t.Logf("budget %s: peak resident memory %d MiB", budget, kib>>10)
		if kib>>10 > limit {
			t.Errorf("want at most %d MiB", limit)
		}
	}
}

// readBacklog runs the job, and logs the status of the process.
func readBacklog(t *testing.T, broker string) {
	type line struct{ Key, Text string }
	var records atomic.Int64
	err := runner.Run(t.Context(), "backlog", func(job *stream.Job) {
		lines := stream.From(job, "logs", kafka.Source("logs", codec.JSON[line](), kafka.Brokers(broker), kafka.Until(kafka.Latest())))
		stream.To(stream.Map(lines, func(line) int64 { return records.Add(1) }), "out", connector.Discard[int64]())
	}, runner.WithOption("kafka.source.memory", os.Getenv("BACKLOG_BUDGET")))
	if err != nil || records.Load() != backlogRecords {
		t.Fatalf("%d of %d records: %v", records.Load(), backlogRecords, err)
	}
	status, err := os.ReadFile("/proc/self/status")
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("%s", status)
}
