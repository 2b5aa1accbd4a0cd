//go:build unix && (long || killpoints)

package killmatrix

import (
	"encoding/json"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/base/killpoint"
)

const (
	// idleTimeout is the job's idle timeout. It exceeds the second that a producer may need to
	// return to every partition after an outage.
	idleTimeout = 4 * time.Second
	// outage is how long the job is paused or the broker is unavailable.
	outage = idleTimeout + 2*time.Second
)

// TestEventTimeSurvivesFaults feeds all partitions continuously while faults hit a job with an idle
// timeout. The job's windows must equal the windows of a run without faults.
func TestEventTimeSurvivesFaults(t *testing.T) {
	if !killpoint.On {
		t.Skip("it takes a minute, and runs with the build tag killpoints")
	}
	t.Run("paused process", func(t *testing.T) {
		r := newTimedRun(t, "-idle", idleTimeout.String())
		for range 2 {
			r.feedFor(time.Second)
			r.process.signal(syscall.SIGSTOP)
			r.feedFor(outage)
			r.process.signal(syscall.SIGCONT)
		}
		r.conclude()
	})
	t.Run("restarted broker", func(t *testing.T) {
		r := newTimedRun(t, "-idle", idleTimeout.String())
		r.feedFor(time.Second)
		restart := r.stopBroker()
		r.buffer = true
		r.feedFor(outage)
		restart()
		r.feedFor(2 * time.Second)
		r.buffer = false
		r.conclude()
	})
	t.Run("added partition", func(t *testing.T) {
		r := newTimedRun(t, "-idle", idleTimeout.String())
		r.feedFor(time.Second)
		r.addPartition()
		r.feedFor(outage) // It exceeds the default interval of discovery.
		r.conclude()
	})
}

// timedRun is a job on an input whose event time runs ten times as fast as the wall clock.
type timedRun struct {
	*campaign
	fake     *kfake.Cluster // nil for a real broker
	producer *kgo.Client
	process  *process
	// partitions are fed in turn. While buffer is set, the feeder does not wait for the broker.
	partitions int32
	buffer     bool
	failure    atomic.Pointer[error]
	next       int64
	want       map[[2]int64]int64 // by key and start of the window
}

func newTimedRun(t *testing.T, args ...string) *timedRun {
	r := &timedRun{campaign: &campaign{T: t, dir: t.TempDir()}, partitions: partitions, want: map[[2]int64]int64{}}
	r.checkpointDir = filepath.Join(r.dir, "checkpoints")
	r.fake, r.address, r.names = startCluster(t)
	r.producer = connect(t, r.address, kgo.DefaultProduceTopic(r.names.in), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.UnknownTopicRetries(-1), kgo.MaxBufferedRecords(1<<20), kgo.MetadataMinAge(100*time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond }))
	r.feedFor(feedEvery)
	// With three subtasks one has two partitions, and a fifth partition goes to a subtask that has one.
	r.process = launch(t, os.Args[0], filepath.Join(r.dir, "log"), "", append(args, "-dir", r.checkpointDir, "-servers", r.address,
		"-in", r.names.in, "-numbered", r.names.numbered, "-totals", r.names.totals, "-parallelism", "3", "-interval", "500ms")...)
	for started := false; !started; r.feedFor(feedEvery) {
		e := r.process.within(time.Millisecond)
		started = e.kind == "completed"
		if e.kind == "exited" {
			t.Fatalf("the job has ended\n%s", r.process.tail())
		}
	}
	return r
}

func (r *timedRun) feedFor(d time.Duration) {
	r.Helper()
	tick := time.NewTicker(feedEvery)
	defer tick.Stop()
	for range d / feedEvery {
		<-tick.C
		for range 40 {
			v := reading{Index: r.next, Key: r.next % 7, Value: 1, At: r.next * 5}
			r.want[[2]int64{v.Key, v.At - v.At%windowSize.Milliseconds()}]++
			r.produce(int32(r.next%int64(r.partitions)), v)
			r.next++
		}
		if !r.buffer {
			r.flush()
		}
	}
}

func (r *timedRun) produce(partition int32, v reading) {
	data, err := json.Marshal(v)
	if err != nil {
		r.Fatal(err)
	}
	r.producer.Produce(r.Context(), &kgo.Record{Partition: partition, Value: data}, func(_ *kgo.Record, err error) {
		if err != nil {
			r.failure.Store(&err)
		}
	})
}

func (r *timedRun) flush() {
	r.Helper()
	err := r.producer.Flush(r.Context())
	if failure := r.failure.Load(); failure != nil {
		err = *failure
	}
	if err != nil {
		r.Fatalf("writing the input: %v", err)
	}
}

// stopBroker kills a real broker, or makes the one in this process close every connection.
func (r *timedRun) stopBroker() (restart func()) {
	if r.fake == nil {
		if *cluster == "" {
			r.Skip("restarting the broker at -servers needs -cluster DIR")
		}
		r.kafka("kill", 1)
		return func() { r.kafka("restart", 1) }
	}
	var back atomic.Bool
	r.fake.Control(func(kmsg.Request) (kmsg.Response, error, bool) {
		r.fake.KeepControl()
		if back.Load() {
			return nil, nil, false
		}
		return nil, errors.New("the broker is away"), true
	})
	return func() { back.Store(true) }
}

func (r *timedRun) addPartition() {
	created, err := kadm.NewClient(r.producer).CreatePartitions(r.Context(), 1, r.names.in)
	if err == nil {
		err = created.Error()
	}
	if err != nil {
		r.Fatal(err)
	}
	// The producer refuses a partition that it does not know yet.
	for r.producer.ForceMetadataRefresh(); ; <-time.After(feedEvery) {
		if leader, _, _ := r.producer.PartitionLeader(r.names.in, r.partitions); leader >= 0 {
			break
		}
		r.producer.ForceMetadataRefresh()
	}
	r.partitions++
}

// conclude closes all windows, stops the job, and compares its windows with the input.
func (r *timedRun) conclude() {
	r.Helper()
	r.feedFor(time.Second)
	// The results for these keys show that event time has passed all other windows.
	const marker = -1
	end := r.next*5 + time.Minute.Milliseconds()
	for _, at := range []int64{end, end + time.Minute.Milliseconds()} {
		for p := range r.partitions {
			r.produce(p, reading{Key: marker, At: at})
		}
	}
	r.flush()
	r.awaitKey(marker)
	drain(r.process)
	r.process.awaitCompleted(r.T, 2)
	r.process.signal(suspendSignal)
	if code := r.process.await(r.T, "exited").code(); code != exitStopped {
		r.Fatalf("the job exited with %d\n%s", code, r.process.tail())
	}
	got := map[[2]int64]int64{}
	for _, t := range committed[total](r.T, r.address, r.names.totals) {
		if t.Key != marker {
			got[[2]int64{t.Key, t.Start}] += t.Sum
		}
	}
	if !maps.Equal(got, r.want) {
		wrong := slices.DeleteFunc(slices.Collect(maps.Keys(r.want)), func(w [2]int64) bool { return got[w] == r.want[w] })
		r.Errorf("%d of %d windows are wrong\n%s", len(wrong), len(r.want), r.process.tail())
	}
	r.Logf("%d windows of %d records", len(r.want), r.next)
}

// awaitKey waits for a committed result of a key.
func (r *timedRun) awaitKey(key int64) {
	r.Helper()
	consumer := connect(r.T, r.address, kgo.ConsumeTopics(r.names.totals), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	defer time.AfterFunc(eventTimeout, consumer.Close).Stop()
	for {
		fetches := consumer.PollFetches(r.Context())
		if fetches.IsClientClosed() {
			r.Fatalf("event time has not reached the end of the input after %v\n%s", eventTimeout, r.process.tail())
		}
		for _, record := range fetches.Records() {
			var t total
			if json.Unmarshal(record.Value, &t) == nil && t.Key == key {
				return
			}
		}
	}
}
