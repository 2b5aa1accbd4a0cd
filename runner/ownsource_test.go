//go:build long

package runner_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/connector/hybrid"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

// appendUpTo names a shard, and appends its records before the position end, of which there may be none.
func appendUpTo(end int64, s *shard, into *shardBatch) {
	for into.Split = s.Name; s.Next < end; s.Next++ {
		into.Append(s.Next, connector.NoTimestamp, s.Next+1)
	}
}

// The source reads ten records of shard a, and then names that shard in a fetch without records. The record of shard b
// shows that the reader has passed that fetch. The second run finishes both shards.
func TestAFetchWithoutRecordsKeepsThePosition(t *testing.T) {
	for name, result := range map[string]error{"empty": nil, "interrupted": context.Canceled} {
		t.Run(name, func(t *testing.T) {
			out, dir := collect.NewExactlyOnce[int64](), t.TempDir()
			run := func(fetch fetchFunc) *watchedJob {
				return startWatched(t, func(j *stream.Job) {
					j.Checkpoints(checkpoint.Options{Interval: time.Hour, Dir: dir})
					stream.To(stream.From(j, "in", fetching([][]shard{{{Name: "a"}}, {{Name: "b"}}}, fetch)), "out", out)
				})
			}
			first := run(func(ctx context.Context, c *shardClient, into *shardBatch) error {
				switch a := &c.shards[0]; {
				case a.Next == 0:
					appendUpTo(10, a, into)
				case len(c.shards) == 1:
					into.Split = a.Name
					c.reader.RequestSplit()
					<-ctx.Done()
					return result
				case c.shards[1].Next == 0:
					appendUpTo(1, &c.shards[1], into)
				default:
					<-ctx.Done()
				}
				return nil
			})
			first.await(func() bool { return first.Status().RecordsIn == 11 })
			expect.NoError(t, first.Stop(t.Context()))
			first.wantWarnings(0, "Codec")

			second := run(func(_ context.Context, c *shardClient, into *shardBatch) error {
				appendUpTo(10, &c.shards[0], into)
				into.Finished = true
				c.shards = c.shards[1:]
				return nil
			})
			expect.NoError(t, second.Wait())
			if out.Len() != 20 {
				t.Errorf("the exactly-once sink has %d records, want 10 of each shard", out.Len())
			}
		})
	}
}

// A log is truncated, and its reader reports the position 0. That looks like a fetch that has only named its split, so
// the split keeps its position, and the job warns. With an Epoch, the next run reads the new log from its start.
func TestAReturnToPositionZeroNeedsAnEpoch(t *testing.T) {
	for _, want := range []struct {
		// epochs is the number of batches after the truncation that have the Epoch 1.
		epochs, warnings, records int
	}{{0, 1, 15}, {1, 0, 25}, {8, 0, 25}} {
		out, dir := collect.New[int64](), t.TempDir()
		run := func(fetch fetchFunc) *watchedJob {
			return startWatched(t, func(j *stream.Job) {
				j.Checkpoints(checkpoint.Options{Interval: time.Hour, Dir: dir})
				stream.To(stream.From(j, "in", fetching([][]shard{{{Name: "a"}}}, fetch)), "out", out)
			})
		}
		fetches, passed := 0, make(chan struct{})
		first := run(func(ctx context.Context, c *shardClient, into *shardBatch) error {
			switch fetches++; {
			case fetches == 1:
				appendUpTo(10, &c.shards[0], into)
			case fetches < 10: // The queue holds two batches, so the reader has passed the first two of these.
				into.Split, into.End = "a", 0
				if fetches <= 1+want.epochs {
					into.Epoch = 1
				}
			case fetches == 10:
				close(passed)
			default:
				<-ctx.Done()
			}
			return nil
		})
		<-passed
		expect.NoError(t, first.Stop(t.Context()))
		first.wantWarnings(want.warnings, "Epoch other than 0")
		expect.NoError(t, run(func(_ context.Context, c *shardClient, into *shardBatch) error {
			appendUpTo(15, &c.shards[0], into)
			into.Finished = true
			return nil
		}).Wait())
		if out.Len() != want.records {
			t.Errorf("%d batches with an epoch: %d records, want %d", want.epochs, out.Len(), want.records)
		}
	}
}

// aloneAndInAChain runs a source by itself, and as the first source of a hybrid source.
func aloneAndInAChain(t *testing.T, src shardSource, check func(*watchedJob)) {
	t.Helper()
	options := []runner.Option{runner.WithOption("execution.checkpointing.dir", checkpoint.Memory)}
	check(startWatched(t, func(j *stream.Job) {
		stream.To(stream.From(j, "in", src), "out", connector.Discard[int64]())
	}, options...))
	check(startWatched(t, func(j *stream.Job) {
		chain := hybrid.Then(hybrid.New(src), fetching(nil, nil))
		stream.To(stream.From(j, "in", chain), "out", connector.Discard[int64]())
	}, options...))
}

// The client reports the end of the context with an error that does not wrap context.Canceled, as gRPC does.
func TestTheErrorOfAnInterruptedFetchNamesTheRule(t *testing.T) {
	groups := [][]shard{{{Name: "a"}}, {{Name: "b"}}}
	src := fetching(groups, func(ctx context.Context, c *shardClient, _ *shardBatch) error {
		c.reader.RequestSplit()
		<-ctx.Done()
		return errors.New("the call was abandoned")
	})
	aloneAndInAChain(t, src, func(j *watchedJob) { expect.Error(t, j.Wait(), "was abandoned", "return ctx.Err()") })
}

func TestAFieldThatACodecDropsIsReported(t *testing.T) {
	groups := [][]shard{{{Name: "hidden"}}, {{Name: "unassigned", offset: 5}}}
	src := fetching(groups, func(ctx context.Context, c *shardClient, into *shardBatch) error {
		appendUpTo(10, &c.shards[0], into)
		if len(into.Vals) == 0 {
			<-ctx.Done()
		}
		return nil
	})
	aloneAndInAChain(t, src, func(j *watchedJob) {
		j.await(func() bool { return j.Status().RecordsIn == 10 })
		_, err := j.Checkpoint(t.Context())
		expect.NoError(t, errors.Join(err, j.Stop(t.Context())))
		j.wantWarnings(1, "SplitCodec does not store the field runner_test.shard.offset")
		j.wantWarnings(1, "EnumeratorCodec does not store the field")
	})
}

func TestPollsThatCanLoseRecordsAreReported(t *testing.T) {
	for polls, want := range map[string]string{
		"a b aA bB": "",
		"a b":       "",
		"ab ba AB":  "called SetSplit for another split",
		"a":         "has not finished 1 of its splits",
		"a b aA":    "has not finished 1 of its splits",
	} {
		t.Run(polls, func(t *testing.T) {
			aloneAndInAChain(t, polling([][]shard{{{Name: "a"}, {Name: "b"}}}, polls), func(j *watchedJob) {
				expect.NoError(t, j.Wait())
				if want == "" {
					j.wantWarnings(0, "a reader")
				} else {
					j.wantWarnings(1, want)
				}
			})
		})
	}
}

func TestEndBeforeNoMoreSplitsIsReported(t *testing.T) {
	aloneAndInAChain(t, polling([][]shard{{}, {{Name: "a"}}}, ""), func(j *watchedJob) {
		expect.NoError(t, j.Wait())
		j.wantWarnings(1, "returned End before NoMoreSplits")
	})
}
