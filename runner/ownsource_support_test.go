//go:build long

package runner_test

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/splitreader"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

// watchedJob is a running job with its warnings.
type watchedJob struct {
	*runner.Handle
	t        *testing.T
	mu       sync.Mutex
	warnings strings.Builder
}

func startWatched(t *testing.T, build func(*stream.Job), opts ...runner.Option) *watchedJob {
	t.Helper()
	j := &watchedJob{t: t}
	log := slog.New(slog.NewTextHandler(j, &slog.HandlerOptions{Level: slog.LevelWarn}))
	stopsEarly := runner.WithOption("execution.fail-if-interrupted", "false")
	h, err := runner.Start(t.Context(), "job", build, append(opts, runner.WithParallelism(1), runner.WithLogger(log), stopsEarly)...)
	expect.NoError(t, err)
	j.Handle = h
	t.Cleanup(func() { <-h.Done() })
	return j
}

func (j *watchedJob) Write(p []byte) (int, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.warnings.Write(p)
}

// wantWarnings checks how often the warnings contain a text.
func (j *watchedJob) wantWarnings(n int, text string) {
	j.t.Helper()
	j.mu.Lock()
	defer j.mu.Unlock()
	if log := j.warnings.String(); strings.Count(log, text) != n {
		j.t.Errorf("want %d warnings with %q, got:\n%s", n, text, log)
	}
}

func (j *watchedJob) await(condition func() bool) {
	j.t.Helper()
	for timeout := time.After(time.Minute); !condition(); {
		select {
		case <-j.Done():
			j.t.Fatalf("the job has ended: %v", j.Wait())
		case <-timeout:
			j.t.Fatal("the condition is still false")
		case <-time.After(time.Millisecond):
		}
	}
}

// shard is a split. The shard "hidden" keeps its position in a field that codec.JSON leaves out.
type shard struct {
	Name   string
	Next   int64
	offset int64
}

func (s shard) SplitID() string { return s.Name }

func (s shard) At(next, _ int64) shard {
	if s.Name == "hidden" {
		return shard{Name: s.Name, offset: next}
	}
	return shard{Name: s.Name, Next: next}
}

// shardSource assigns one group of shards when its only reader registers, and the next group at each request.
// NoMoreSplits follows the last group.
type shardSource struct {
	groups [][]shard
	reader func(connector.ReaderContext) connector.Reader[int64, shard]
}

func (shardSource) Bounded() bool                           { return true }
func (shardSource) SplitCodec() codec.Codec[shard]          { return codec.JSON[shard]() }
func (shardSource) EnumeratorCodec() codec.Codec[[][]shard] { return codec.JSON[[][]shard]() }

func (s shardSource) NewReader(ctx connector.ReaderContext) (connector.Reader[int64, shard], error) {
	return s.reader(ctx), nil
}

func (s shardSource) NewEnumerator(
	ctx connector.EnumeratorContext[shard], restored *[][]shard,
) (connector.Enumerator[shard, [][]shard], error) {
	if restored != nil {
		s.groups = *restored
	}
	return &shardEnumerator{ctx: ctx, groups: s.groups}, nil
}

// ignoring has the methods that the parts of a shardSource do not need.
type ignoring struct{}

func (ignoring) Start() error                     { return nil }
func (ignoring) AddSplitsBack([]shard, int) error { return nil }
func (ignoring) HandleSourceEvent(int, any) error { return nil }
func (ignoring) HandleEvent(any) error            { return nil }
func (ignoring) CheckpointComplete(int64) error   { return nil }
func (ignoring) PauseSplits(_, _ []string) error  { return nil }
func (ignoring) Close() error                     { return nil }

type shardEnumerator struct {
	ignoring
	ctx    connector.EnumeratorContext[shard]
	groups [][]shard
}

func (e *shardEnumerator) AddReader(subtask int) error       { return e.HandleSplitRequest(subtask, "") }
func (e *shardEnumerator) Snapshot(int64) ([][]shard, error) { return e.groups, nil }

func (e *shardEnumerator) HandleSplitRequest(subtask int, _ string) error {
	if len(e.groups) > 0 {
		next := e.groups[0]
		e.groups = e.groups[1:]
		if err := e.ctx.Assign(subtask, next...); err != nil || len(e.groups) > 0 {
			return err
		}
	}
	return e.ctx.NoMoreSplits(subtask)
}

type (
	shardBatch = splitreader.Batch[int64]
	fetchFunc  func(ctx context.Context, c *shardClient, into *shardBatch) error
)

type shardClient struct {
	ignoring
	reader connector.ReaderContext
	shards []shard
	fetch  fetchFunc
}

func (c *shardClient) Fetch(ctx context.Context, into *shardBatch) error {
	return c.fetch(ctx, c, into)
}

func (c *shardClient) HandleSplits(added []shard) error {
	c.shards = append(c.shards, added...)
	return nil
}

// fetching returns a source on the reader kit.
func fetching(groups [][]shard, fetch fetchFunc) shardSource {
	return shardSource{groups, func(ctx connector.ReaderContext) connector.Reader[int64, shard] {
		return splitreader.New[int64, shard](ctx, &shardClient{reader: ctx, fetch: fetch})
	}}
}

// scriptedReader runs one of its polls after the other, and then ends. Without polls it ends at once, and otherwise it
// first waits for NoMoreSplits. In a poll, "a" emits a record of that split, and "A" finishes it.
type scriptedReader struct {
	ignoring
	polls  []string
	noMore bool
}

func (r *scriptedReader) AddSplits([]shard) error         { return nil }
func (r *scriptedReader) Snapshot(int64) ([]shard, error) { return nil, nil }

func (r *scriptedReader) NoMoreSplits() error {
	r.noMore = true
	return nil
}

func (r *scriptedReader) Poll(out *connector.Output[int64]) (connector.Status, error) {
	switch {
	case len(r.polls) == 0:
		return connector.End, nil
	case !r.noMore:
		return connector.Nothing, nil
	}
	for step := range strings.SplitSeq(r.polls[0], "") {
		if id := strings.ToLower(step); id == step {
			out.SetSplit(id)
			out.Emit(1)
		} else {
			out.FinishSplit(id)
		}
	}
	r.polls = r.polls[1:]
	return connector.More, nil
}

func polling(groups [][]shard, polls string) shardSource {
	return shardSource{groups, func(connector.ReaderContext) connector.Reader[int64, shard] {
		return &scriptedReader{polls: strings.Fields(polls)}
	}}
}
