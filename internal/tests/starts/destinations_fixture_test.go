//go:build long

package starts

import (
	"crypto/rand"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

// destinationJob is a job that copies a topic to a destination. A test may change the fields before each start.
type destinationJob struct {
	*testing.T
	broker string
	client *kgo.Client
	admin  *kadm.Client

	// name is that of the job, and sink the id of a table's sink. out is the topic, table or directory of the destination.
	name, sink, in, out string
	bounded             bool
	build               func(*stream.Job)
	// read returns the committed content of the destination, in any order.
	read func() []string
	// exec runs SQL if the destination is in PostgreSQL.
	exec func(sql string)
}

func inProcessBroker(t *testing.T) string {
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1))
	expect.NoError(t, err)
	t.Cleanup(cluster.Close)
	return cluster.ListenAddrs()[0]
}

func newDestinationJob(t *testing.T, broker string) *destinationJob {
	// A broker learns of a new topic some time after the controller has created it.
	client, err := kgo.NewClient(kgo.SeedBrokers(broker), kgo.MetadataMinAge(pollInterval), kgo.UnknownTopicRetries(1000))
	expect.NoError(t, err)
	t.Cleanup(client.Close)
	f := &destinationJob{T: t, broker: broker, client: client, admin: kadm.NewClient(client), sink: "out", name: "job-" + rand.Text()[:8]}
	f.in = f.newTopic("delete")
	return f
}

func (f *destinationJob) must(err error) {
	f.Helper()
	expect.NoError(f.T, err)
}

func (f *destinationJob) newTopic(policy string) string {
	name := rand.Text()
	_, err := f.admin.CreateTopic(f.Context(), 1, 1, map[string]*string{"cleanup.policy": &policy}, name)
	f.must(err)
	return name
}

// put writes a record whose key is its value.
func (f *destinationJob) put(topic, value string) {
	f.must(f.client.ProduceSync(f.Context(), &kgo.Record{Topic: topic, Key: []byte(value), Value: []byte(value)}).FirstErr())
}

func (f *destinationJob) putTombstone(topic, key string) {
	f.must(f.client.ProduceSync(f.Context(), &kgo.Record{Topic: topic, Key: []byte(key)}).FirstErr())
}

func (f *destinationJob) sourceOptions() []kafka.SourceOption {
	if f.bounded {
		return []kafka.SourceOption{kafka.Until(kafka.Latest())}
	}
	return nil
}

func (f *destinationJob) source(j *stream.Job) stream.Stream[string] {
	return stream.From(j, "in", kafka.Source(f.in, codec.String(), f.sourceOptions()...))
}

func (f *destinationJob) start(dir string, opts ...runner.Option) *runner.Handle {
	f.Helper()
	log := slog.New(slog.NewTextHandler(f.Output(), &slog.HandlerOptions{Level: slog.LevelWarn}))
	h, err := runner.Start(f.Context(), f.name, f.build, append([]runner.Option{
		runner.WithParallelism(2), runner.WithLogger(log), runner.WithOption("kafka.bootstrap.servers", f.broker),
		checkpointsIn(dir), runner.WithOption("execution.checkpointing.interval", "50 ms"),
	}, opts...)...)
	f.must(err)
	f.Cleanup(func() { <-h.Done() })
	return h
}

func hasEnded(h *runner.Handle) bool {
	select {
	case <-h.Done():
		return true
	default:
		return false
	}
}

func (f *destinationJob) content() []string { return slices.Sorted(slices.Values(f.read())) }

func (f *destinationJob) want(content ...string) {
	f.Helper()
	if got := f.content(); !slices.Equal(got, content) {
		f.Fatalf("the destination has %q, want %q", got, content)
	}
}

// await returns the job once the destination has as many values as content.
func (f *destinationJob) await(h *runner.Handle, content ...string) *runner.Handle {
	f.Helper()
	if !f.bounded {
		f.must(h.WaitRunning(f.Context()))
	}
	jobtest.Await(f.T, "the output is committed", func() bool { return hasEnded(h) || !f.bounded && len(f.read()) >= len(content) })
	if hasEnded(h) {
		f.must(h.Wait())
	}
	f.want(content...)
	return h
}

// run runs the job until the destination has the content, and stops it.
func (f *destinationJob) run(dir string, content []string, opts ...runner.Option) {
	f.Helper()
	if h := f.await(f.start(dir, opts...), content...); !f.bounded {
		f.must(h.Stop(f.Context()))
	}
	f.want(content...)
}

func has(content ...string) []string { return content }

// refusal returns the message of a start that must be refused and leave the destination as it is.
func (f *destinationJob) refusal(dir, part string, opts ...runner.Option) string {
	f.Helper()
	before := f.content()
	h := f.start(dir, opts...)
	if h.WaitRunning(f.Context()) == nil {
		f.Fatal("the start was not refused")
	}
	expect.Error(f.T, h.Wait(), "start refused", "sink out", part)
	f.want(before...)
	return h.Wait().Error()
}

var advisedFlags = regexp.MustCompile(`start with (?:-s (\S+) --rewind|--fresh)(?:=(\d+))?`)

// advised returns the options for the flags that a refusal names.
func (f *destinationJob) advised(refusal string) []runner.Option {
	f.Helper()
	flags := advisedFlags.FindStringSubmatch(refusal)
	if flags == nil {
		f.Fatalf("the refusal names no flags: %s", refusal)
	}
	nth, _ := strconv.Atoi(flags[2])
	if flags[1] == "" {
		return []runner.Option{runner.WithFreshAgain(max(nth, 1))}
	}
	return []runner.Option{runner.WithRestore(flags[1]), runner.WithRewindAgain(max(nth, 1))}
}

func (f *destinationJob) copyOf(dir string) string {
	to := filepath.Join(f.TempDir(), "copy")
	f.must(os.CopyFS(to, os.DirFS(dir)))
	return to
}

// putBack replaces a directory with its backup.
func (f *destinationJob) putBack(dir, backup string) {
	f.must(os.RemoveAll(dir))
	f.must(os.Rename(backup, dir))
}

// runDestinationCases runs each case on its own job, for which connect sets the destination.
func runDestinationCases(t *testing.T, cases map[string]func(*destinationJob), broker func(*testing.T) string, connect func(*destinationJob)) {
	for name, test := range cases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newDestinationJob(t, broker(t))
			connect(f)
			test(f)
		})
	}
}
