//go:build long

package local_test

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/stream"
)

// virtualTest runs a test in virtual time, in which only elapse takes time.
func virtualTest(t *testing.T, name string, test func(*testing.T)) {
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, test)
	})
}

// virtualJob is a job that runs in virtual time until the test ends.
type virtualJob struct {
	*local.Job
	t    *testing.T
	done chan struct{}
	err  error

	mu  sync.Mutex
	log strings.Builder
}

func startVirtual(t *testing.T, parallelism int, build func(*stream.Job)) *virtualJob {
	t.Helper()
	v := &virtualJob{t: t, done: make(chan struct{})}
	v.Job = jobtest.Job(t, local.Options{
		Parallelism: parallelism, StateBackend: local.Heap, Restart: checkpoint.None{},
		Checkpoint: checkpoint.Options{Dir: checkpoint.Memory, Interval: never},
		Logger:     slog.New(slog.NewTextHandler(v, &slog.HandlerOptions{Level: slog.LevelWarn})),
	}, build)
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		defer close(v.done)
		v.err = v.Run(ctx)
	}()
	t.Cleanup(func() { cancel(); <-v.done })
	return v
}

func (v *virtualJob) Write(p []byte) (int, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.log.Write(p)
}

func (v *virtualJob) warnings() []string {
	v.mu.Lock()
	defer v.mu.Unlock()
	return slices.Collect(strings.Lines(strings.ReplaceAll(v.log.String(), `\"`, `"`)))
}

// wantWarning expects a warning that has all the parts.
func (v *virtualJob) wantWarning(parts ...string) {
	v.t.Helper()
	lines := v.warnings()
	if !slices.ContainsFunc(lines, func(line string) bool {
		return !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(line, part) })
	}) {
		v.t.Errorf("no warning has all of %q; warnings: %q", parts, lines)
	}
}

// topic is an unbounded source of event times whose partitions are discovered
// periodically. Its reader is unfair: it serves the first partition that has records.
type topic struct {
	// discovery replaces topicDiscovery.
	discovery time.Duration
	// confirms makes the reader a connector.CatchUpReporter.
	confirms bool

	mu         sync.Mutex
	partitions [][]time.Time
	wakes      []func()
}

const topicDiscovery = 250 * ms

// put appends records to a partition, which it creates if necessary.
func (tp *topic) put(partition int, times ...time.Time) {
	tp.mu.Lock()
	defer tp.mu.Unlock()
	for len(tp.partitions) <= partition {
		tp.partitions = append(tp.partitions, nil)
	}
	tp.partitions[partition] = append(tp.partitions[partition], times...)
	for _, wake := range tp.wakes {
		wake()
	}
}

type topicSplit struct{ Partition, Next int }

func (s topicSplit) SplitID() string { return "p" + strconv.Itoa(s.Partition) }

func (*topic) Bounded() bool                       { return false }
func (*topic) SplitCodec() codec.Codec[topicSplit] { return codec.JSON[topicSplit]() }
func (*topic) EnumeratorCodec() codec.Codec[int]   { return codec.JSON[int]() }

func (tp *topic) NewEnumerator(ctx connector.EnumeratorContext[topicSplit], restored *int) (connector.Enumerator[topicSplit, int], error) {
	e := &topicEnumerator{topic: tp, ctx: ctx}
	if restored != nil {
		e.known = *restored
	}
	return e, nil
}

func (tp *topic) NewReader(ctx connector.ReaderContext) (connector.Reader[time.Time, topicSplit], error) {
	tp.mu.Lock()
	defer tp.mu.Unlock()
	tp.wakes = append(tp.wakes, ctx.Wake)
	return &topicReader{topic: tp}, nil
}

type topicEnumerator struct {
	connector.Enumerator[topicSplit, int]
	topic *topic
	ctx   connector.EnumeratorContext[topicSplit]
	known int
}

func (e *topicEnumerator) Start() error {
	discovery := connector.NewDiscovery(e.ctx.Context())
	var done func()
	e.ctx.CallAsync(func(context.Context) (any, error) {
		done = discovery.Begin()
		e.topic.mu.Lock()
		defer e.topic.mu.Unlock()
		return len(e.topic.partitions), nil
	}, func(n any, _ error) error {
		own := make([][]topicSplit, e.ctx.Parallelism())
		for ; e.known < n.(int); e.known++ {
			own[e.known%len(own)] = append(own[e.known%len(own)], topicSplit{Partition: e.known})
		}
		for subtask, splits := range own {
			if err := e.ctx.Assign(subtask, splits...); err != nil {
				return err
			}
		}
		done()
		return nil
	}, 0, cmp.Or(e.topic.discovery, topicDiscovery))
	return nil
}

func (*topicEnumerator) AddReader(int) error            { return nil }
func (e *topicEnumerator) Snapshot(int64) (int, error)  { return e.known, nil }
func (*topicEnumerator) CheckpointComplete(int64) error { return nil }
func (*topicEnumerator) Close() error                   { return nil }

type topicReader struct {
	connector.Reader[time.Time, topicSplit]
	topic  *topic
	splits []topicSplit
}

func (r *topicReader) Poll(out *connector.Output[time.Time]) (connector.Status, error) {
	r.topic.mu.Lock()
	defer r.topic.mu.Unlock()
	for i := range r.splits {
		s := &r.splits[i]
		for records := r.topic.partitions[s.Partition]; s.Next < len(records) && out.Room() > 0; s.Next++ {
			out.Emit(records[s.Next])
		}
		if len(out.Vals) > 0 {
			out.SetSplit(s.SplitID())
			return connector.More, nil
		}
	}
	return connector.Nothing, nil
}

func (r *topicReader) CaughtUp(split string) (time.Time, bool) {
	r.topic.mu.Lock()
	defer r.topic.mu.Unlock()
	for _, s := range r.splits {
		if s.SplitID() == split && s.Next == len(r.topic.partitions[s.Partition]) {
			return time.Now(), r.topic.confirms
		}
	}
	return time.Time{}, r.topic.confirms
}

func (r *topicReader) AddSplits(splits []topicSplit) error {
	r.splits = append(r.splits, splits...)
	return nil
}

func (r *topicReader) Snapshot(int64) ([]topicSplit, error) { return r.splits, nil }
func (*topicReader) Start() error                           { return nil }
func (*topicReader) CheckpointComplete(int64) error         { return nil }
func (*topicReader) Close() error                           { return nil }
