//go:build long

package starts

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/connector/hybrid"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/connector/kafka/kafkatest"
	"github.com/weirstream/weir/connector/ratelimit"
	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// TestMain makes the test binary the program of a kafkaJob if its first argument is run.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == "run" {
		var j kafkaJob
		runner.Main("job", j.build, runner.Flags(func(f *flag.FlagSet) {
			f.Func("job", "", func(text string) error { return json.Unmarshal([]byte(text), &j) })
		}))
	}
	m.Run()
}

// kafkaJob aggregates the hours of the topic In, exactly once.
type kafkaJob struct {
	Broker, In, Out string
	// Sum replaces the count with a sum.
	Sum bool
	// A record before Oldest fails the job. The record KillAt kills the process, unless it is 0.
	Oldest, KillAt int
	// KillAtStart kills the process before its source is open, and so before its first checkpoint.
	KillAtStart bool
	// PerCheckpoint limits the records between two checkpoints.
	PerCheckpoint int
	start         kafka.Position
}

func (k *kafkaJob) source(opts ...kafka.SourceOption) *kafka.TopicSource[int] {
	return kafka.Source(k.In, codec.JSON[int](), append(opts, kafka.Brokers(k.Broker), kafka.StartAt(k.start))...)
}

func kill() error {
	self, _ := os.FindProcess(os.Getpid())
	return self.Kill()
}

// killer is a source that kills the process instead of creating a reader.
type killer struct{ *kafka.TopicSource[int] }

func (killer) NewReader(connector.ReaderContext) (connector.Reader[int, kafka.Split], error) {
	return nil, errors.Join(kill(), errors.New("the process is being killed"))
}

func (k *kafkaJob) build(j *stream.Job) {
	source := ratelimit.Limit(k.source(kafka.Group(k.In)), ratelimit.PerCheckpoint(k.PerCheckpoint))
	if k.KillAtStart {
		source = ratelimit.Limit(killer{k.source()}, ratelimit.PerCheckpoint(k.PerCheckpoint))
	}
	in := stream.TryMap(stream.From(j, "in", source, watermark.Bounded(disorder, at)), func(minute int) (int, error) {
		switch {
		case minute < k.Oldest:
			return 0, fmt.Errorf("minute %d is before the start", minute)
		case minute == k.KillAt && minute != 0:
			return 0, kill()
		}
		return minute, nil
	})
	l := hourly()
	if k.Sum {
		l = aggregateMinutes(window.Tumbling(time.Hour), agg.Sum(func(minute int) int { return minute % 60 }))
	}
	stream.To(l(in), "out", kafka.Sink(k.Out, codec.String(), kafka.Brokers(k.Broker), kafka.ExactlyOnce(k.Out)))
}

type cluster struct {
	kafkaJob
	t      *testing.T
	dir    string
	client *kgo.Client
	admin  *kadm.Client
}

// onClusters runs a test with a new cluster on each broker of onBrokers.
func onClusters(t *testing.T, test func(*testing.T, *cluster)) {
	inProcess := func(t *testing.T) string { return kafkatest.Start(t).Addr() }
	onBrokers(t, inProcess, func(t *testing.T, broker func(*testing.T) string) { test(t, newCluster(t, broker(t))) })
}

func newCluster(t *testing.T, broker string) *cluster {
	// A broker learns of a new topic some time after the controller has created it.
	client, err := kgo.NewClient(kgo.SeedBrokers(broker), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.MetadataMinAge(50*time.Millisecond), kgo.UnknownTopicRetries(1000))
	expect.NoError(t, err)
	t.Cleanup(client.Close)
	c := &cluster{kafkaJob{Broker: broker, In: rand.Text(), Out: rand.Text(), PerCheckpoint: 1000}, t, t.TempDir(), client, kadm.NewClient(client)}
	created, err := c.admin.CreateTopics(t.Context(), 2, 1, map[string]*string{"retention.ms": new("-1")}, c.In, c.Out)
	expect.NoError(t, err)
	expect.NoError(t, created.Error())
	return c
}

// produce writes every tenth minute of [from, to). The Kafka timestamps are behind the event times,
// within the disorder.
func (c *cluster) produce(from, to int) {
	for minute := from; minute < to; minute += 10 {
		r := &kgo.Record{Topic: c.In, Partition: int32(minute / 10 % 2), Value: fmt.Append(nil, minute), Timestamp: at(minute - 3)}
		expect.NoError(c.t, c.client.ProduceSync(c.t.Context(), r).FirstErr())
	}
}

// published returns the committed output, once it has at least n records.
func (c *cluster) published(n int) (values []string) {
	c.t.Helper()
	await(c.t, "the output", func() bool {
		out := collect.New[string]()
		expect.NoError(c.t, runner.Run(c.t.Context(), "read", func(j *stream.Job) {
			stream.To(stream.From(j, "in", kafka.Source(c.Out, codec.String(), kafka.Brokers(c.Broker), kafka.Until(kafka.Latest()))), "out", out)
		}, runner.WithParallelism(1)))
		values = out.Values()
		return len(values) >= n
	})
	return values
}

// groupOffset returns the sum of the offsets that the job's consumer group has committed.
func (c *cluster) groupOffset() (sum int64) {
	offsets, _ := c.admin.FetchOffsets(c.t.Context(), c.In) // A group that does not exist has no offsets.
	offsets.Each(func(o kadm.OffsetResponse) { sum += o.At })
	return sum
}

type kafkaProcess struct {
	*exec.Cmd
	stdout, stderr jobLog
}

// launch runs the job in a child process. The process would register for discovery in c.dir.
func (c *cluster) launch(args ...string) *kafkaProcess {
	job, err := json.Marshal(c.kafkaJob)
	expect.NoError(c.t, err)
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
	p := &kafkaProcess{Cmd: exec.CommandContext(ctx, os.Args[0], append([]string{
		"run", "--job", string(job), "-p", "2", "--http", "off", "--output", "json",
		"--checkpoint-dir", c.dir, "--checkpoint-interval", "100ms", "-Drestart-strategy.type=none",
	}, args...)...)}
	p.Env = []string{"XDG_RUNTIME_DIR=" + c.dir}
	p.Stdout = &p.stdout
	p.Stderr = &p.stderr
	c.t.Cleanup(func() {
		cancel()
		_ = p.Wait() // The test has checked the exit status.
		c.t.Logf("run %s:\n%s", args, &p.stderr)
	})
	expect.NoError(c.t, p.Start())
	return p
}

// stop sends SIGTERM, and returns the time that the stop reports.
func (p *kafkaProcess) stop(t *testing.T) string {
	t.Helper()
	expect.NoError(t, p.Process.Signal(syscall.SIGTERM))
	expect.NoError(t, p.Wait())
	events := strings.Split(strings.TrimSpace(p.stdout.String()), "\n")
	var end struct{ Published rest.Published }
	expect.NoError(t, json.Unmarshal([]byte(events[len(events)-1]), &end))
	return end.Published.Until
}

func (p *kafkaProcess) awaitKill(t *testing.T, afterCheckpoint bool) {
	t.Helper()
	err := p.Wait()
	if p.ProcessState.Exited() || strings.Contains(p.stderr.String(), "snapshot completed") != afterCheckpoint {
		t.Fatalf("want a kill with afterCheckpoint = %t, got %v", afterCheckpoint, err)
	}
}

func TestRebuiltJobTakesOver(t *testing.T) {
	expect.SkipOnWindows(t, "SIGTERM")
	onClusters(t, func(t *testing.T, c *cluster) {
		c.produce(0, 210)
		old := c.launch()
		c.published(3)
		until := old.stop(t)
		if until != minuteText(180) {
			t.Fatalf("the stop reports %q", until)
		}

		c.produce(210, 330)
		c.Sum, c.Oldest, c.KillAtStart = true, 60, true
		c.launch("--fresh", "--start-at", minuteText(60), "--publish-from", until).awaitKill(t, false)
		c.KillAtStart, c.KillAt, c.PerCheckpoint = false, 170, 2
		c.launch().awaitKill(t, true)
		c.KillAt, c.PerCheckpoint = 0, 1000
		rebuilt := c.launch()
		c.published(5)
		if until := rebuilt.stop(t); until != minuteText(300) {
			t.Errorf("the second stop reports %q", until)
		}
		wantResults(t, c.published(5), "00:00=6", "01:00=6", "02:00=6", "03:00=150", "04:00=150")
	})
}

func TestDryRunBesideTheRunningJob(t *testing.T) {
	expect.SkipOnWindows(t, "SIGTERM")
	onClusters(t, func(t *testing.T, c *cluster) {
		c.produce(0, 90)
		production := startWithRequestedCheckpoints(t, c.build, c.dir, new(jobLog))
		await(t, "the first hour", func() bool { s := production.Status(); return s.RecordsIn == 9 && s.RecordsOut == 1 })
		_, err := production.Checkpoint(t.Context()) // Its transaction has no commit marker.
		expect.NoError(t, err)
		await(t, "the offsets of the checkpoint", func() bool { return c.groupOffset() == 9 })
		c.published(1)
		c.produce(90, 150)
		await(t, "an open transaction", func() bool { return production.Status().RecordsOut == 2 })

		// The dry run would fail if it listened at the production job's address.
		taken, err := net.Listen("tcp", "127.0.0.1:0")
		expect.NoError(t, err)
		defer taken.Close()
		before, dir := directoryTree(t, c.dir), t.TempDir()
		rehearsal := c.launch("--dry-run", dir, "--http", taken.Addr().String(), "--metrics", taken.Addr().String())
		c.produce(150, 210)
		await(t, "the results of the dry run", func() bool { return len(linesOfFile(dir, "out.jsonl")) >= 2 })
		rehearsal.stop(t)
		wantResults(t, linesOfFile(dir, "out.jsonl"),
			`{"event_time":"2026-03-01T01:59:59.999Z","record":"01:00=6"}`, `{"event_time":"2026-03-01T02:59:59.999Z","record":"02:00=6"}`)
		if after := directoryTree(t, c.dir); !slices.Equal(after, before) || c.groupOffset() != 9 {
			t.Errorf("group offset %d; before:\n%s\nafter:\n%s", c.groupOffset(), before, after)
		}
		wantResults(t, c.published(1), "00:00=6")

		await(t, "the third hour", func() bool { return production.Status().RecordsOut == 3 })
		expect.NoError(t, production.Stop(t.Context()))
		wantResults(t, c.published(3), "00:00=6", "01:00=6", "02:00=6")
	})
}

func TestWhichSourcesStartAtTheTime(t *testing.T) {
	t.Parallel()
	c := newCluster(t, kafkatest.Start(t).Addr())
	c.produce(0, 120)
	source, timed := c.source(kafka.Until(kafka.Latest())), watermark.Bounded(disorder, at)
	read := func(want int64, from func(*stream.Job) stream.Stream[int]) *jobLog {
		t.Helper()
		log := new(jobLog)
		h := startWithRequestedCheckpoints(t, func(j *stream.Job) { stream.To(passOn(from(j)), "out", collect.New[string]()) }, t.TempDir(), log, startAt(60))
		expect.NoError(t, h.Wait())
		if got := h.Status().RecordsIn; got != want {
			t.Errorf("the source has read %d records, want %d", got, want)
		}
		return log
	}
	plain := func(j *stream.Job) stream.Stream[int] { return stream.From(j, "in", source, timed) }
	if log := read(6, plain); strings.Contains(log.String(), "WARN") {
		t.Errorf("unexpected warning:\n%s", log)
	}
	read(12, func(j *stream.Job) stream.Stream[int] {
		return stream.From(j, "in", source, watermark.NoEventTime[int]())
	})
	read(12, func(j *stream.Job) stream.Stream[int] { return stream.From(j, "in", hybrid.New(source), timed) }).want(t, "begins at its own start position")
}

func TestIgnoredStartPositionIsLogged(t *testing.T) {
	t.Parallel()
	c := newCluster(t, kafkatest.Start(t).Addr())
	for i, position := range []kafka.Position{kafka.Earliest(), kafka.Earliest(), kafka.Latest(), kafka.Latest()} {
		c.start = position
		c.produce(10*i, 10*i+10)
		log := new(jobLog)
		h := startWithRequestedCheckpoints(t, c.build, c.dir, log)
		await(t, "a record", func() bool { return h.Status().RecordsIn == 1 })
		expect.NoError(t, h.Stop(t.Context()))
		if i >= 2 {
			log.want(t, "the start position has changed", "position=latest first_position=earliest")
		} else if strings.Contains(log.String(), "ignores its start position") {
			t.Errorf("run %d:\n%s", i, log)
		}
	}
}
