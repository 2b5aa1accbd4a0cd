//go:build long

package eventtime

import (
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/connector/kafka/kafkatest"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

func TestKeyedToKeepsTheOrderThatARebalanceLoses(t *testing.T) {
	s := newScheduledSeries(t, "")
	const perRun = 10_000
	err := runner.Run(t.Context(), "spread", func(j *stream.Job) {
		stream.To(stream.From(j, "a", s.topic("a")), "b", s.keyedSink(kafka.ExactlyOnce("b")), stream.Parallelism(5))
	}, runner.WithParallelism(4))
	if err == nil || !strings.Contains(err.Error(), "feed the sink with stream.KeyedTo") {
		t.Fatalf("a sink with more subtasks than its input gives the error %v", err)
	}
	for i, subtasks := range []int{2, 5} {
		s.put("a", 0, i*perRun, (i+1)*perRun)
		s.run(func(j *stream.Job) numbers {
			in := stream.From(j, "a", s.topic("a"))
			stream.KeyedTo(byLastDigit(in), "b", s.keyedSink(kafka.ExactlyOnce("b")), stream.Parallelism(subtasks))
			return in
		}, runner.WithParallelism(4))
	}
	seen := map[int]int{}
	for _, value := range kafkatest.Values(s.broker.Await("b", 2*perRun)) {
		n, err := strconv.Atoi(value)
		if err != nil || n/priceKeys != seen[n%priceKeys] {
			t.Fatalf("%s follows %d records of its key", value, seen[n%priceKeys])
		}
		seen[n%priceKeys]++
	}
}

func TestKeyedToSetsAsideARecordWithoutAKey(t *testing.T) {
	s, dir := newScheduledSeries(t, ""), t.TempDir()
	s.put("a", 0, 0, 10)
	s.run(func(j *stream.Job) numbers {
		in := stream.From(j, "a", s.topic("a"))
		stream.KeyedTo(stream.KeyBy(in, func(n int64) int64 { return 5 / n }), "b", s.keyedSink())
		return in
	}, runner.WithOption("bad-records.b.dir", dir))
	files, err := filepath.Glob(filepath.Join(dir, "*.jsonl"))
	expect.NoError(t, err)
	if got := len(s.broker.Read("b")); got != 9 || len(files) != 1 {
		t.Errorf("got %d records and the files %v, want 9 records and one file", got, files)
	}
}
